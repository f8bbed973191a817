import { once } from "node:events";
import net from "node:net";
import { expect, test, vi } from "vitest";
import { type ByteClient, framedContract } from "../../contract/framed-contract.ts";
import type { FramedConnection, Listener } from "../../network.ts";
import { GrpcNetwork } from "./grpc-network.ts";

framedContract("sockets on loopback", () => ({ network: new GrpcNetwork(), host: "127.0.0.1", dial }));

async function dial({ address }: Listener): Promise<ByteClient> {
  const socket = net.connect(address.port, address.host);
  const closed = new Promise((resolve) => socket.once("close", resolve));
  await once(socket, "connect");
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

test("a message for which there is no memory ends only the connection that sends it", async () => {
  const network = new GrpcNetwork();
  const accepted: FramedConnection[] = [];
  const listener = await network.listenFramed({ host: "127.0.0.1", port: 0 }, (connection) => accepted.push(connection), {
    maxFrameBytes: 1 << 20,
    maxConnections: 10,
    largeFrameBudget: { limit: 1 << 20, tryTake: (bytes) => bytes, take: (bytes) => Promise.resolve(bytes), give() {} },
    describeMalformed: () => "",
    onConnectionLimit() {},
  });
  const client = await dial(listener);
  const noMemory = vi.spyOn(Buffer, "allocUnsafeSlow").mockImplementation(() => {
    throw new RangeError("Array buffer allocation failed");
  });
  await client.send(Buffer.from([0, 1, 0, 0, 1]));
  await client.closed;
  noMemory.mockRestore();
  expect(await accepted[0]?.closed).toMatchObject({ message: "sends a message of 65536 bytes, for which this machine has no memory" });
  const next = await dial(listener);
  await next.send(Buffer.from([0, 0, 0, 1, 42]));
  const [frames] = accepted.slice(1).map((connection) => connection.frames);
  for await (const frame of frames ?? []) {
    expect([...frame]).toEqual([42]);
    break;
  }
  next.close();
  await listener.close(0);
  await network.close();
});

test("a dialled connection carries small and large messages, and ends at one above its limit", async () => {
  const echo = net.createServer((socket) => socket.on("error", () => {}).pipe(socket));
  await once(echo.listen(0, "127.0.0.1"), "listening");
  const network = new GrpcNetwork();
  const address = { host: "127.0.0.1", port: (echo.address() as net.AddressInfo).port };
  const connection = await network.dialFramed(address, { maxFrameBytes: 3_000_000, signal: new AbortController().signal });
  const sent = [0, 5, 3_000_000, 70_000, 1].map((bytes, at) => Buffer.alloc(bytes, at));
  for (const message of [...sent, Buffer.alloc(3_000_001)]) connection.send([message]).catch(() => {});
  const intact: boolean[] = [];
  for await (const frame of connection.frames) intact.push(sent[intact.length]?.equals(frame) === true);
  expect(intact).toEqual(sent.map(() => true));
  expect(await connection.closed).toMatchObject({ message: "announces a message of 3000001 bytes, and the limit is 3000000" });
  await network.close();
  echo.close();
});
