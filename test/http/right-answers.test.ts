import { Ottla } from "@ottla/client";
import { afterAll, beforeAll, expect, test } from "vitest";
import { ShownNode } from "../console/browsing.test.kit.ts";

let shown: ShownNode;
let ottla: Ottla;

beforeAll(async () => {
  shown = await ShownNode.start();
  ottla = new Ottla({ bootstrap: shown.node.bootstrap });
});
afterAll(async () => {
  await ottla.close();
  await shown[Symbol.asyncDispose]();
});

const get = (topic: string, query: string, headers = {}): Promise<Response> =>
  fetch(`${shown.url}/api/topics/${topic}/records?${query}`, { headers });

async function post(path: string, type: string, body: string): Promise<unknown> {
  const response = await fetch(`${shown.url}/api/${path}`, { method: "POST", headers: { "content-type": type }, body });
  return { status: response.status, ...((await response.json()) as object) };
}

async function valuesOf(response: Response): Promise<unknown[]> {
  const lines = (await response.text()).split("\n").filter((line) => line.includes('{"topic"'));
  return lines.map((line) => (JSON.parse(line) as { value: unknown }).value);
}

test("a lookup by key finds the key in every partition: in a search, on a page, and while following", async () => {
  await ottla.admin().createTopic({ name: "keyed", partitions: 3 });
  const nowMs = Date.now();
  const records = [0, 1, 2].map((partition) => ({ key: "ann", value: `v${partition}`, partition, timestamp: nowMs + partition }));
  await ottla.producer().sendAll("keyed", records);
  expect(new Set(await valuesOf(await get("keyed", "key=ann")))).toEqual(new Set(["v0", "v1", "v2"]));
  expect(await valuesOf(await get("keyed", "key=ann&page=older"))).toEqual(["v2", "v1", "v0"]);
  expect(await valuesOf(await get("keyed", "key=ann&follow&limit=3"))).toHaveLength(3);
});

test.each([
  "_=123",
  "_dc=1",
  `t=${Date.now()}`,
  "v=2",
  "nocache",
  "cacheBuster=x",
  "cache-bust=1",
  "rnd=0.5",
  "0.4711",
  `timestamp=${Date.now()}`,
])("the parameter %s, which only defeats a cache, is ignored", async (query) => {
  expect(await post(`topics/fresh/records?${query}`, "text/plain", "a")).toMatchObject({ status: 200 });
  expect(await valuesOf(await get("fresh", `limit=1&${query}&${query}`))).toEqual(["a"]);
  expect(await post(`admin/listTopics?${query}`, "application/json", "[]")).toMatchObject({ status: 200 });
});

test.each(["ts=1600000000000", "t=2020-01-10T08:00", "_key=k"])(
  "the unknown parameter %s, which asks for an effect, is rejected",
  async (query) => {
    expect(await post(`topics/fresh/records?${query}`, "text/plain", "a")).toMatchObject({ status: 400 });
  },
);

test("a reader gets the copy of a dead letter that was sent back to a group only if it asks for it", async () => {
  await ottla.admin().createTopic({ name: "mails", partitions: 1 });
  const copy = { value: "copy", headers: { "ottla-only-for": "mails senders" } };
  await ottla.producer().sendAll("mails", [{ value: "a" }, copy, { value: "b" }, copy]);
  for (const query of ["from=beginning", "page=newer", "follow&limit=2"])
    expect(await valuesOf(await get("mails", query))).toEqual(["a", "b"]);
  for (const query of ["from=beginning", "page=newer", "follow&limit=4"])
    expect(await valuesOf(await get("mails", `${query}&sent-back`))).toEqual(["a", "copy", "b", "copy"]);
});

test.each([
  ["topics/t/records?delimiter=;", "application/json", "delimiter has no effect"],
  ["topics/t/records?key-column=id", "text/plain", "key-column has no effect"],
  ["topics/t/records?timestamp=1000000000000", "application/json", 'no parameter "timestamp"'],
  ["topics/t/records?key-separator=:", "text/csv", "key-separator has no effect"],
  ["topics/t/records?key-message=Id", "text/csv", "key-message has no effect"],
  ["admin/listTopics?node=1", "application/json", 'no parameter "node"'],
  ["topics/t/send-back?force", "application/json", 'no parameter "force"'],
  ["login?user=ann", "application/json", 'no parameter "user"'],
  ["?pretty", "application/json", 'no parameter "pretty"'],
])("POST /api/%s with %s is rejected, because the parameter has no effect", async (path, type, message) => {
  expect(await post(path, type, "{}")).toMatchObject({ status: 400, message: expect.stringContaining(message) });
});

