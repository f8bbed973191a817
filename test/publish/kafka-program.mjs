// Produces, and consumes in a group and in transactions. Its argument is the client's options in JSON.
import { createRequire } from "node:module";
import { Ottla } from "@ottla/client";

const { name, ...options } = JSON.parse(process.argv[2]);
const [orders, invoices] = [`${name}-orders`, `${name}-invoices`];
const ottla = new Ottla(options);
await ottla.admin().createTopics([orders, invoices].map((topic) => ({ name: topic, partitions: 2 })));

// Large enough for requests and responses that take many reads.
const records = Array.from({ length: 300 }, (_, at) => ({ key: String(at), value: String(at).padEnd(10_000, ".") }));
await ottla.producer().sendAll(orders, records);

const billing = ottla.consumer({ group: `${name}-billing`, topics: [orders], until: "end" });
await billing.runExactlyOnce({ eachRecord: ({ key, value }, tx) => tx.send(invoices, { key, value: String(value.length) }) });

const sizes = [];
for await (const { value } of ottla.consumer({ group: `${name}-audit`, topics: [invoices], count: records.length }))
  sizes.push(Number(value));
await ottla.close();

const loadedGrpc = Object.keys(createRequire(import.meta.url).cache).some((path) => path.includes("grpc-js"));
console.log(JSON.stringify({ invoices: sizes.length, bytes: sizes.reduce((sum, size) => sum + size), loadedGrpc }));
