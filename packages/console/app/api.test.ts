import { afterEach, expect, test, vi } from "vitest";
import { callAdmin, request, textOf } from "./api.ts";

afterEach(() => {
  vi.unstubAllGlobals();
  vi.useRealTimers();
});

test.each([
  ["Chrome", "Failed to fetch"],
  ["Firefox", "NetworkError when attempting to fetch resource."],
  ["Safari", "Load failed"],
])("%s says that the node does not answer", async (_, message) => {
  vi.stubGlobal("fetch", () => Promise.reject(new TypeError(message)));
  await expect(callAdmin("listTopics")).rejects.toMatchObject({
    kind: "unreachable",
    message: "This node does not answer. Is it running?",
  });
});

test.each([
  ["as JSON", '{"error":"UNKNOWN_TOPIC_OR_PARTITION","message":"There is no topic orders"}', "There is no topic orders"],
  ["as text", "The HTTP API is off\n", "The HTTP API is off"],
  ["without words", "", "The server answers with status 404"],
])("a refusal %s is shown", async (_, body, message) => {
  vi.stubGlobal("fetch", () => Promise.resolve(new Response(body, { status: 404 })));
  await expect(callAdmin("listTopics")).rejects.toMatchObject({ kind: "refused", status: 404, message });
});

test("a refusal keeps Kafka's name for it", async () => {
  vi.stubGlobal("fetch", () => Promise.resolve(Response.json({ error: "GROUP_AUTHORIZATION_FAILED", message: "No" }, { status: 403 })));
  await expect(callAdmin("listGroups")).rejects.toMatchObject({ status: 403, error: "GROUP_AUTHORIZATION_FAILED" });
});

test.each([
  ["without a dialog may share cached results", null, null],
  ["with a dialog gets no cached results", {}, "no-cache"],
])("a page %s", async (_, dialog, header) => {
  vi.stubGlobal("document", { querySelector: () => dialog });
  vi.stubGlobal("fetch", async (_path: string, { headers }: RequestInit) =>
    Response.json({ result: [new Headers(headers).get("cache-control")] }),
  );
  expect(await callAdmin("listTopics")).toEqual([header]);
});

test("a request that gets no answer times out", async () => {
  vi.useFakeTimers();
  vi.stubGlobal(
    "fetch",
    (_: string, { signal }: RequestInit) =>
      new Promise((_resolve, reject) => signal?.addEventListener("abort", () => reject(signal.reason))),
  );
  const failure = callAdmin("listTopics").catch((error: unknown) => error);
  await vi.advanceTimersByTimeAsync(35_000);
  expect(await failure).toMatchObject({ kind: "timeout", message: "This node has not answered within 35 s." });
});

test.each([
  ["may take any time while it flows", 9000, "....."],
  ["times out when it falls silent", 11_000, expect.objectContaining({ kind: "timeout" })],
])("a response %s", async (_, pauseMs, outcome) => {
  vi.useFakeTimers();
  vi.stubGlobal("fetch", async (_path: string, { signal }: RequestInit) => {
    const start = (stream: ReadableStreamDefaultController): void => {
      const timers = [1, 2, 3, 4, 5].map((part) => setTimeout(() => stream.enqueue(Uint8Array.of(46)), part * pauseMs));
      timers.push(setTimeout(() => stream.close(), 6 * pauseMs));
      signal?.addEventListener("abort", () => {
        timers.forEach(clearTimeout);
        stream.error(signal.reason);
      });
    };
    return new Response(new ReadableStream({ start }));
  });
  const text = textOf(await request("api/", { silenceMs: 10_000 })).catch((error: unknown) => error);
  await vi.advanceTimersByTimeAsync(6 * pauseMs);
  expect(await text).toEqual(outcome);
});
