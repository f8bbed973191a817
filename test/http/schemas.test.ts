import { once } from "node:events";
import { request } from "node:http";
import { Ottla } from "@ottla/client";
import { SchemaRegistry } from "@ottla/schemas";
import { afterAll, beforeAll, expect, test } from "vitest";
import { ShownNode } from "../console/browsing.test.kit.ts";

const order = {
  type: "record",
  name: "shop.Order",
  fields: [
    { name: "id", type: "long" },
    { name: "item", type: "string" },
  ],
};
let shown: ShownNode;
let registry: SchemaRegistry;

beforeAll(async () => {
  shown = await ShownNode.start();
  registry = new SchemaRegistry(`${shown.url}/registry`);
});
afterAll(() => shown[Symbol.asyncDispose]());

async function register(subject: string, schema: unknown = order): Promise<number> {
  return (await registry.register(subject, { type: "AVRO", text: JSON.stringify(schema), references: [] })).id;
}

async function post(topic: string, query: string, body: string): Promise<{ status: number }> {
  const response = await fetch(`${shown.url}/api/topics/${topic}/records?${query}`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body,
  });
  return { status: response.status, ...((await response.json()) as object) };
}

async function get(topic: string, query: string): Promise<string> {
  return (await fetch(`${shown.url}/api/topics/${topic}/records?${query}`)).text();
}

async function read(topic: string, query: string): Promise<unknown[]> {
  return (await get(topic, query)).split("\n").flatMap((line): unknown[] => (line === "" ? [] : [JSON.parse(line)]));
}

test("records are encoded, decoded and searched by schema on request, and are bytes otherwise", async () => {
  const id = await register("orders-value");
  await register("orders-key", "string");
  await using ottla = new Ottla({ bootstrap: shown.node.bootstrap });
  await ottla.admin().createTopic({ name: "orders", partitions: 7 });
  const body = '{"key":"ann","value":{"id":9007199254740993,"item":"tea"}}\n{"key":"bo","value":{"id":2,"item":"jam"}}';
  expect(await post("orders", "encode", body)).toMatchObject({ status: 200, written: 2 });

  expect(await get("orders", "")).not.toContain("Schema");
  expect(await get("orders", "decode&where=value.item=tea")).toContain('"key":"ann","value":{"id":9007199254740993,"item":"tea"}}');
  const valueSchema = { id, type: "AVRO", name: "shop.Order", subject: "orders-value", version: 1 };
  for (const query of ["key=bo", "where=key=bo", "contains=JAM", "where=value.id<3&follow&limit=1"])
    expect(await read("orders", `decode&${query}`)).toMatchObject([{ key: "bo", value: { id: 2 }, valueSchema }]);
  expect(await get("orders", "decode=value")).not.toContain("keySchema");
  expect(await get("orders", "decode=all")).toContain("it must be true, false, try, key or value");
});

test("in a mixed topic plain records stay as they are, and those that do not decode say why and keep their bytes", async () => {
  const id = await register("mixed-value");
  const [unknown, cut] = [Buffer.from([0, 0, 0, 9, 9, 0xff]), Buffer.from([0, 0, 0, 0, id, 0xff])].map((bytes) => ({
    base64: bytes.toString("base64"),
  }));
  await post("mixed", "partition=0", JSON.stringify([{ value: { plain: true } }, { value: unknown }, { value: cut }, { value: null }]));
  await post("mixed", "partition=0&encode&ids-in-headers", '{"id":1,"item":"tea"}');
  const stored = await read("mixed", "");
  expect(await read("mixed", "decode")).toEqual([
    stored[0],
    expect.objectContaining({ value: unknown, valueError: expect.stringContaining("schema 2313") }),
    expect.objectContaining({ value: cut, valueError: expect.any(String) }),
    stored[3],
    expect.objectContaining({ value: { id: 1, item: "tea" }, headers: [["__value_schema_id", expect.anything()]] }),
  ]);
});

