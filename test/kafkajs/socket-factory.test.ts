// The option socketFactory of the client itself, and a proxy for both libraries.
import net from "node:net";
import { Duplex } from "node:stream";
import type { Address } from "@ottla/host";
import { Ottla, type SocketFactory } from "@ottla/client";
import { type Cluster, startCluster } from "@ottla/test";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { libraries } from "./both.ts";
import { connectProxy } from "./loopback-servers.ts";
import { failureOf, sendValue } from "./producing.ts";

let cluster: Cluster;
beforeAll(async () => void (cluster = await startCluster({ topics: ["orders"] })));
afterAll(() => cluster.close());

const clientWith = (socketFactory: (...args: Parameters<SocketFactory>) => unknown, options = {}) =>
  new Ottla({
    bootstrap: cluster.kafkaBootstrap,
    protocol: "kafka",
    logger: false,
    socketFactory: socketFactory as SocketFactory,
    ...options,
  });

test.each(Object.entries(libraries))("%s sends through a CONNECT proxy", async (_, { Kafka }) => {
  const requests: string[] = [];
  using proxy = await connectProxy(cluster.kafkaBootstrap.join(), requests);
  const socketFactory = ({ host, port, onConnect }: Address & { onConnect: () => void }): net.Socket => {
    const socket = net.connect(proxy.port, "127.0.0.1");
    socket.write(`CONNECT ${host}:${port} HTTP/1.1\r\n\r\n`);
    // kafkajs listens from the start, and would take the proxy's response for a broker's.
    const emit = socket.emit.bind(socket);
    socket.emit = (event: string, ...rest: unknown[]) => {
      if (event !== "data") return emit(event, ...rest);
      socket.emit = emit;
      onConnect();
      return true;
    };
    return socket.resume();
  };
  const producer = new Kafka({ brokers: cluster.kafkaBootstrap, logLevel: 0, socketFactory }).producer();
  await producer.connect();
  expect(await sendValue(producer, "orders")).toHaveLength(1);
  await producer.disconnect();
  expect(requests).toContain(`CONNECT ${cluster.kafkaBootstrap.join()} HTTP/1.1`);
});

test("the client leaves the response of a proxy, and the keep-alive time, to the factory", async () => {
  using proxy = await connectProxy(cluster.kafkaBootstrap.join(), []);
  const setKeepAlive = vi.fn<() => void>();
  await using ottla = clientWith(({ host, port }, onConnect) => {
    const socket = net.connect(proxy.port, "127.0.0.1").once("data", onConnect);
    socket.write(`CONNECT ${host}:${port} HTTP/1.1\r\n\r\n`);
    return Object.assign(socket, { setKeepAlive });
  });
  expect(await ottla.producer().send("orders", { value: "x".repeat(500_000) })).toMatchObject({ partition: 0 });
  expect(setKeepAlive).not.toHaveBeenCalled();
});

test("a factory may return another stream, and call back early and twice", async () => {
  await using ottla = clientWith((address, onConnect) => {
    const socket = net.connect(address, onConnect);
    onConnect();
    // Node.js takes a pair of its own streams, but its types name only a pair of web streams.
    return Duplex.from({ readable: socket, writable: socket } as never);
  });
  expect(await ottla.producer().send("orders", { value: "x" })).toMatchObject({ partition: 0 });
});

test("an async factory is reported, and its callback does no harm", async () => {
  await using ottla = clientWith(async (_, onConnect) => onConnect());
  await expect.poll(async () => (await failureOf(ottla.connect({ timeoutMs: 100 }))).message).toContain("must return a new socket");
});

test("a socket that connects after the client has closed is closed", async () => {
  const socket = new net.Socket();
  const factory = vi.fn<SocketFactory>(() => socket);
  const ottla = clientWith(factory);
  const failed = failureOf(ottla.connect());
  const [address, onConnect] = await vi.waitUntil(() => factory.mock.lastCall, 60_000);
  await Promise.all([ottla.close(), failed]);
  await new Promise<void>((resolve) => socket.connect(address, resolve));
  onConnect();
  await expect.poll(() => socket.destroyed).toBe(true);
});

test.each<[object, string]>([
  [{ protocol: undefined }, 'without protocol: "kafka"'],
  [{ tls: true }, "Cannot use tls with socketFactory"],
  [{ socketFactory: {} }, "it must be a function"],
])("socketFactory is rejected with %o", (options, message) => {
  expect(() => clientWith(() => {}, options)).toThrow(message);
});
