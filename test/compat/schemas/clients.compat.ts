import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Codec, Ottla, topic } from "@ottla/client";
import { avro, jsonSchema, protobuf } from "@ottla/schemas";
import { afterAll, beforeAll, expect, test } from "vitest";
import { parseSchema } from "@ottla/schemas/internal";
import { ClusterProcesses } from "../../rigs/cluster-processes.ts";
import { runTool } from "../rig/run-tool.ts";
import { goRegistryClient, npmRegistryClients, pythonSerializers, whyNot } from "../rig/tools.ts";

const avroFields = [
  { name: "id", type: "long" },
  { name: "item", type: "string" },
  { name: "tags", type: { type: "array", items: "string" } },
];
const avroWith = (fields: object[]): string => JSON.stringify({ type: "record", name: "Order", namespace: "shop", fields });
const orderMessage = "message Order { int64 id = 1; string item = 2; repeated string tags = 3; }";
const oneMessage = `syntax = "proto3"; package shop; ${orderMessage}`;
const secondMessage = `syntax = "proto3"; package shop; message Stock { map<string, int32> counts = 1; optional string note = 2; } ${orderMessage}`;
const jsonText = JSON.stringify({
  title: "Order",
  type: "object",
  properties: { id: { type: "string" }, item: { type: "string" }, tags: { type: "array", items: { type: "string" } } },
  required: ["id", "item", "tags"],
});
const kinds = ["avro", "protobuf", "json"] as const;
type Kind = (typeof kinds)[number];
const BEYOND_DOUBLES = "9007199254740993";

let directory: string;
let cluster: ClusterProcesses;
let ottla: Ottla;
/** Foreign clients use another node than ours does. */
let registry: string;

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), "ottla-schemas-"));
  cluster = await ClusterProcesses.start({ directory, nodes: 3, settings: { "http.api.enable": "local" } });
  const [ours = "", theirs = ""] = cluster.running.map(({ http }) => `http://${http}/registry`);
  registry = theirs;
  ottla = new Ottla({ bootstrap: cluster.bootstrap, schemaRegistry: ours });
});

afterAll(async () => {
  await ottla.close();
  await cluster[Symbol.asyncDispose]();
  await rm(directory, { recursive: true, force: true });
});

function codecOf(kind: Kind, proto: string, idInHeader = false): Codec<unknown> {
  const idLocation = idInHeader ? "header" : "prefix";
  if (kind === "avro") return avro(avroWith(avroFields), { idLocation, longs: "bigint" });
  return kind === "json" ? jsonSchema(jsonText, { idLocation }) : protobuf(proto, { message: "Order", idLocation });
}

async function run(command: string[], request: object): Promise<unknown> {
  return JSON.parse(await runTool(command, { lines: [JSON.stringify(request)] }));
}

/** Creates a topic that takes only records with an id of its subject. */
async function createTopic(name: string): Promise<void> {
  await ottla.admin().createTopic({ name, partitions: 1, configs: { "confluent.value.schema.validation": "true" } });
}

async function recordAt<R extends { offset: number }>(offset: number, consumer: AsyncIterable<R>): Promise<R> {
  for await (const record of consumer) if (record.offset === offset) return record;
  throw new Error(`There is no record at offset ${offset}`);
}

const fromBase64 = (text: string): Buffer => Buffer.from(text, "base64");
const toBase64 = (bytes: Uint8Array | null): string => Buffer.from(bytes ?? []).toString("base64");
const npm = (name: string): string[] => [process.execPath, join(import.meta.dirname, "npm-driver.mjs"), name, npmRegistryClients.directory];
const python = [pythonSerializers.program, join(import.meta.dirname, "serializers.py")];

