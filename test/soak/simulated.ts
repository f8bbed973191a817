// Days of the soak's load on simulated nodes, with the default expiry times: simulated.ts DAYS SAMPLES_FILE
// Idle nodes tick too often to simulate every second, so the wall clock of all machines jumps forward between rounds.
import assert from "node:assert";
import { delay } from "@ottla/host";
import { groupLimits, testConfig } from "@ottla/settings";
import type { Node as DiskEntry } from "../../packages/host/src/memory/disk/disk-content.ts";
import { TestCluster } from "../../packages/simulator/src/cluster/cluster.test.kit.ts";
import { KAFKA_PORT } from "../../packages/simulator/src/cluster/settings.ts";
import { DATA_DIRECTORY } from "../../packages/simulator/src/machine/machine.ts";
import { STORE_URL } from "../../packages/simulator/src/remote/remote-scenario.ts";
import { Churn } from "./churn.ts";
import { heapByOwner } from "./heap-owners.ts";
import { countLiveObjects } from "./live-objects.ts";
import type { Sample } from "./growth.ts";
import { Load } from "./load.ts";
import { appendSample, countFacts, ownedBy } from "./samples.ts";

const DAY_MS = 86_400_000;
/** A run of up to this many days takes a sample each day. */
const MAX_DAILY_SAMPLES = 70;
/** A longer run takes this many samples, and its clocks jump further. Its warm-up is short, because everything expires after few rounds. */
const LONG_RUN_SAMPLES = 28;
const ROUNDS_PER_SAMPLE = 4;
/** The part of each round that is simulated. */
const ROUND_MS = 3_000;
const MEMORY_BYTES = 256 << 20;
/** The heap that the three nodes and the clients may hold together at the end. It is less than the plan leaves to a single node. */
const MAX_HEAP_BYTES = 48e6;
/** How much it may grow in the last quarter of the run. Bounded things are still filling then, such as the cluster's 1,000 events. */
const MAX_HEAP_GROWTH_BYTES = 1.5e6;
/** The classes that hold the simulated disks and stores, and the history for the simulator's checks. */
const SIMULATOR_CLASSES = /^(?:FileNode|DirectoryNode|StoreContent|JournalCopies|ReplicaLogs?|OperationLog)\./;
/** Small enough for the churn to reach them again and again. */
const MAX_SHARE_GROUPS = 12;
const MAX_TRANSACTIONAL_IDS = 40;

/** Timers do not notice the jumps, so periodic work is made more frequent. */
const SETTINGS = {
  "node.memory.bytes": MEMORY_BYTES,
  // Unused groups stay until this limit is near. It has room for the groups of a week, which are never removed.
  "group.max.count": 700,
  "group.share.max.count": MAX_SHARE_GROUPS,
  "transactional.id.max.count": MAX_TRANSACTIONAL_IDS,
  "remote.storage.url": STORE_URL,
  "log.journal.bytes": 1_048_576,
  "remote.storage.cache.bytes": 1_048_576,
  "remote.backup.interval.ms": ROUND_MS,
  "remote.backup.check.interval.ms": ROUNDS_PER_SAMPLE * ROUND_MS,
  "log.retention.check.interval.ms": ROUND_MS,
  "offsets.retention.check.interval.ms": ROUND_MS,
  "group.lag.sample.interval.ms": ROUND_MS / 4,
  // Retention and compaction wait for a segment to be closed. With the default of a week, the warm-up would take most of the month.
  "log.roll.ms": DAY_MS,
};

async function main(): Promise<void> {
  const [days, file = ""] = process.argv.slice(2);
  const samples = Number(days) <= MAX_DAILY_SAMPLES ? Number(days) : LONG_RUN_SAMPLES;
  const daysPerSample = Number(days) / samples;
  // No restore point expires after a pause of more than a quarter of the retention, because the clock may have jumped (B17).
  const retentionDays = Math.max(7, Math.ceil((5 * daysPerSample) / ROUNDS_PER_SAMPLE));
  const simulated = await TestCluster.start(3, { ...SETTINGS, "remote.backup.retention.ms": retentionDays * DAY_MS });
  simulated.tracksDecisions = false;
  const { cluster, client: host } = simulated;
  const { clock } = simulated.driver;
  const kafkaBootstrap = cluster.machines.map(({ hostName }) => `${hostName}:${KAFKA_PORT}`);
  const loads = [
    new Load({ host, logger: false, protocol: "grpc", bootstrap: cluster.grpcAccess.bootstrap }, clock),
    new Load({ host, logger: false, protocol: "kafka", bootstrap: kafkaBootstrap }, clock),
  ];
  await simulated.run(() => Promise.all(loads.map((load, at) => load.start(`/state-${at}`, DAY_MS))));
  const churn = new Churn(simulated.ottla);
  await simulated.run(() => churn.start());
  const startMs = clock.wallMs();
  const heaps: Map<string, number>[] = [];
  for (let sample = 1; sample <= samples; sample += 1) {
    for (let round = 1; round <= ROUNDS_PER_SAMPLE; round += 1) {
      // The churn runs alone, because it takes the cluster to limits at which the other clients would be rejected too.
      const work = (): Promise<void> => Promise.all(loads.map((load) => load.round())).then(() => churn.round());
      await simulated.run(() => Promise.all([work(), delay(clock, ROUND_MS)]));
      const jumpMs = Math.round(startMs + (sample - 1 + round / ROUNDS_PER_SAMPLE) * daysPerSample * DAY_MS - clock.wallMs());
      clock.shiftWall(jumpMs);
      simulated.driver.objectStores.shared.clockErrorMs += jumpMs;
    }
    dropSimulatorHistory(simulated);
    const measures = measure(simulated);
    // Nodes 2 and 3 restart in turn, so each heap is taken at the same point of that cycle.
    if (sample === samples || sample === samples - 2 * Math.ceil(samples / 8)) heaps.push(await heapOfOttla());
    const facts = await simulated.run(() => restartAndCountFacts(simulated, 2 + (sample % 2)));
    appendSample(file, clock.wallMs(), { ...measures, ...facts });
    console.log(`Day ${Math.round(sample * daysPerSample)}: ${[...loads, churn].map(({ summary }) => summary).join("; ")}`);
    assertWithinLimits(facts);
  }
  assertLevelledOff(heaps[0] ?? new Map(), heaps[1] ?? new Map());
}

