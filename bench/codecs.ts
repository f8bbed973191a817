// Registry codecs: ours, @kafkajs/confluent-schema-registry and @confluentinc/schemaregistry encode and decode one order of about 150
// bytes, in each format. Schemas are cached, so no request is timed. All three validate JSON. Each figure gets a process of its own.
// --rounds N  --seconds S: for each figure (0.5)
import { join } from "node:path";
import { parseSchema } from "@ottla/schemas/internal";
import { ClusterProcesses } from "../test/rigs/cluster-processes.ts";
import { installNpmRegistryClients } from "../test/compat/rig/install.ts";
import { runTool } from "../test/compat/rig/run-tool.ts";
import { npmRegistryClients } from "../test/compat/rig/tools.ts";
import { benchOptions } from "./support/options.ts";
import { line, machine } from "./support/report.ts";
import { fetchClients } from "./support/send-peers.ts";

const value = {
  id: 123_456,
  customer: "customer-4711",
  total: 84.5,
  paid: true,
  items: ["espresso beans, 1 kg", "paper filters", "hand grinder"].map((name, at) => ({ name, count: at + 1, price: 9.5 * (at + 1) })),
};
const avroRecord = (name: string, types: object): object => ({
  type: "record",
  name,
  fields: Object.entries(types).map(([field, type]) => ({ name: field, type })),
});
const jsonObject = (properties: object): object => ({ type: "object", properties, required: Object.keys(properties) });
const schemas = {
  avro: JSON.stringify(
    avroRecord("shop.Order", {
      id: "int",
      customer: "string",
      total: "double",
      paid: "boolean",
      items: { type: "array", items: avroRecord("shop.Item", { name: "string", count: "int", price: "double" }) },
    }),
  ),
  protobuf: `syntax = "proto3"; package shop;
    message Order {
      int32 id = 1; string customer = 2; double total = 3; bool paid = 4; repeated Item items = 5;
      message Item { string name = 1; int32 count = 2; double price = 3; }
    }`,
  json: JSON.stringify(
    jsonObject({
      id: { type: "integer" },
      customer: { type: "string" },
      total: { type: "number" },
      paid: { type: "boolean" },
      items: { type: "array", items: jsonObject({ name: { type: "string" }, count: { type: "integer" }, price: { type: "number" } }) },
    }),
  ),
};

const { rounds, directory, own } = await benchOptions({ seconds: "0.5" });
installNpmRegistryClients(console.error);
fetchClients();
console.log(machine());
await using cluster = await ClusterProcesses.start({ directory, nodes: 1, settings: { "http.api.enable": "local" } });
const shared = {
  registry: `http://${cluster.running[0]?.http}/registry`,
  packages: npmRegistryClients.directory,
  descriptor: parseSchema({ type: "PROTOBUF", text: schemas.protobuf, references: [] }).serialized?.(),
  seconds: Number(own.seconds),
  value,
};
for (const [kind, schema] of Object.entries(schemas)) {
  const runs = new Map<string, Record<"encode" | "decode", number>[]>(["ottla", "kafkajs", "confluent"].map((client) => [client, []]));
  for (let round = 0; round < rounds; round++)
    for (const [client, results] of runs) {
      const request = JSON.stringify({ ...shared, client, kind, schema, topic: `${client}-${kind}` });
      results.push(
        JSON.parse(await runTool([process.execPath, join(import.meta.dirname, "support/codec-load.mjs")], { lines: [request] })),
      );
    }
  for (const what of ["encode", "decode"] as const)
    for (const [client, results] of runs) {
      const rates = results.map((result) => result[what]);
      console.log(line(`${kind}, ${what}, ${client}`, rates, "values/s"));
    }
}
