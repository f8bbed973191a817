// Days of the soak's load on simulated nodes, with the default expiry times: simulated.ts DAYS SAMPLES_FILE
// Idle nodes tick too often to simulate every second, so the wall clock of all machines jumps forward between rounds.
import { delay } from "@ottla/host";
import type { Node as DiskEntry } from "../../packages/host/src/memory/disk/disk-content.ts";
import { TestCluster } from "../../packages/simulator/src/cluster/cluster.test.kit.ts";
import { KAFKA_PORT } from "../../packages/simulator/src/cluster/settings.ts";
import { DATA_DIRECTORY } from "../../packages/simulator/src/machine/machine.ts";
import { STORE_URL } from "../../packages/simulator/src/remote/remote-scenario.ts";
import { countLiveObjects } from "./live-objects.ts";
import type { Sample } from "./growth.ts";
import { Load } from "./load.ts";
import { appendSample, countFacts, ownedBy } from "./samples.ts";

const DAY_MS = 86_400_000;
const ROUNDS_PER_DAY = 4;
/** The part of each round's six hours that is simulated. */
const ROUND_MS = 3_000;

/** Timers do not notice the jumps, so periodic work is made more frequent. */
const SETTINGS = {
  "remote.storage.url": STORE_URL,
  "log.journal.bytes": 1_048_576,
  "remote.storage.cache.bytes": 1_048_576,
  "remote.backup.interval.ms": ROUND_MS,
  "remote.backup.check.interval.ms": ROUNDS_PER_DAY * ROUND_MS,
  "log.retention.check.interval.ms": ROUND_MS,
  "offsets.retention.check.interval.ms": ROUND_MS,
  "group.lag.sample.interval.ms": ROUND_MS / 4,
  // Retention and compaction wait for a segment to be closed. With the default of a week, the warm-up would take most of the month.
  "log.roll.ms": DAY_MS,
};

async function main(): Promise<void> {
  const [days, file = ""] = process.argv.slice(2);
  const simulated = await TestCluster.start(3, SETTINGS);
  const { cluster, client: host } = simulated;
  const { clock } = simulated.driver;
  const kafkaBootstrap = cluster.machines.map(({ hostName }) => `${hostName}:${KAFKA_PORT}`);
  const loads = [
    new Load({ host, logger: false, protocol: "grpc", bootstrap: cluster.grpcAccess.bootstrap }, clock),
    new Load({ host, logger: false, protocol: "kafka", bootstrap: kafkaBootstrap }, clock),
  ];
  await simulated.run(() => Promise.all(loads.map((load, at) => load.start(`/state-${at}`, DAY_MS))));
  const startMs = clock.wallMs();
  for (let day = 1; day <= Number(days); day += 1) {
    for (let round = 1; round <= ROUNDS_PER_DAY; round += 1) {
      await simulated.run(() => Promise.all([...loads.map((load) => load.round()), delay(clock, ROUND_MS)]));
      const jumpMs = startMs + (day - 1 + round / ROUNDS_PER_DAY) * DAY_MS - clock.wallMs();
      clock.shiftWall(jumpMs);
      simulated.driver.objectStores.shared.clockErrorMs += jumpMs;
    }
    const measures = measure(simulated);
    const facts = await simulated.run(() => restartAndCountFacts(simulated, 2 + (day % 2)));
    appendSample(file, clock.wallMs(), { ...measures, ...facts });
    console.log(`Day ${day}: ${loads.map(({ summary }) => summary).join("; ")}`);
  }
}

function measure({ cluster, driver }: TestCluster): Sample {
  const bucket = driver.objectStores.shared.bucket(STORE_URL);
  const { host, broker } = cluster.machine(1);
  const producers = broker?.inspect().replicas.reduce((sum, replica) => sum + [...replica.producers.entries()].length, 0) ?? 0;
  const { content } = host.disk;
  const sizes = sizesIn(content.directory("list", `${DATA_DIRECTORY}/log`));
  return {
    // The size of the heap says little here: it includes the simulated disks and the history that the simulator keeps.
    ...ownedBy("all machines", { signals: countLiveObjects().signals }),
    ...ownedBy("store", { "object files": bucket.keys().length, "object bytes": bucket.sizeBytes }),
    ...ownedBy("node 1", {
      producers,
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