/** What the three nodes and the clients hold together. */
async function heapOfOttla(): Promise<Map<string, number>> {
  return new Map([...(await heapByOwner())].filter(([owner]) => !SIMULATOR_CLASSES.test(owner)));
}

function assertLevelledOff(before: ReadonlyMap<string, number>, after: ReadonlyMap<string, number>): void {
  const total = (heap: ReadonlyMap<string, number>): number => [...heap.values()].reduce((sum, bytes) => sum + bytes, 0);
  const kB = (bytes: number): string => `${Math.round(bytes / 1000).toLocaleString("en-US")} kB`;
  const growth = [...after]
    .map(([owner, bytes]) => ({ owner, bytes: bytes - (before.get(owner) ?? 0) }))
    .toSorted((one, other) => other.bytes - one.bytes);
  const most = growth.slice(0, 5).map(({ owner, bytes }) => `${owner} by ${kB(bytes)}`);
  const text = `In the last quarter, Ottla's heap went from ${kB(total(before))} to ${kB(total(after))}. These grew most: ${most.join(", ")}`;
  assert(total(after) <= MAX_HEAP_BYTES && total(after) - total(before) <= MAX_HEAP_GROWTH_BYTES, text);
  console.log(text);
}

/** A measure that levels off above its limit would pass as steady. */
function assertWithinLimits(facts: Sample): void {
  const { historyEvents, deletedGroupSettings } = groupLimits(testConfig({ nodeMemoryBytes: MEMORY_BYTES }));
  const count = (kind: string): number => facts[`controllers: ${kind} records`] ?? 0;
  const limits = {
    transaction: MAX_TRANSACTIONAL_IDS,
    "share-subscription": MAX_SHARE_GROUPS,
    // Histories are trimmed a moment after they grow.
    "group-event": historyEvents + count("group") + 100,
    // A worker brings four settings, and the controllers add a note. The rest are the settings of topics.
    config: 5 * (deletedGroupSettings + MAX_SHARE_GROUPS) + 100,
  };
  for (const [kind, limit] of Object.entries(limits))
    assert(count(kind) <= limit, `The controllers hold ${count(kind)} ${kind} records, and the limit is ${limit}`);
}

/** The simulator remembers removed batches and unsynced writes for its faults and checks. In the heap they would look like a leak. */
function dropSimulatorHistory({ cluster, client }: TestCluster): void {
  for (const { logs } of cluster.machines) logs.forgetRemovedBatches();
  for (const { disk } of [client, ...cluster.machines.map(({ host }) => host)]) {
    disk.content.commitAllNames();
    syncStoresIn(disk.content.root);
  }
}

function syncStoresIn(entry: DiskEntry): void {
  if (entry.kind === "file") return;
  entry.store?.finish([], { durably: true });
  for (const child of entry.cached.values()) syncStoresIn(child);
}

function measure({ cluster, driver }: TestCluster): Sample {
  const bucket = driver.objectStores.shared.bucket(STORE_URL);
  const { host, broker } = cluster.machine(1);
  const producers = broker?.inspect().replicas.reduce((sum, replica) => sum + [...replica.producers.entries()].length, 0) ?? 0;
  const { content } = host.disk;
  const sizes = sizesIn(content.directory("list", `${DATA_DIRECTORY}/log`));
  return {
    ...ownedBy("all machines", { signals: countLiveObjects().signals }),
    ...ownedBy("store", { "object files": bucket.keys().length, "object bytes": bucket.sizeBytes }),
    ...ownedBy("node 1", {
      producers,
      "share partitions": [...(broker?.inspect().shareGroups.all() ?? [])].length,
      "open files": content.open.size,
      "log files": sizes.length,
      "log bytes": sizes.reduce((sum, size) => sum + size),
    }),
  };
}

function sizesIn(entry: DiskEntry): number[] {
  return entry.kind === "file" ? [entry.cached.size] : [0, ...[...entry.cached.values()].flatMap(sizesIn)];
}

/** A checkpoint can be read only while its node is stopped. */
async function restartAndCountFacts({ cluster, driver }: TestCluster, nodeId: number): Promise<Sample> {
  const machine = cluster.machine(nodeId);
  await machine.stop();
  const checkpoint = await machine.boot().stores.open(`${DATA_DIRECTORY}/controller/checkpoint-a`, { create: false });
  const keys: string[] = [];
  for await (const [key] of checkpoint.scan()) keys.push(Buffer.from(key).toString());
  await checkpoint.close();
  await cluster.start(nodeId);
  while (!machine.serving) await delay(driver.clock, 100);
  return countFacts(keys);
}

void main();
