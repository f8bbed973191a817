import { createHook } from "node:async_hooks";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import type net from "node:net";
import { setImmediate as nextTurn } from "node:timers/promises";
import tls from "node:tls";
import { describe, expect, onTestFinished, test } from "vitest";
import { networkContract } from "../../../contract/network-contract.ts";
import { type ByteClient, framedContract } from "../../../contract/framed-contract.ts";
import { unlimitedBudget } from "../../../frame-assembler.ts";
import type { DialTls, FramedConnection, Listener, ListenTls } from "../../../network.ts";
import { GrpcNetwork } from "../grpc-network.ts";
import { TestAuthority } from "./certificates.test.kit.ts";

const authority = await TestAuthority.create();
const keys = { ...(await authority.issue()), ca: authority.cert };
const listen: ListenTls = { keys: () => keys, clientCertificate: "required", plainToo: false, onFailed() {} };
const dial: DialTls = { keys: () => keys };

describe("the contracts", { tags: "slow" }, () => {
  networkContract("gRPC with mutual TLS", () => ({
    dialling: new GrpcNetwork(),
    listening: new GrpcNetwork(),
    host: "127.0.0.1",
    tls: { listen, dial },
  }));

  framedContract("sockets with mutual TLS", () => ({ network: new GrpcNetwork(), host: "127.0.0.1", tls: listen, dial: dialBytes }));
});

test("a large message does not schedule a tick for each of its TLS records", { tags: "slow" }, async () => {
  const network = new GrpcNetwork();
  const accepted = Promise.withResolvers<FramedConnection>();
  const listener = await network.listenFramed({ host: "127.0.0.1", port: 0 }, accepted.resolve, {
    maxFrameBytes: 4 << 20,
    maxConnections: 1,
    largeFrameBudget: unlimitedBudget,
    describeMalformed: () => "",
    onConnectionLimit() {},
    tls: listen,
  });
  onTestFinished(() => listener.close(0));
  const client = tls.connect({ ...listener.address, ...keys }).on("error", () => {});
  onTestFinished(() => void client.destroy());
  const { frames } = await accepted.promise;
  const [recordBytes, records] = [16_384, 256];
  const message = randomBytes(records * recordBytes);
  const prefix = Buffer.alloc(4);
  prefix.writeInt32BE(message.length);
  let ticks = 0;
  const hook = createHook({ init: (_id, type) => void (ticks += type === "TickObject" ? 1 : 0) }).enable();
  onTestFinished(() => void hook.disable());
  client.write(Buffer.concat([prefix, message]));
  const received = await frames[Symbol.asyncIterator]().next();
  expect(received.done !== true && message.equals(received.value)).toBe(true);
  expect(ticks).toBeLessThan(records / 4);
});

test.each(["TLSv1.2", "TLSv1.3"] as const)(
  "a connection dialled with %s delivers all messages, also those that arrive while it is paused or just before the end",
  { tags: "slow" },
  async (maxVersion) => {
    // The first message pauses the connection in the middle of a TLS record. The others end within, at and beyond the end of one.
    const sizes = [1_100_000, 0, 5, 16_380, 16_384, 70_000, 1, 3_000_000, 3, 1_100_000, 7];
    const sent = sizes.map((bytes) => randomBytes(bytes));
    const server = tls.createServer({ cert: keys.cert, key: keys.key, maxVersion }, (socket) => {
      const prefixed = sent.flatMap((message) => [Buffer.from(message.length.toString(16).padStart(8, "0"), "hex"), message]);
      socket.on("error", () => {}).end(Buffer.concat(prefixed));
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    onTestFinished(() => void server.close());
    const network = new GrpcNetwork();
    onTestFinished(() => network.close());
    const address = { host: "127.0.0.1", port: (server.address() as net.AddressInfo).port };
    const connection = await network.dialFramed(address, { maxFrameBytes: 3_000_000, signal: new AbortController().signal, tls: dial });
    while (connection.traffic.receivedBytes < 1_100_004) await nextTurn();
    for (let turn = 0; turn < 100; turn++) await nextTurn();
    expect(connection.traffic.receivedBytes).toBeLessThan(1_500_000);
    const intact: boolean[] = [];
    for await (const frame of connection.frames) intact.push(sent[intact.length]?.equals(frame) === true);
    expect(intact).toEqual(sent.map(() => true));
    expect((await connection.closed).kind).toBe("finished");
  },
);

async function dialBytes({ address }: Listener): Promise<ByteClient> {
  const socket = tls.connect({ port: address.port, host: address.host, ...keys });
  const closed = new Promise((resolve) => socket.once("close", resolve));
  await once(socket, "secureConnect");
  socket.on("error", () => {});
  return {
    send: (bytes) => new Promise((resolve) => socket.write(bytes, () => resolve())),
    bytes: socket,
    close: () => void socket.end(),
    get closed() {
      socket.resume();
      return closed;
    },
  };
}
