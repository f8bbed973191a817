import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { get, type IncomingMessage } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { silentLogger } from "@ottla/host";
import { Node } from "@ottla/node";
import { afterAll, beforeAll, expect, test } from "vitest";

let directory = "";
let node: Node;
let url = "";
beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), "ottla-readers-"));
  const config = { "data.dir": directory, "grpc.listeners": "127.0.0.1:0", "http.listeners": "127.0.0.1:0", "http.api.enable": "local" };
  node = await Node.start({ config, logger: silentLogger });
  url = `http://127.0.0.1:${node.httpAddress?.port ?? 0}`;
});
afterAll(async () => {
  await node.close();
  await rm(directory, { recursive: true, force: true });
});

const write = (topic: string, body: string): Promise<Response> =>
  fetch(`${url}/api/topics/${topic}/records`, { method: "POST", headers: { "content-type": "text/plain" }, body });

test("at the limit of ?follow requests another one gets status 503, while reads, writes and health checks still work", async () => {
  await write("orders", "first");
  const stop = new AbortController();
  const follow = (): Promise<Response> => fetch(`${url}/api/topics/orders/records?follow`, { signal: stop.signal });
  const followers = await Promise.all(Array.from({ length: 120 }, follow));
  expect(new Set(followers.map(({ status }) => status))).toEqual(new Set([200]));
  const refused = await follow();
  expect([refused.status, await refused.text()]).toEqual([503, expect.stringContaining("ask another node")]);
  expect((await fetch(`${url}/healthz`)).status).toBe(200);
  expect((await write("orders", "second")).status).toBe(200);
  expect(await (await fetch(`${url}/api/topics/orders/records`)).text()).toContain('"second"');
  stop.abort();
});

test("a slow reader holds up nobody else, and misses nothing", async () => {
  const count = 4000;
  await write("large", `${"x".repeat(5000)}\n`.repeat(count));
  const [slow] = (await once(get(`${url}/api/topics/large/records`), "response")) as [IncomingMessage];
  await once(slow, "readable");
  const quick = await fetch(`${url}/api/topics/large/records?where=offset=${count - 1}`);
  expect(await quick.text()).toContain(`"offset":${count - 1}`);
  let lines = 0;
  for await (const chunk of slow as AsyncIterable<Buffer>) for (const byte of chunk) if (byte === 10) lines++;
  expect(lines).toBe(count);
});
