// Reads a topic from its beginning with a handler that sleeps for each record. It prints a line at the first record, and the records a
// second once the time is over or all records are handled.
// handler-load.ts kafkajs|kafkajs-8|kcat ADDRESS TOPIC HANDLER_MS SECONDS RECORDS
import { spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { setTimeout as delay } from "node:timers/promises";
import { Kafka, logLevel } from "kafkajs";

/** kcat prints a value of 1 KiB and a line break. */
const LINE_BYTES = 1_025;

const [client, address = "", topic = "", ...numbers] = process.argv.slice(2);
const [handlerMs = 0, seconds = 0, records = 0] = numbers.map(Number);
let startedMs = Number.NaN;
let begun = 0;
let handled = 0;

// Exit handlers do not run by default when a signal ends the process.
process.once("SIGTERM", () => process.exit(1));
await (client === "kcat" ? readWithKcat() : readWithKafkajs());

async function handle(): Promise<void> {
  if (begun++ === 0) console.log("first record");
  if (handlerMs > 0) await delay(handlerMs);
  const elapsedSeconds = (performance.now() - startedMs) / 1_000;
  if (++handled < records && elapsedSeconds < seconds) return;
  console.log(String(handled / elapsedSeconds));
  process.exit(0);
}

/** The time counts from the end of the group's join. */
async function readWithKafkajs(): Promise<void> {
  const consumer = new Kafka({ brokers: [address], logLevel: logLevel.NOTHING }).consumer({ groupId: randomUUID() });
  consumer.on(consumer.events.GROUP_JOIN, () => {
    if (begun === 0) startedMs = performance.now();
  });
  consumer.on(consumer.events.CRASH, ({ payload }) => console.error(`kafkajs has crashed: ${payload.error.message}`));
  await consumer.subscribe({ topic, fromBeginning: true });
  await consumer.run({ eachMessage: handle, ...(client === "kafkajs-8" ? { partitionsConsumedConcurrently: 8 } : {}) });
}

/** kcat joins no group and starts in a few milliseconds, so the time counts from its start. A full pipe makes it wait for the handler. */
async function readWithKcat(): Promise<void> {
  const kcat = spawn("kcat", ["-C", "-q", "-b", address, "-t", topic, "-o", "0", "-c", String(records)], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  startedMs = performance.now();
  process.once("exit", () => kcat.kill("SIGKILL"));
  let bytes = 0;
  for await (const chunk of kcat.stdout as AsyncIterable<Buffer>)
    for (bytes += chunk.length; bytes >= LINE_BYTES; bytes -= LINE_BYTES) await handle();
}
