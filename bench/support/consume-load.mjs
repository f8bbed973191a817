// Reads a topic from its beginning as the only member of a new group, one record at a time, and prints a `LoadReport` as JSON. The first
// tenth of the records warms up. It is JavaScript because the peers' types are not installed in the repository.
// consume-load.mjs CLIENT PACKAGES_DIR ADDRESS TOPIC SECONDS RECORDS [async]
// With "async", each record gets a call of an async function. With 0 records it measures the CPU time of an idle second.
import { randomUUID } from "node:crypto";
import { createRequire } from "node:module";
import { join } from "node:path";

const [client, packages, address, topic, seconds, records, style] = process.argv.slice(2);
const require = createRequire(join(packages, "package.json"));
const group = randomUUID();
const total = Number(records);
/** Covers the join, and the collections with which V8 shrinks the heap of an idle process. */
const IDLE_WARM_UP_MS = 15_000;
const warmUp = total / 10;

/** Each client keeps its defaults, and uses its fastest way to get single records. */
const clients = {
  async ottla() {
    const ottla = new (require("@ottla/client").Ottla)({ bootstrap: address });
    const eachRecord = style === "async" ? async ({ value }) => count(value) : ({ value }) => count(value);
    await ottla.consumer({ group, topics: [topic] }).run({ eachRecord });
  },
  async platformatic() {
    const consumer = new (require("@platformatic/kafka").Consumer)({ clientId: "bench", groupId: group, bootstrapBrokers: [address] });
    // By default it commits after every fetch, and fetches 50 MiB of a partition at a time, which is much slower.
    const stream = await consumer.consume({
      topics: [topic],
      mode: "earliest",
      autocommit: 5_000,
      maxBytes: 4 << 20,
      maxBytesPerPartition: 1 << 20,
    });
    stream.on("data", ({ value }) => count(value));
  },
  async kafkajs(name = "kafkajs") {
    const { Kafka, logLevel } = require(name);
    const consumer = new Kafka({ brokers: [address], logLevel: logLevel.NOTHING }).consumer({ groupId: group });
    await consumer.subscribe({ topic, fromBeginning: true });
    if (style === "async") await consumer.run({ eachMessage: async ({ message }) => count(message.value) });
    else await consumer.run({ eachBatch: async ({ batch }) => batch.messages.forEach(({ value }) => count(value)) });
  },
  "drop-in": () => clients.kafkajs("@ottla/kafkajs"),
};

let seen = 0;
let startedMs = Infinity;
let cpuBefore;

function count(value) {
  if (value.length !== 100) throw new Error(`Record ${seen} has ${value.length} bytes`);
  if (++seen === warmUp) [startedMs, cpuBefore] = [performance.now(), process.cpuUsage()];
  if (seen % 1_000 !== 0 || (seen < total && performance.now() - startedMs < 1_000 * seconds)) return;
  report(seen - warmUp);
}

function report(units) {
  const { user, system } = process.cpuUsage(cpuBefore);
  const load = { rate: (1_000 * units) / (performance.now() - startedMs), cpuMicros: (user + system) / units };
  console.log(JSON.stringify({ loads: [load], peakBytes: 1024 * process.resourceUsage().maxRSS }));
  process.exit(0);
}

if (total === 0)
  setTimeout(() => {
    [startedMs, cpuBefore] = [performance.now(), process.cpuUsage()];
    setTimeout(() => report(seconds), 1_000 * seconds);
  }, IDLE_WARM_UP_MS);
await clients[client]();
