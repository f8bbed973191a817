// The requests that a backup sends to its object store in a simulated hour: three nodes with default settings, and 1 000 partitions that
// each get a record a minute, and then none.
import { delay } from "@ottla/host";
import { SimulatedNodes } from "../test/rigs/simulated-nodes.ts";

const PARTITIONS = 1_000;
const SETTLING_MINUTES = 3;

await using nodes = new SimulatedNodes();
const { clock, stores } = nodes;
await nodes.start([1, 2, 3], [1, 2, 3], { "remote.storage.url": "memory://backup" });
const ottla = nodes.client();
await clock.run(ottla.admin().createTopic({ name: "events", partitions: PARTITIONS, replicationFactor: 3 }));
const producer = ottla.producer();
const records = Array.from({ length: PARTITIONS }, (_, partition) => ({ partition, value: "x".repeat(100) }));
await countHour("With records", () => producer.sendAll("events", records));
await countHour("Idle", async () => {});

async function countHour(label: string, eachMinute: () => Promise<unknown>): Promise<void> {
  const run = async (minutes: number): Promise<void> => {
    for (let minute = 0; minute < minutes; minute += 1) await clock.run(Promise.all([eachMinute(), delay(clock, 60_000)]));
  };
  await run(SETTLING_MINUTES);
  Object.assign(stores.requests, { put: 0, get: 0, list: 0, remove: 0 });
  await run(60);
  const counts = Object.entries(stores.requests).map(([kind, count]) => `${count} ${kind.toUpperCase()}`);
  console.log(`${label}: ${counts.join(", ")}`);
}
