import { once } from "node:events";
import { createServer as createHttp2Server } from "node:http2";
import { type AddressInfo, createServer, type Server } from "node:net";
import { expect, test } from "vitest";
import { askZookeeper } from "./ask-zookeeper.ts";

async function zookeeperAt(server: Server): Promise<string> {
  const { port } = server.address() as AddressInfo;
  const found = await askZookeeper(`127.0.0.1:${port}/tea`, new AbortController().signal);
  server.close();
  return found;
}

async function listening<S extends Server>(server: S): Promise<S> {
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  return server;
}

test("an Ottla node at ZooKeeper's address is recognized by its HTTP/2 response", async () => {
  expect(await zookeeperAt(await listening(createHttp2Server()))).toBe("ottla");
});

test("a server that closes the connection, as ZooKeeper does, is not taken for an Ottla node", async () => {
  const zookeeper = createServer((socket) => socket.once("data", () => socket.end()));
  expect(await zookeeperAt(await listening(zookeeper))).toBe("other");
});

test("a service that is about to start is waited for", { tags: "slow" }, async () => {
  const free = await listening(createServer());
  const { port } = free.address() as AddressInfo;
  free.close();
  await once(free, "close");
  const found = askZookeeper(`127.0.0.1:${port}`, new AbortController().signal);
  const late = createHttp2Server().listen(port, "127.0.0.1");
  expect(await found).toBe("ottla");
  late.close();
});
