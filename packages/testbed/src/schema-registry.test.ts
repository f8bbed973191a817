import { afterAll, beforeAll, expect, test } from "vitest";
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

test("a reset removes subjects and configs, and ids that clients have kept stay readable with their references", async () => {
  await call("POST", "/subjects/address/versions", { schema: record("Address", "string") });
  const references = [{ name: "Address", subject: "address", version: 1 }];
  const { id } = await call("POST", "/subjects/orders-value/versions", { schema: record("Order", "Address"), references });
  await call("PUT", "/config/other", { compatibility: "NONE" });
  await call("PUT", "/mode", { mode: "READONLY" });
  await calls.reset();

  expect(await call("GET", "/subjects?deleted=true")).toEqual([]);
  expect(await call("GET", "/config/other")).toMatchObject({ error_code: 40408 });
  expect(await call("POST", "/subjects/address/versions", { schema: record("Address", "long") })).toMatchObject({ version: 1, id: id + 1 });
  const [{ subject, version }] = (await call("GET", `/schemas/ids/${id}`)).references;
  expect((await call("GET", `/subjects/${subject}/versions/${version}?deleted=true`)).schema).toContain("string");
});

test("what is registered between tests stays, with its id", async () => {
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

test("a schema with Debezium's names is registered, also from a capture", async () => {
  const text = record("shop-db.public.Row", "string");
  expect(await call("POST", "/subjects/rows-value/versions", { schema: text })).toMatchObject({ version: 1 });
  const captured = { id: 900, subject: "captured-value", version: 1, type: "AVRO", references: [] } as const;
  await registerCaptured(cluster, [{ ...captured, text: record("shop-db.public.Other", "string") }]);
  expect(await call("GET", "/subjects/captured-value/versions")).toEqual([1]);
  expect(await call("POST", "/subjects/broken/versions", { schema: "{" })).toMatchObject({ error_code: 42201 });
});
