import { once } from "node:events";
import net from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { type Listening, listenAt } from "./listen-at.ts";

async function greeting(host: string, port: number): Promise<string> {
  const [data] = await once(net.connect(port, host), "data");
  return String(data);
}

async function greeter(host: string, port = 0): Promise<Listening> {
  const listening = await listenAt(
    net.createServer((socket) => socket.end("hello")),
    { host, port },
  );
  onTestFinished(() => listening.close());
  return listening;
}

const hasIpv6 = await listenAt(net.createServer(), { host: "::1", port: 0 }).then(
  async (listening) => (await listening.close(), true),
  () => false,
);

test.skipIf(!hasIpv6).each(["127.0.0.1", "localhost"])("a server at %s answers at both loopback addresses on one port", async (host) => {
  const { port } = await greeter(host);
  expect(await greeting("127.0.0.1", port)).toBe("hello");
  expect(await greeting("::1", port)).toBe("hello");
});

test.skipIf(!hasIpv6)("a server at 127.0.0.1 works without ::1 when another process uses the port there", async () => {
  const other = await greeter("::1");
  const { port } = await greeter("127.0.0.1", other.port);
  expect(port).toBe(other.port);
  expect(await greeting("127.0.0.1", port)).toBe("hello");
});
