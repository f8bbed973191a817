import { once } from "node:events";
import { get, type IncomingMessage } from "node:http";
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { json } from "@ottla/client";
import { nodeHost } from "@ottla/host";
import { afterAll, beforeAll, expect, test } from "vitest";
import { stream, tumbling } from "../index.ts";
import { planOf } from "../program/plan.ts";
import { handlePublicQuery } from "./answer-page.ts";
import { parserErrorResponse, QueryListener } from "./listener.ts";
import { tablesOf } from "./tables.ts";

const perMinute = stream("clicks", json()).group().window(tumbling("1m")).count({ name: "per-minute" });
let listener: QueryListener;

beforeAll(async () => {
  listener = await QueryListener.open({ host: "127.0.0.1", port: 0 }, "localhost", nodeHost().clock);
  const tables = tablesOf(planOf(perMinute));
  listener.serve((request, url) => handlePublicQuery(request, url, { program: "clicks", tables, nowMs: 3_600_000, async *read() {} }));
});
afterAll(() => listener.close());

/** Sends bytes as they are, as curl does with a path. */
async function send(request: string): Promise<{ status: number; error: string }> {
  const socket = connect({ host: "127.0.0.1", port: Number(listener.address.split(":").at(-1)) });
  await once(socket, "connect");
  socket.write(request);
  const answer = await text(socket);
  const [head = "", body = ""] = answer.split("\r\n\r\n");
  return { status: Number(head.split(" ")[1]), ...(JSON.parse(body) as { error: string }) };
}

test.each([
  ["a letter that is not escaped", "GET /stores/per-minute?key=Köln HTTP/1.1\r\n\r\n", 400, /escaped.*K%C3%B6ln/],
  ["a space that is not escaped", "GET /stores/per-minute?key=New York HTTP/1.1\r\n\r\n", 400, /spaces.*escaped/],
  ["a request as nginx forwards it", "GET /stores HTTP/1.0\r\nhost: 127.0.0.1\r\n\r\n", 403, /proxy.*listenSecret/],
  ["what is no HTTP", "hello\r\n\r\n", 400, /Cannot read the request as HTTP: .*method/],
  ["a path that is too long", `GET /${"a".repeat(20_000)} HTTP/1.1\r\n\r\n`, 431, /too long.*16 KB/],
])("%s is answered with what to do", async (_, request, status, error) => {
  expect(await send(request)).toEqual({ status, error: expect.stringMatching(error) });
});

test("another process may pause while it reads an answer, but the connection of a page is closed", { tags: "slow" }, async () => {
  await using server = {
    listener: await QueryListener.open({ host: "127.0.0.1", port: 0 }, "localhost", nodeHost().clock),
    [Symbol.asyncDispose]: () => server.listener.close(),
  };
  const chunk = "x".repeat(1 << 20);
  const given = new Map<string, AbortSignal>();
  server.listener.serve((request, { pathname }, signal) => {
    given.set(pathname, signal);
    request.socket.setTimeout(100); // the rest of the time that it may be silent
    const type = pathname === "/page" ? "application/json" : "application/x-ndjson";
    return Promise.resolve({ type, body: Array.from({ length: 50 }, () => chunk) });
  });
  const ask = async (path: string): Promise<IncomingMessage> => {
    const [response] = (await once(get(`http://${server.listener.address}${path}`), "response")) as [IncomingMessage];
    return response;
  };
  const process = await ask("/process");
  const page = await ask("/page");
  const signal = given.get("/page");
  if (signal?.aborted === false) await once(signal, "abort");
  expect(await text(process)).toHaveLength(50 * chunk.length);
  await expect(text(page)).rejects.toThrow("aborted");
});

test("a request that does not arrive in time is answered with 408", () => {
  const late = Object.assign(new Error("Request timeout"), { code: "ERR_HTTP_REQUEST_TIMEOUT" });
  expect(parserErrorResponse(late)).toMatch(/^HTTP\/1\.1 408 Request Timeout\r\n.*within 10 s/s);
});

test.each([
  ["from=-1m&to=-5m", 400, /"-1m": from is after to, which is "-5m"/],
  ["to=-2h", 400, /"-1h": from is after to/],
  ["from=-10x", 400, /"-10x": it must be a time span before now, such as "-10m"/],
  ["from=2027-02-31", 400, /there is no day 2027-02-31/],
  ["from=-5m&to=-1m", 200, undefined],
  ["from=3600001", 200, undefined],
  ["from=1970-02&to=1970-03", 200, undefined],
  ["from=-5m&_=123", 200, undefined],
])("times of windows are checked: %s", async (parameters, status, error) => {
  const answer = await fetch(`http://${listener.address}/stores/per-minute?${parameters}`);
  const body = (await answer.json()) as { readonly error?: string };
  expect(answer.status).toBe(status);
  if (error === undefined) expect(body).toEqual({ results: [], complete: true });
  else expect(body.error).toMatch(error);
});
