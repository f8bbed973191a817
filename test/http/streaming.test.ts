import { once } from "node:events";
import { connect } from "node:net";
import { Ottla } from "@ottla/client";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { ShownNode } from "../console/browsing.test.kit.ts";
import { Subscriber } from "./event-source.test.kit.ts";

let shown: ShownNode;
let ottla: Ottla;
beforeAll(async () => {
  shown = await ShownNode.start();
  ottla = new Ottla({ bootstrap: shown.node.bootstrap, logger: false });
});
afterAll(async () => {
  await ottla.close();
  await shown[Symbol.asyncDispose]();
});

const recordsOf = (topic: string): string => `${shown.url}/api/topics/${topic}/records`;

async function write(topic: string, ...values: string[]): Promise<void> {
  await using writer = new Ottla({ bootstrap: shown.node.bootstrap });
  await writer.producer().sendAll(
    topic,
    values.map((value) => ({ value, partition: 0 })),
  );
}

test("from=end misses no record that is written while the EventSource reconnects", async () => {
  await write("quiet", "before");
  using subscriber = new Subscriber(`${recordsOf("quiet")}?from=end`);
  await expect.poll(() => subscriber.positions).toBe(1);
  await subscriber.whileDisconnected(() => write("quiet", "meanwhile"));
  await expect.poll(() => subscriber.values).toEqual(["meanwhile"]);
});

test.each([
  ["follow=false", ["a", "b"]],
  ["follow=false&from=end", []],
  ["until=1", ["a"]],
  ["limit=1", ["a"]],
])("an EventSource with %s gets the event end, and closes", async (query, values) => {
  const topic = query.replaceAll(/\W/g, "-");
  await write(topic, "a", "b");
  using subscriber = new Subscriber(`${recordsOf(topic)}?${query}`);
  const ended = vi.fn<() => void>();
  subscriber.source.addEventListener("end", ended);
  await expect.poll(() => subscriber.source.readyState).toBe(subscriber.source.CLOSED);
  expect([subscriber.values, ended.mock.calls.length]).toEqual([values, 1]);
});

test.each([1, 40])("an id from a deleted topic with %i partitions skips no record of its successor", async (partitions) => {
  const name = `recreated-${partitions}`;
  await ottla.admin().createTopic({ name, partitions });
  await write(name, "old 1", "old 2");
  using subscriber = new Subscriber(recordsOf(name));
  await expect.poll(() => subscriber.values).toHaveLength(2);
  await subscriber.whileDisconnected(async () => {
    await ottla.admin().deleteTopics([name]);
    await ottla.admin().createTopic({ name, partitions });
    await write(name, "new 1", "new 2", "new 3");
  });
  await expect.poll(() => subscriber.values.at(-1)).toBe("new 3");
  expect(subscriber.values).toEqual(["old 1", "old 2", "new 1", "new 2", "new 3"]);
});

test("a topic that was created again is read by the next request", async () => {
  for (const value of ["first", "second"]) {
    await write("again", value);
    expect(await (await fetch(recordsOf("again"))).json()).toMatchObject({ value });
    await ottla.admin().deleteTopics(["again"]);
  }
});

test.each(["0:1", "all:1"])("the id %s resumes, although it does not name its topic", async (id) => {
  const topic = `earlier-${id.length}`;
  await write(topic, "a", "b");
  expect(await (await fetch(`${recordsOf(topic)}?after=${id}`)).json()).toMatchObject({ value: "b" });
});

test("a quiet ?follow gets a heartbeat, and each line is still JSON", async () => {
  await write("heartbeat", "first");
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  onTestFinished(() => void vi.useRealTimers());
  const { body } = await fetch(`${recordsOf("heartbeat")}?follow&limit=2`);
  let text = "";
  for await (const chunk of body as ReadableStream<Uint8Array>) {
    text += Buffer.from(chunk).toString();
    if (text.endsWith('"first"}\n')) vi.advanceTimersByTime(15_000);
    else if (text.endsWith("\n ")) await write("heartbeat", "second");
  }
  const lines = text.split("\n").slice(0, -1);
  expect(lines.map((line) => JSON.parse(line) as unknown)).toMatchObject([{ value: "first" }, { value: "second" }]);
});

test("an HTTP/1.0 client gets no chunks, and a reset if the response is cut off", async () => {
  await using own = await ShownNode.start({ "http.api.enable": "true" });
  await fetch(`${own.url}/api/topics/orders/records`, { method: "POST", body: '{"id":1}' });
  const socket = connect(own.node.httpAddress?.port ?? 0, "127.0.0.1").setEncoding("utf8");
  let text = "";
  socket.on("data", (chunk: string) => (text += chunk)).write("GET /api/topics/orders/records?follow HTTP/1.0\r\n\r\n");
  await expect.poll(() => text).toContain('{"id":1}');
  expect(text).toContain('\r\n\r\n{"topic"');
  await Promise.all([expect(once(socket, "end")).rejects.toMatchObject({ code: "ECONNRESET" }), own.node.close()]);
});

test("records that are read and written back keep the whitespace of their JSON", async () => {
  const values = ['{"a":1}', '{"a":1}\n', '{\n  "a": 1\n}', " 42", "true\r\n"];
  await write("original", ...values);
  const body = await (await fetch(recordsOf("original"))).text();
  await fetch(`${recordsOf("copy")}?format=json`, { method: "POST", body });
  const copied: string[] = [];
  await using consumer = ottla.consumer({ assign: ["copy"], offsetReset: "earliest", until: "end" });
  for await (const { value } of consumer) copied.push(String(value));
  expect(copied).toEqual(values);
});
