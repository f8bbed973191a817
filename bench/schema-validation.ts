// What confluent.value.schema.validation costs a broker: throughput and processor time of a topic with it, against one without. Both get the
// same ready-made batches of 150 records of 100 bytes over Kafka's protocol, so that the broker is the limit, and they take short turns.
// --rounds N  --seconds S: for each topic in a round (2)
import { join } from "node:path";
import { Ottla } from "@ottla/client";
import { nodeHost } from "@ottla/host";
import { compressBatch, encodeBatchSync, errorName, kafka } from "@ottla/protocol";
import { NodeProcess } from "../test/rigs/node-process.ts";
import { seeded } from "../test/support/seeded.ts";
import { KafkaWire } from "../test/compat/rig/wire.ts";
import { askRegistry } from "../test/formats/registry.ts";
import { benchOptions } from "./support/options.ts";
import { usage } from "./support/process-usage.ts";
import { line, machine, ratio } from "./support/report.ts";

const RECORDS = 150;
const PARTITIONS = 6;
const CONNECTIONS = 8;
const TURN_MS = 250;

interface Total {
  records: number;
  seconds: number;
  cpuSeconds: number;
}

const { rounds, directory, own } = await benchOptions({ seconds: "2" });
const below = seeded(1);

console.log(machine());
await using node = await NodeProcess.start({
  dataDir: join(directory, "ottla"),
  settings: {
    "grpc.listeners": "127.0.0.1:0",
    listeners: "127.0.0.1:0",
    "http.api.enable": "local",
    "log.retention.check.interval.ms": "1000",
  },
});
await using ottla = new Ottla({ bootstrap: node.bootstrap });
const small = { "retention.bytes": String(32 << 20), "segment.bytes": String(32 << 20) };
await ottla.admin().createTopics([
  { name: "plain", partitions: PARTITIONS, configs: small },
  { name: "validated", partitions: PARTITIONS, configs: { ...small, "confluent.value.schema.validation": "true" } },
]);
const { id } = await askRegistry<{ id: number }>(node.http, "POST", "/subjects/validated-value/versions", { schema: '"string"' });
const { guid } = await askRegistry<{ guid: string }>(node.http, "GET", "/subjects/validated-value/versions/1");
const wires = await Promise.all(Array.from({ length: CONNECTIONS }, () => KafkaWire.connect(node.kafkaBootstrap[0] ?? "")));

function batchOf(label: "id" | "header"): Uint8Array {
  const headers = label === "id" ? [] : [{ key: "__value_schema_id", value: Buffer.from(`01${guid.replaceAll("-", "")}`, "hex") }];
  const value = (): Buffer => Buffer.from([0, 0, 0, 0, id, ...Array.from({ length: 95 }, () => 97 + below(8))]);
  return encodeBatchSync(Array.from({ length: RECORDS }, () => ({ key: null, value: value(), headers, timestamp: Date.now() })));
}

async function takeTurn(name: string, records: Uint8Array, total: Total): Promise<void> {
  const topicData = [{ name, partitionData: Array.from({ length: PARTITIONS }, (_, index) => ({ index, records })) }];
  const { cpuSeconds } = await usage(node.pid);
  const startedMs = performance.now();
  const sendAll = async (wire: KafkaWire): Promise<void> => {
    while (performance.now() - startedMs < TURN_MS) {
      const { responses } = await wire.ask(kafka.apis.produce, 9, { transactionalId: null, acks: -1, timeoutMs: 30_000, topicData });
      const failed = responses[0]?.partitionResponses.find(({ errorCode }) => errorCode !== 0);
      if (failed) throw new Error(`${errorName(failed.errorCode)}: ${failed.errorMessage}`);
      total.records += RECORDS * PARTITIONS;
    }
  };
  await Promise.all(wires.map(sendAll));
  total.seconds += (performance.now() - startedMs) / 1000;
  total.cpuSeconds += (await usage(node.pid)).cpuSeconds - cpuSeconds;
}

async function measure(batch: Uint8Array, seconds: number): Promise<Record<"plain" | "validated", Total>> {
  const totals = { plain: { records: 0, seconds: 0, cpuSeconds: 0 }, validated: { records: 0, seconds: 0, cpuSeconds: 0 } };
  while (totals.plain.seconds < seconds) for (const [name, total] of Object.entries(totals)) await takeTurn(name, batch, total);
  return totals;
}

for (const [what, batch] of [
  ["id in the value", batchOf("id")],
  ["guid in a header", batchOf("header")],
  ["id in the value, lz4", await compressBatch(batchOf("id"), "lz4", nodeHost().codecs)],
] as const) {
  await measure(batch, 1);
  const results = [];
  for (let round = 0; round < rounds; round++) results.push(await measure(batch, Number(own.seconds)));
  const [plain, validated] = [results.map((each) => each.plain), results.map((each) => each.validated)];
  const rate = ({ records, seconds }: Total): number => records / seconds;
  const cost = ({ records, cpuSeconds }: Total): number => cpuSeconds / records;
  console.log(line(`${what}, without validation`, plain.map(rate), "records/s"));
  console.log(ratio(`${what}, throughput with over without`, validated.map(rate), plain.map(rate)));
  console.log(ratio(`${what}, processor time with over without`, validated.map(cost), plain.map(cost)));
}
for (const wire of wires) await wire[Symbol.asyncDispose]();