test("a write stops at the first record that does not fit, and a dry run writes nothing", async () => {
  await register("checked-value");
  const body = '{"id":1,"item":"tea"}\n{"id":2,"item":5}\n{"id":3,"item":"jam"}';
  const message = expect.stringMatching(/line 2: the value does not fit schema \d+ \(shop\.Order\).*item/);
  expect(await post("checked", "encode&dry-run", body)).toMatchObject({ status: 400, written: 0, valid: 1, message });
  expect(await post("checked", "encode&dry-run&lines=1,3", body)).toMatchObject({ status: 200, written: 0, valid: 2 });
  expect(await post("checked", "encode", body)).toMatchObject({ status: 400, written: 1, message });
  expect(await read("checked", "decode")).toHaveLength(1);
  expect(await post("other", "encode", body)).toMatchObject({ status: 400, message: expect.stringContaining('no subject "other-value"') });
  expect(await post("other", "value-schema=checked-value@2", body)).toMatchObject({ message: expect.stringContaining("no version 2") });
});

test("many records keep their order, and those before malformed input are written", async () => {
  await register("many-value");
  const lines = Array.from({ length: 1200 }, (_, id) => JSON.stringify({ id, item: "tea" }));
  const message = expect.stringContaining("lines=1201-");
  expect(await post("many", "encode&partition=0", [...lines, "{]"].join("\n"))).toMatchObject({ status: 400, written: 1200, message });
  expect(await read("many", "decode")).toMatchObject(lines.map((_, id) => ({ value: { id } })));
});

test("a line is written, or rejected, while the rest of the body has not arrived", async () => {
  await register("slow-value");
  await using ottla = new Ottla({ bootstrap: shown.node.bootstrap });
  await ottla.admin().createTopic({ name: "slow" });
  const sent = request(`${shown.url}/api/topics/slow/records?encode&format=line`, { method: "POST" });
  sent.write('{"id":1,"item":"tea"}\n');
  expect(await read("slow", "decode&follow&limit=1")).toMatchObject([{ value: { id: 1 } }]);
  sent.write('{"id":2}\n');
  expect(await once(sent, "response")).toMatchObject([{ statusCode: 400 }]);
  sent.destroy();
});

test("a decoded record that is written again keeps the branches of its Avro unions, also if it is edited", async () => {
  const fields = [
    { name: "count", type: ["int", "long", "string"] },
    { name: "parts", type: { type: "array", items: ["string", "bytes"] } },
    { name: "rates", type: { type: "map", values: ["float", "double"] } },
  ];
  await register("unions-value", { type: "record", name: "Unions", fields });
  await register("unions-key", ["int", "long"]);
  const long = { $type: "long", value: 5 };
  const value = {
    count: long,
    parts: ["AQID", { $type: "bytes", value: "BAUG" }],
    rates: { ["__proto__"]: { $type: "float", value: 0.1 } },
  };
  expect(await post("unions", "encode&partition=0", JSON.stringify({ key: long, value }))).toMatchObject({ written: 1 });
  const line = await get("unions", "decode");
  expect(line).toContain('"key":5,"value":{"count":5,"parts":["AQID","BAUG"],"rates":{"__proto__":0.1}}');
  await post("unions", "encode", line);
  await post("unions", "value-schema=unions-value&key-schema=unions-key", line);
  const stored = (await read("unions", "")) as object[];
  expect(stored).toEqual([0, 1, 2].map((offset) => ({ ...stored[0], offset })));

  await post("unions", "encode", line.replace('"count":5', '"count":6').replace("BAUG", "hello").replace(":0.1", ":0.123456789012"));
  const edited = await get("unions", "decode&from=3&partition=0");
  expect(edited).toContain('"branches":{"count":"long"}');
  expect(edited).toContain('{"count":6,"parts":["AQID","hello"],"rates":{"__proto__":0.123456789012}}');
  expect(await post("unions", "encode", line.replace('"count":5', '"count":"many"'))).toMatchObject({ written: 1 });
  await register("no-unions", "int");
  expect(await post("unions", "encode&key-schema=no-unions", line)).toMatchObject({ written: 1 });
});

test("the request after a new version of a schema is encoded by it, and the one after its deletion is rejected", async () => {
  const body = '{"id":1,"item":"tea"}';
  const first = await register("changing-value");
  await post("changing", "encode&partition=0", body);
  const second = await register("changing-value", { ...order, fields: [...order.fields, { name: "cents", type: "int", default: 7 }] });
  await post("changing", "encode&partition=0", body);
  expect(await read("changing", "decode")).toMatchObject([
    { valueSchema: { id: first } },
    { valueSchema: { id: second }, value: { cents: 7 } },
  ]);
  await registry.call("DELETE", "/subjects/changing-value");
  expect(await post("changing", "encode", body)).toMatchObject({ status: 400, written: 0 });
});
