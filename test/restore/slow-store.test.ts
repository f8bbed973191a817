import { linkProfiles } from "@ottla/host";
import { expect, test } from "vitest";
import { Machines, SOURCE } from "./machines.test.kit.ts";

const { roundTripMs, bytesPerSecond } = linkProfiles.edge;
const RECORD_BYTES = 100_000;
const RECORDS = 480;
const OBJECT_BYTES = 8 << 20;
const PARTITIONS = 3;
const TOTAL_BYTES = RECORDS * RECORD_BYTES;
/** The time that all records take at 60 % of the link's bandwidth. */
const SLOWEST_MS = (1000 * TOTAL_BYTES) / bytesPerSecond / 0.6;
const TIERED = { "remote.storage.enable": "true", "local.retention.bytes": "0", "retention.ms": "-1" };

/** A node whose store is behind an edge link, once the topic "t" is in a restore point. Its objects have the default size. */
async function backedUp(configs: Record<string, string>): Promise<Machines> {
  const at = new Machines();
  at.stores.fault = () => ({ slowMs: roundTripMs, bytesPerSecond });
  await at.start([1], [1], { "remote.storage.url": SOURCE, "remote.backup.interval.ms": 10_000 });
  const ottla = at.client();
  await at.clock.run(ottla.admin().createTopic({ name: "t", partitions: PARTITIONS, configs }));
  const value = new Uint8Array(RECORD_BYTES);
  const producer = ottla.producer({ compression: "none" });
  for (let count = 0; count < RECORDS; count++) await at.clock.run(producer.send("t", { partition: count % PARTITIONS, value }));
  await at.clock.run(ottla.close());
  await at.clock.advance(SLOWEST_MS);
  expect(at.stores.bytes.put / TOTAL_BYTES).toBeCloseTo(1, 1);
  return at;
}

async function countRecords(at: Machines, bootstrap?: string): Promise<number> {
  const consumer = at.client(bootstrap).consumer({ assign: [{ topic: "t", offset: "beginning" }], until: "end" });
  let count = 0;
  await at.clock.run(consumer.run({ eachRecord: () => void count++ }));
  return count;
}

test.each(["node-1:9093", "node-1:9092"])(
  "a consumer at %s reads tiered records over an edge link, which carries each once",
  async (bootstrap) => {
    await using at = await backedUp(TIERED);
    const startMs = at.clock.monotonicMs();
    expect(await countRecords(at, bootstrap)).toBe(RECORDS);
    expect(at.clock.monotonicMs() - startMs).toBeLessThan(SLOWEST_MS);
    expect(at.stores.bytes.get / TOTAL_BYTES).toBeCloseTo(1, 1);
  },
);

test("a consumer's first tiered records do not wait for the downloads of other partitions", async () => {
  await using at = await backedUp(TIERED);
  const startMs = at.clock.monotonicMs();
  const consumer = at.client().consumer({ assign: [{ topic: "t", offset: "beginning" }] });
  await at.clock.run(consumer[Symbol.asyncIterator]().next());
  expect(at.clock.monotonicMs() - startMs).toBeLessThan((1000 * OBJECT_BYTES) / bytesPerSecond / 0.6);
  await at.clock.run(consumer.close());
});

test("a cluster is backed up and restored over an edge link, which carries each record once in each direction", async () => {
  await using at = await backedUp({});
  at.loseAll();
  const startMs = at.clock.monotonicMs();
  await at.restore();
  expect(at.clock.monotonicMs() - startMs).toBeLessThan(SLOWEST_MS);
  expect(at.stores.bytes.get / TOTAL_BYTES).toBeCloseTo(1, 1);
  await at.start([1]);
  expect(await countRecords(at)).toBe(RECORDS);
});
