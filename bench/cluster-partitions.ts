// Failover of 6 000 partitions (`--partitions N`) with three replicas: how long after one node is killed until a record is acknowledged in
// each partition that it led, and how long it then needs to catch up. Also what the partitions cost an idle node.
import { setTimeout as sleep } from "node:timers/promises";
import { Ottla } from "@ottla/client";
import { ClusterProcesses } from "../test/rigs/cluster-processes.ts";
import { createPartitions, idleUsage, timed, writeToEach } from "./support/many-partitions.ts";
import { benchOptions } from "./support/options.ts";
import { line, machine } from "./support/report.ts";
import { untilTrue } from "../test/support/wait.ts";

const { rounds, directory, own } = await benchOptions({ partitions: "6000" });
const partitions = Number(own.partitions);
console.log(machine());
await using cluster = await ClusterProcesses.start({ directory });
await using ottla = new Ottla({ bootstrap: cluster.bootstrap });
const admin = ottla.admin();
const createdMs = performance.now();
const all = await createPartitions(ottla, partitions, 3);
await using producer = ottla.producer({ lingerMs: 0 });
// The metadata says at once that all replicas are in sync, while followers still open their logs. An acknowledged record in each partition
// shows that they have.
await writeToEach(producer, all);
console.log(`${partitions} partitions created and written once in ${Math.round(performance.now() - createdMs)} ms`);
await untilInSync();
const idle = await idleUsage(cluster.running.map(({ pid }) => pid));
console.log(`an idle node uses ${idle.cpuPercent.toFixed(1)}% of a core and ${idle.megabytes.toFixed(0)} MB`);
const failoverMs: number[] = [];
const rejoinMs: number[] = [];
for (let round = 0; round < rounds; round += 1) {
  if (round > 0) await admin.electLeaders();
  const { controllerId } = await admin.describeCluster();
  const victim = cluster.nodeIds.find((nodeId) => nodeId !== controllerId);
  if (victim === undefined) throw new Error("Every node leads the controllers");
  const led = (await describe()).filter(({ leader }) => leader === victim);
  failoverMs.push(await timed(() => cluster.killNode(victim).then(() => writeToEach(producer, led))));
  rejoinMs.push(await timed(() => cluster.startNode(victim).then(untilInSync)));
}
console.log(line("one node of three killed, until a record is acknowledged in each partition it led", failoverMs, "ms"));
console.log(line("from its start until all replicas are in sync", rejoinMs, "ms"));

async function describe(): Promise<{ topic: string; partition: number; leader: number; inSyncReplicas: readonly number[] }[]> {
  const topics = await admin.describeTopics([...new Set(all.map(({ topic }) => topic))]);
  return topics.flatMap((topic) => topic.partitions.map((partition) => ({ topic: topic.name, ...partition })));
}

async function untilInSync(): Promise<void> {
  const isInSync = async (): Promise<boolean> => {
    if ((await describe()).every(({ inSyncReplicas }) => inSyncReplicas.length === 3)) return true;
    // Describing so many partitions without a pause would slow the nodes down.
    return sleep(partitions / 30, false);
  };
  await untilTrue(isInSync, 120_000, "all replicas in sync");
}