test.each([
  ["deleteTopics", '[["kept"],{"dryRun":true}]', "dryRun"],
  ["deleteTopics", '[["kept"],{},{"validateOnly":true}]', "cannot use these arguments"],
  ["createTopic", '{"name":"misspelt","partitons":3}', "did you mean partitions?"],
  ["createTopics", '[[{"name":"misspelt","config":{}}]]', "did you mean configs?"],
])("POST /api/admin/%s with %s is rejected, and changes nothing", async (method, body, message) => {
  await ottla.admin().createTopic({ name: "kept" }, { ifNotExists: true });
  const before = await ottla.admin().listTopics();
  expect(await post(`admin/${method}`, "application/json", body)).toMatchObject({ status: 400, message: expect.stringContaining(message) });
  expect(await ottla.admin().listTopics()).toEqual(before);
});

test("a parameter in the body of a request for a page is rejected", async () => {
  const answer = await post("topics/keyed/page?page=newer", "application/json", '{"cursor":"o0","limit":1}');
  expect(answer).toMatchObject({ status: 400, message: expect.stringContaining("in the URL") });
});

test("an upload of old records keeps them in a new topic, and writes nothing to a topic that would delete them", async () => {
  const line = (timestamp: number): string => `${JSON.stringify({ topic: "ledger", partition: 1, offset: 0, timestamp, value: "v" })}\n`;
  const body = line(Date.now()) + line(978_307_200_000);
  await ottla.admin().createTopic({ name: "weekly", partitions: 2 });
  const rejection = { status: 400, written: 0, message: expect.stringMatching(/retention.*timestamps=now/) };
  expect(await post("topics/weekly/records", "application/json", body)).toMatchObject(rejection);
  expect(await post("topics/weekly/records?dry-run", "application/json", body)).toMatchObject(rejection);
  expect(await post("topics/copy/records?dry-run", "application/json", body)).toMatchObject({ status: 200, valid: 2 });
  expect(await ottla.admin().listTopics()).not.toContain("copy");
  expect(await post("topics/copy/records", "application/json", body)).toMatchObject({ status: 200, written: 2 });
  const [described] = await ottla.admin().describeConfigs([{ topic: "copy" }], { names: ["retention.ms"] });
  expect(described?.configs[0]?.value).toBe("-1");
});

test("with encode, a German number in CSV keeps its value, and a text field keeps its text", async () => {
  const fields = [
    { name: "code", type: "string" },
    { name: "amount", type: "double" },
  ];
  await fetch(`${shown.url}/registry/subjects/stock-value/versions`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ schema: JSON.stringify({ type: "record", name: "Stock", fields }) }),
  });
  const table = "code;amount\n1.100;1.200\n";
  const rejection = { status: 400, message: expect.stringMatching(/"amount".*decimal=comma/) };
  expect(await post("topics/stock/records?encode", "text/csv", table)).toMatchObject(rejection);
  const unused = { status: 400, message: expect.stringContaining("value-message has no effect") };
  expect(await post("topics/stock/records?value-message=Stock&decimal=comma", "text/csv", table)).toMatchObject(unused);
  expect(await post("topics/stock/records?encode&decimal=comma", "text/csv", table)).toMatchObject({ written: 1 });
  expect(await valuesOf(await get("stock", "decode"))).toEqual([{ code: "1.100", amount: 1200 }]);
});

test("a read that ends at an open transaction says so in lines, events and pages", async () => {
  await ottla.admin().createTopic({ name: "held", partitions: 1 });
  await ottla.producer().send("held", { value: "before" });
  const told = expect.stringMatching(/open transaction.*held\/0 from offset 1/);
  const lastJsonOf = async (response: Promise<Response>): Promise<unknown> =>
    JSON.parse(/{.*$/.exec((await (await response).text()).trimEnd())?.[0] ?? "");
  await ottla.producer({ transactionalId: "held" }).transaction(async (tx) => {
    await tx.send("held", { value: "within" });
    const [lines, ...lastLines] = await Promise.all([
      get("held", ""),
      lastJsonOf(get("held", "follow=false", { accept: "text/event-stream" })),
      lastJsonOf(get("held", "page=older")),
      lastJsonOf(get("held", "page=newer")),
    ]);
    expect([lines.headers.get("ottla-open-transaction"), await valuesOf(lines)]).toEqual([told, ["before"]]);
    const notice = { openTransaction: told };
    expect(lastLines).toMatchObject([notice, { page: notice }, { page: notice }]);
    expect((await get("held", "until=1")).headers.has("ottla-open-transaction")).toBe(false);
  });
  expect((await get("held", "")).headers.has("ottla-open-transaction")).toBe(false);
});
