// Sends records of 100 bytes without keys through one client, and prints a `LoadReport` as JSON. It is JavaScript because the peers' types
// are not installed in the repository.
// send-load.mjs CLIENT PACKAGES_DIR ADDRESS TOPIC SECONDS CALLERSxRECORDS[xTOTAL]...
// A load with a total ends after so many records, whatever the time.
import { createRequire } from "node:module";
import { join } from "node:path";

const [client, packages, address, topic, seconds, ...loads] = process.argv.slice(2);
const require = createRequire(join(packages, "package.json"));
const value = Buffer.alloc(100, "x");

/** `Array.from` is slow enough to show in the figures. */
function many(count, make) {
  const made = [];
  while (made.length < count) made.push(make());
  return made;
}

/** Each client keeps its defaults, and waits for all replicas. `send` resolves when `count` records are acknowledged. */
const clients = {
  async ottla() {
    const ottla = new (require("@ottla/client").Ottla)({ bootstrap: address });
    const producer = ottla.producer();
    const record = () => ({ value });
    return {
      send: (count) => (count === 1 ? producer.send(topic, record()) : producer.sendAll(topic, many(count, record))),
      close: () => ottla.close(),
    };
  },
  async platformatic() {
    const producer = new (require("@platformatic/kafka").Producer)({ clientId: "bench", bootstrapBrokers: [address], acks: -1 });
    return { send: (count) => producer.send({ messages: many(count, () => ({ topic, value })) }), close: () => producer.close() };
  },
  "drop-in": () => clients.kafkajs("@ottla/kafkajs"),
  async kafkajs(name = "kafkajs") {
    const { Kafka, logLevel, Partitioners } = require(name);
    const kafka = new Kafka({ brokers: [address], logLevel: logLevel.NOTHING });
    const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
    await producer.connect();
    return { send: (count) => producer.send({ topic, messages: many(count, () => ({ value })) }), close: () => producer.disconnect() };
  },
  async nats() {
    const { jetstream, jetstreamManager } = require("@nats-io/jetstream");
    const connection = await require("@nats-io/transport-node").connect({ servers: address });
    await (await jetstreamManager(connection)).streams.add({ name: topic, subjects: [topic], storage: "file" });
    // With a sync per message, the last of a thousand may wait longer than the default of 5 s.
    const stream = jetstream(connection, { timeout: 60_000 });
    const publish = () => stream.publish(topic, value);
    return { send: (count) => (count === 1 ? publish() : Promise.all(many(count, publish))), close: () => connection.close() };
  },
};

const { send, close } = await clients[client]();

async function measure(callers, count, durationMs, total = Infinity) {
  const cpuBefore = process.cpuUsage();
  const startedMs = performance.now();
  let records = 0;
  await Promise.all(
    many(callers, async () => {
      while (performance.now() - startedMs < durationMs && records < total) {
        await send(count);
        records += count;
      }
    }),
  );
  const { user, system } = process.cpuUsage(cpuBefore);
  return { rate: (1_000 * records) / (performance.now() - startedMs), cpuMicros: (user + system) / records };
}

await send(1);
const results = [];
for (const load of loads) {
  const [callers, count, total] = load.split("x").map(Number);
  // The first run warms up both sides.
  if (total === undefined) await measure(callers, count, 500 * seconds);
  results.push(await measure(callers, count, total === undefined ? 1_000 * seconds : Infinity, total));
}
await close();
console.log(JSON.stringify({ loads: results, peakBytes: 1024 * process.resourceUsage().maxRSS }));
