import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { BrokerCluster } from "./brokers/broker-cluster.ts";
import { Calls } from "./calls.ts";
import { registerCaptured } from "./operations/schemas.ts";

/** The fields of responses that the tests read. */
interface Body {
  readonly id: number;
  readonly schema: string;
  readonly references: [{ subject: string; version: number }];
}

let cluster: BrokerCluster;
let calls: Calls;

beforeAll(async () => {
  cluster = await BrokerCluster.start(1, {});
  calls = new Calls(cluster, () => {});
});
afterAll(() => cluster[Symbol.asyncDispose]());

async function call(method: string, path: string, body?: object): Promise<Body> {
  const response = await fetch(cluster.schemaRegistry + path, { method, ...(body && { body: JSON.stringify(body) }) });
  return (await response.json()) as Body;
}

const record = (name: string, type: string): string => JSON.stringify({ type: "record", name, fields: [{ name: "a", type }] });

test(
  "a reset removes subjects and configs, and ids that clients have kept stay readable with their references",
  { tags: "slow" },
  async () => {
    await call("POST", "/subjects/address/versions", { schema: record("Address", "string") });
    const references = [{ name: "Address", subject: "address", version: 1 }];
    const { id } = await call("POST", "/subjects/orders-value/versions", { schema: record("Order", "Address"), references });
    await call("PUT", "/config/other", { compatibility: "NONE" });
    await call("PUT", "/mode", { mode: "READONLY" });
    await calls.reset();

    expect(await call("GET", "/subjects?deleted=true")).toEqual([]);
    expect(await call("GET", "/config/other")).toMatchObject({ error_code: 40408 });
    expect(await call("POST", "/subjects/address/versions", { schema: record("Address", "long") })).toMatchObject({
      version: 1,
      id: id + 1,
    });
    const [{ subject, version }] = (await call("GET", `/schemas/ids/${id}`)).references;
    expect((await call("GET", `/subjects/${subject}/versions/${version}?deleted=true`)).schema).toContain("string");
  },
);

test("schemas and configs that are registered outside of a test survive a reset, with their ids", async () => {
  await calls.endTest();
  const { id } = await call("POST", "/subjects/kept-value/versions", { schema: '"int"' });
  await call("PUT", "/config/kept-value", { compatibility: "NONE" });
  await calls.reset();
  await call("POST", "/subjects/kept-value/versions", { schema: '"string"' });
  await call("PUT", "/config/kept-value", { compatibility: "FULL" });
  await calls.reset();

  expect(await call("GET", "/schemas")).toMatchObject([{ subject: "kept-value", version: 1, id }]);
  expect(await call("GET", "/config/kept-value")).toEqual({ compatibilityLevel: "NONE" });
});

test("a topic that validates schemas accepts, after a reset, the ids that it has accepted before, and no others", async () => {
  const framed = async (subject: string, schema: string): Promise<{ value: Buffer }[]> => {
    const value = Buffer.alloc(6);
    value.writeInt32BE((await call("POST", `/subjects/${subject}/versions`, { schema })).id, 1);
    return [{ value }];
  };
  await calls.createTopics([{ name: "checked", configs: { "confluent.value.schema.validation": "true" } }]);
  const [own, foreign] = [await framed("checked-value", '"long"'), await framed("unchecked-value", '"boolean"')];
  await calls.reset();
  await calls.broker(1, "kill", undefined);
  await calls.reset();

  expect(await calls.send("checked", own, 60_000)).toHaveLength(1);
  await expect(calls.send("checked", foreign, 60_000)).rejects.toThrow("is not registered");
});

test("a schema with Debezium's names is registered, also from a capture", { tags: "slow" }, async () => {
  const text = record("shop-db.public.Row", "string");
  expect(await call("POST", "/subjects/rows-value/versions", { schema: text })).toMatchObject({ version: 1 });
  const captured = { topic: "captured", id: 900, subject: "captured-value", version: 1, type: "AVRO", references: [] } as const;
  await registerCaptured(cluster, [{ ...captured, text: record("shop-db.public.Other", "string") }]);
  expect(await call("GET", "/subjects/captured-value/versions")).toEqual([1]);
  expect(await call("POST", "/subjects/broken/versions", { schema: "{" })).toMatchObject({ error_code: 42201 });
});

/** Loads a record into each topic, whose key and value both name schema 1.
 * @returns by topic, the names of the schemas that they name afterwards */
async function loadWith(schemas: readonly object[], topics: readonly string[]): Promise<Record<string, string[]>> {
  const content = { base64: Buffer.from([0, 0, 0, 0, 1, 0]).toString("base64") };
  const lines = [...schemas, ...topics.map((topic) => ({ topic, key: content, value: content }))];
  const directory = await mkdtemp(join(tmpdir(), "ottla-capture-"));
  const path = join(directory, "capture.jsonl");
  await writeFile(path, lines.map((line) => JSON.stringify(line)).join("\n"));
  onTestFinished(() => rm(directory, { recursive: true }));
  await calls.load(path);
  const nameOf = async (bytes: Uint8Array | null): Promise<string> =>
    JSON.parse((await call("GET", `/schemas/ids/${Buffer.from(bytes ?? []).readInt32BE(1)}`)).schema).name;
  const names: Record<string, string[]> = {};
  await using consumer = cluster.ottla.consumer({ assign: [...topics], until: "end" });
  for await (const { topic, key, value } of consumer) names[topic] = [await nameOf(key), await nameOf(value)];
  return names;
}

const schemaLine = (topic: string, subject: string, name: string, more: object = {}): object => ({
  topic,
  capturedSchema: { id: 1, subject, version: 1, type: "AVRO", text: record(name, "int"), references: [], ...more },
});

test("captured records keep their schemas if one id means another in each context", { tags: "slow" }, async () => {
  const references = [{ name: "Base", subject: ":.shared:base", version: 1 }];
  const schemas = [
    schemaLine("in", ":.a:Account", "Account", { part: "key" }),
    schemaLine("in", ":.shared:base", "Base"),
    schemaLine("in", ":.b:Deposit", "", { part: "value", text: record("Deposit", "Base"), references }),
    schemaLine("out", ":.c:out-value", "Withdrawal", { part: "value" }),
  ];
  expect(await loadWith(schemas, ["in", "out"])).toEqual({ in: ["Account", "Deposit"], out: ["Withdrawal", "Withdrawal"] });
  expect(await call("GET", "/subjects/out-value/versions")).toEqual([1]);
});

test("in a capture of an earlier release, topics and subjects tell such schemas apart, or else it is rejected", async () => {
  const schemas = [schemaLine("a", "a-key", "Key"), schemaLine("a", "a-value", "Value"), schemaLine("b", "Other", "Other")];
  expect(await loadWith(schemas, ["a", "b"])).toEqual({ a: ["Key", "Value"], b: ["Other", "Other"] });
  await expect(loadWith(schemas, ["c"])).rejects.toThrow("several schemas with the id 1");
});
