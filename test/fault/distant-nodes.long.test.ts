import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { check } from "@ottla/simulator";
import { expect, onTestFinished, test } from "vitest";
import { DistantCluster } from "../rigs/faulty/distant-cluster.ts";
import { allInSync } from "../rigs/faulty/in-sync.ts";
import { Load } from "./load.ts";

const PARTITIONS = 6;
/** With two followers for each of three leaders, these take 30 s. */
const BULK_RECORDS = 450;
const BULK_RECORD_BYTES = 100_000;

test("three nodes on VPN links fence nobody, keep their ISRs and lose nothing while producers offer more than the links carry", async () => {
  const directory = await mkdtemp(join(tmpdir(), "ottla-distant-nodes-"));
  onTestFinished(() => rm(directory, { recursive: true, force: true }));
  await using rig = await DistantCluster.start("vpn", { directory });
  await using load = new Load(rig.cluster.bootstrap, "orders", PARTITIONS);
  const { ottla } = load;
  const admin = ottla.admin();
  await allInSync(ottla, 3, 60_000);
  for (const name of ["orders", "bulk"]) await admin.createTopic({ name, partitions: PARTITIONS, replicationFactor: 3 });
  const [lastEvent] = await admin.describeEvents({ limit: 1 });

  load.start(2, 50);
  await using producer = ottla.producer();
  const value = new Uint8Array(BULK_RECORD_BYTES);
  await Promise.all(Array.from({ length: BULK_RECORDS }, (_, at) => producer.send("bulk", { value, partition: at % PARTITIONS })));
  await load.progress(100);
  await load.stop();

  expect((await admin.describeEvents({ after: lastEvent?.number ?? 0 })).map(({ text }) => text)).toEqual([]);
  expect(load.failed).toBe(0);
  expect(check(load.events, await load.drain())).toEqual([]);
  const ends = await admin.listOffsets(Array.from({ length: PARTITIONS }, (_, partition) => ({ topic: "bulk", partition, at: "latest" })));
  expect(ends.reduce((sum, { offset }) => sum + offset, 0)).toBe(BULK_RECORDS);
  // Each record goes to two followers, and to each of them once.
  const carriedBytes = [...rig.links.values()].reduce((sum, link) => sum + link.upBytes + link.downBytes, 0);
  expect(carriedBytes).toBeLessThan(1.2 * 2 * BULK_RECORDS * BULK_RECORD_BYTES);
});
