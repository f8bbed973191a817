import http2 from "node:http2";
import { buffer } from "node:stream/consumers";
import { setImmediate } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { type ClientReadableStream, credentials, loadPackageDefinition, type ServiceError } from "@grpc/grpc-js";
import { load } from "@grpc/proto-loader";
import { Ottla } from "@ottla/client";
import { pb, services } from "@ottla/protocol";
import { TestNode } from "@ottla/testbed";
import { expect, onTestFinished, test, vi } from "vitest";

interface Written {
  readonly places: readonly { readonly partition: number; readonly offset: number }[];
}
interface Batch {
  readonly records: readonly { readonly value: Buffer }[];
  readonly openTransaction: string;
}
interface Records {
  Write(request: object, answered: (error: ServiceError | null, response: Written) => void): void;
  Read(request: object): ClientReadableStream<Batch>;
  close(): void;
}
type Contract = { ottla: { v1: { Records: new (address: string, security: object) => Records } } };

const proto = fileURLToPath(new URL("../../proto/ottla/v1/client.proto", import.meta.url));

test("a client that gRPC's own tools make from the contract writes and reads records as messages", async () => {
  await using node = await TestNode.start();
  const contract = loadPackageDefinition(await load(proto, { defaults: true, longs: Number })) as unknown as Contract;
  const records = new contract.ottla.v1.Records(node.bootstrap[0] ?? "", credentials.createInsecure());
  const write = (request: object): Promise<Written> =>
    new Promise((resolve, reject) => records.Write(request, (error, response) => (error === null ? resolve(response) : reject(error))));
  try {
    const tea = { key: Buffer.from("ann"), value: Buffer.from("tea"), headers: [{ name: "source", value: Buffer.from("shop") }] };
    const { places } = await write({ topic: "orders", records: [tea, { value: Buffer.from("cake") }] });
    expect(places.map(({ offset }) => offset)).toEqual([0, 1]);
    const values: string[] = [];
    for await (const batch of records.Read({ topic: "orders" }) as AsyncIterable<Batch>)
      values.push(...batch.records.map(({ value }) => value.toString()));
    expect(values).toEqual(["tea", "cake"]);
    // Clients of gRPC refuse messages above 4 MiB by default, and a batch can be larger once it is decompressed.
    await using ottla = new Ottla({ bootstrap: node.bootstrap });
    const large = Array.from({ length: 100 }, () => ({ value: "x".repeat(50_000) }));
    await ottla.producer({ compression: "gzip", batchBytes: 8_000_000 }).sendAll("large", large);
    let count = 0;
    for await (const batch of records.Read({ topic: "large" }) as AsyncIterable<Batch>) count += batch.records.length;
    expect(count).toBe(100);
    await ottla.producer({ transactionalId: "shop" }).transaction(async (tx) => {
      await tx.send("large", { value: "within" });
      let last: Batch | undefined;
      for await (const batch of records.Read({ topic: "large", from: "-1" }) as AsyncIterable<Batch>) last = batch;
      expect(last?.openTransaction).toContain("large/0 from offset 100");
    });
    const partly = [tea, { value: Buffer.alloc(2 << 20) }, tea, tea];
    await expect(write({ topic: "orders", records: partly })).rejects.toThrow("written: 0, 2-3; not written: 1");
    await expect(write({ topic: "a b", records: [tea] })).rejects.toThrow("a b");
    const reading = async (): Promise<void> => {
      for await (const _ of records.Read({ topic: "orders", from: "yesterday" })) expect.unreachable();
    };
    await expect(reading()).rejects.toThrow('from is "yesterday"');
  } finally {
    records.close();
  }
});

test("a reader that pauses near the end of a Read gets all records, and its connection stays open", async () => {
  await using node = await TestNode.start();
  await using ottla = new Ottla({ bootstrap: node.bootstrap });
  const sent = Array.from({ length: 200 }, () => ({ value: "x".repeat(1000) }));
  await ottla.producer().sendAll("orders", sent);
  // Plain HTTP/2, because grpc-js reads ahead. The records exceed its window of 64 KiB, and fit into the node's send buffer.
  const connection = http2.connect(`http://${node.bootstrap[0]}`);
  onTestFinished(() => connection.destroy());
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  onTestFinished(() => void vi.useRealTimers());
  const stream = connection.request({ ":method": "POST", ":path": `/${services.read}`, "content-type": "application/grpc" });
  const request = pb.ReadRequest.encode(pb.ReadRequest.create({ topic: "orders" }));
  stream.end(Buffer.concat([Buffer.of(0, 0, 0, 0, request.length), request]));
  let status: unknown;
  stream.on("trailers", (trailers) => (status = trailers["grpc-status"]));
  // Once the node has queued the last record, it watches the delivery with an interval.
  while (vi.getTimerCount() === 0) await setImmediate();
  vi.advanceTimersByTime(60_000);
  expect((await buffer(stream)).length).toBeGreaterThan(200_000);
  expect([status, connection.destroyed]).toEqual(["0", false]);
});