test.for([
  { name: "confluent-kafka", command: python, why: whyNot.pythonSerializers, id: BEYOND_DOUBLES, proto: secondMessage },
  { name: "confluent-kafka, ids in headers", command: python, why: whyNot.pythonSerializers, proto: secondMessage, idInHeader: true },
  { name: "@kafkajs/confluent-schema-registry", command: npm("kafkajs"), why: whyNot.npmRegistryClients, proto: oneMessage },
  { name: "@confluentinc/schemaregistry", command: npm("confluent"), why: whyNot.npmRegistryClients, proto: secondMessage },
  {
    name: "@confluentinc/schemaregistry, ids in headers",
    command: npm("confluent"),
    why: whyNot.npmRegistryClients,
    proto: oneMessage,
    idInHeader: true,
  },
])(
  "records of all formats cross in both directions: $name",
  async ({ name, command, why, proto, id = "7", idInHeader = false }, { skip }) => {
    skip(why() !== null, why() ?? "");
    const prefix = name.replaceAll(/\W+/g, "-").replace(/^-/, "");
    const order = { id, item: "crème brûlée", tags: ["sweet", ""] };
    const request = {
      registry,
      topic: prefix,
      order,
      idInHeader,
      schemas: { avro: avroWith(avroFields), protobuf: proto, json: jsonText },
      descriptor: parseSchema({ type: "PROTOBUF", text: proto, references: [] }).serialized?.(),
    };
    const written = (await run([...command, "write"], request)) as Record<Kind, { value: string; headers: Record<string, string> }>;

    await using producer = ottla.producer();
    const records: Record<string, object> = {};
    for (const kind of kinds) {
      const orders = topic(`${prefix}-${kind}`, codecOf(kind, proto, idInHeader));
      const typedOrder = { ...order, id: kind === "json" ? id : BigInt(id) };
      await createTopic(orders.name);
      const headers = Object.entries(written[kind].headers).map(([key, value]) => [key, fromBase64(value)] as const);
      expect(headers).toHaveLength(idInHeader ? 1 : 0);
      await producer.send(orders.name, { value: fromBase64(written[kind].value), headers });
      await using typed = ottla.consumer({ assign: [orders], offsetReset: "earliest" });
      expect((await recordAt(0, typed)).value, kind).toEqual(typedOrder);

      await producer.send(orders, { value: typedOrder });
      await using raw = ottla.consumer({ assign: [orders.name], offsetReset: "earliest" });
      const ours = await recordAt(1, raw);
      records[kind] = {
        value: toBase64(ours.value),
        headers: Object.fromEntries(ours.headers.map(({ key, value }) => [key, toBase64(value)])),
      };
    }
    expect(await run([...command, "read"], { ...request, records })).toEqual({ avro: order, protobuf: order, json: order });
  },
);

// franz-go leaves the payload to other libraries.
test.for([
  { kind: "avro", type: "AVRO", schema: avroWith(avroFields), indexes: null, payload: [14, 2, 97, 0] },
  { kind: "protobuf", type: "PROTOBUF", schema: secondMessage, indexes: [1], payload: [8, 7, 18, 1, 97] },
  { kind: "json", type: "JSON", schema: jsonText, indexes: null, payload: [...Buffer.from('{"id":"7","item":"a","tags":[]}')] },
] as const)("$type records cross in both directions: franz-go", async ({ kind, type, schema, indexes, payload }, { skip }) => {
  skip(whyNot.goRegistryClient() !== null, whyNot.goRegistryClient() ?? "");
  const orders = topic(`franz-go-${kind}`, codecOf(kind, secondMessage));
  const order = { id: kind === "json" ? "7" : 7n, item: "a", tags: [] };
  const bytes = toBase64(Uint8Array.from(payload));
  const request = { registry, subject: `${orders.name}-value`, schema: { schema, schemaType: type }, indexes, bytes };
  await createTopic(orders.name);
  await using producer = ottla.producer();
  await producer.send(orders.name, { value: fromBase64((await run([goRegistryClient.program, "write"], request)) as string) });
  await using typed = ottla.consumer({ assign: [orders], offsetReset: "earliest" });
  expect((await recordAt(0, typed)).value).toEqual(order);

  await producer.send(orders, { value: order });
  await using raw = ottla.consumer({ assign: [orders.name], offsetReset: "earliest" });
  const ours = toBase64((await recordAt(1, raw)).value);
  expect(await run([goRegistryClient.program, "read"], { ...request, bytes: ours })).toEqual({ type, indexes, payload: bytes });
});

test("franz-go checks, configures and deletes a subject", async ({ skip }) => {
  skip(whyNot.goRegistryClient() !== null, whyNot.goRegistryClient() ?? "");
  const breaking = { schema: avroWith([...avroFields, { name: "price", type: "int" }]) };
  const request = { registry, subject: "a/subject with spaces", schema: { schema: avroWith(avroFields) }, breaking };
  expect(await run([goRegistryClient.program, "administer"], request)).toEqual({
    types: expect.arrayContaining(["AVRO", "PROTOBUF", "JSON"]),
    foundAgain: true,
    isCompatible: false,
    rejectedWith: 409,
    level: "NONE",
    secondVersion: 2,
    schemas: 2,
    mode: "READONLY",
    hardDeleteFirst: 40405,
    softDeleted: [1, 2],
    stillById: true,
    hardDeleted: [1, 2],
    afterwards: 40401,
  });
});
