import { mkdtemp, rm } from "node:fs/promises";
import { request } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { silentLogger } from "@ottla/host";
import { Node } from "@ottla/node";
import { afterEach, beforeEach, expect, onTestFinished, test } from "vitest";

const RECORDS = "/api/topics/logs/records";

let directory = "";
let node: Node;
let url = "";
beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), "ottla-users-"));
  const config = {
    "data.dir": directory,
    "grpc.listeners": "127.0.0.1:0",
    "http.listeners": "127.0.0.1:0",
    "http.api.enable": "true",
    "sasl.initial.users": "busy=busy-secret,calm=calm-secret",
  };
  node = await Node.start({ config, logger: silentLogger });
  url = `http://127.0.0.1:${node.httpAddress?.port ?? 0}`;
  expect((await post("busy", RECORDS, "1")).status).toBe(200);
});
afterEach(async () => {
  await node.close();
  await rm(directory, { recursive: true, force: true });
});

const headersOf = (user: string): Record<string, string> => ({
  authorization: `Basic ${btoa(`${user}:${user}-secret`)}`,
  "content-type": "application/json",
});

const post = (user: string, path: string, body: string): Promise<Response> =>
  fetch(`${url}${path}`, { method: "POST", headers: headersOf(user), body });

/** Begins requests that stay in progress, as those of a throttled user do.
 * @returns the status of the first response, which is that of a rejected request */
function occupy(user: string, path: string, count: number): Promise<number | undefined> {
  return new Promise((resolve) => {
    for (let begun = 0; begun < count; begun++) {
      const unfinished = request(`${url}${path}`, { method: "POST", headers: headersOf(user), agent: false });
      unfinished.on("response", ({ statusCode }) => resolve(statusCode)).on("error", () => {});
      unfinished.write("{");
      onTestFinished(() => void unfinished.destroy());
    }
  });
}

test.each([
  ["the API", RECORDS, "2"],
  ["the schema registry", "/registry/subjects/logs-value/versions", JSON.stringify({ schema: '"string"' })],
])("a user with all the requests in progress that %s allows leaves room for another user", { tags: "slow" }, async (_, path, body) => {
  expect(await occupy("busy", path, 201)).toBe(503);
  expect((await post("calm", path, body)).status).toBe(200);
  expect((await post("busy", path, body)).status).toBe(503);
});

test("a user with all the followers that a node allows leaves room for those of another user", { tags: "slow" }, async () => {
  const stop = new AbortController();
  onTestFinished(() => stop.abort());
  const follow = (user: string): Promise<Response> => fetch(`${url}${RECORDS}?follow`, { headers: headersOf(user), signal: stop.signal });
  const followers = await Promise.all(Array.from({ length: 120 }, () => follow("busy")));
  expect((await follow("busy")).status).toBe(503);
  followers.push(...(await Promise.all(Array.from({ length: 20 }, () => follow("calm")))));
  expect(followers.filter(({ status }) => status !== 200)).toHaveLength(0);
});
