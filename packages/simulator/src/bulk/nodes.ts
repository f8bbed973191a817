import { emptyDisk } from "../faults/inject.ts";
import { BATCH_BYTES, backlogSize, writeBacklog } from "./backlog.ts";
import { type BulkCluster, TOPIC } from "./bulk-cluster.ts";
import { type Path, pathTo, type Stage } from "./stage.ts";

/** The node behind the slow link. */
const FAR_NODE = 3;
const NEAR_HOSTS = ["node1", "node2"];
/** The metadata text of each committed offset, with which the controllers' log and state are filled. */
const OFFSET_METADATA = "m".repeat(4_000);
/** With these, the controllers soon remove the entries that all of them have. */
const trimmingSettings = { "controller.log.checkpoint.records": 60 };

/** A leader replicates a backlog as it is produced, and all links between the nodes are slow. */
export async function replicate(stage: Stage): Promise<void> {
  const { transfer } = stage;
  using site = await stage.startCluster(3);
  await site.createTopic([1, 2, FAR_NODE]);
  const watched = pathToFarNode(site);
  const other = pathTo(site.cluster, "node2", ["node1"]);
  const set: Path["set"] = (link) => [watched, other].forEach((path) => path.set(link));
  await stage.watch(
    { ...watched, set },
    {
      ...backlogSize(transfer, 1),
      start: () => writeBacklog(stage, [site.near]),
      isDone: () => isFarNodeInSync(site, transfer.records),
      progress: () => site.recordsAt(FAR_NODE),
    },
  );
}

/** A broker returns behind a slow link, and fetches the backlog that it has missed. */
export async function catchUpFollower(stage: Stage): Promise<void> {
  const { transfer } = stage;
  using site = await stage.startCluster(3);
  await site.createTopic([1, FAR_NODE], { "min.insync.replicas": "1" });
  await site.kill(FAR_NODE);
  await writeBacklog(stage, [site.near]);
  await stage.watch(pathToFarNode(site), {
    ...backlogSize(transfer, 1),
    start: () => site.cluster.start(FAR_NODE),
    isDone: () => isFarNodeInSync(site, transfer.records),
    progress: () => site.recordsAt(FAR_NODE),
    reset: () => resetFarNode(site),
  });
}

/** A controller returns behind a slow link, and gets the entries that it has missed. */
export async function catchUpFromLog(stage: Stage): Promise<void> {
  using site = await stage.startCluster(3);
  await site.createTopic([1]);
  await site.kill(FAR_NODE);
  const missedFrom = appliedIndexAt(site, 1);
  const usefulBytes = await commitOffsets(stage, site);
  const missedTo = appliedIndexAt(site, 1);
  await stage.watch(pathToFarNode(site), {
    usefulBytes,
    stepBytes: BATCH_BYTES,
    start: () => site.cluster.start(FAR_NODE),
    isDone: () => hasFarNodeCaughtUp(site, missedTo),
    progress: () => Math.max(missedFrom, appliedIndexAt(site, FAR_NODE)),
    reset: () => resetFarNode(site),
  });
}

/** A controller returns behind a slow link with an empty disk, and gets a snapshot. */
export async function catchUpFromSnapshot(stage: Stage): Promise<void> {
  using site = await stage.startCluster(3, trimmingSettings);
  await site.createTopic([1]);
  const usefulBytes = await commitOffsets(stage, site);
  const index = appliedIndexAt(site, 1);
  const isTrimmed = (): boolean => site.cluster.machines.every(({ controller }) => (controller?.inspect()?.firstIndex ?? 0) > index);
  for (let offset = 0; !isTrimmed(); offset += 1) await site.admin.commitGroupOffsets("filler", [{ topic: TOPIC, partition: 0, offset }]);
  await site.kill(FAR_NODE);
  await stage.watch(pathToFarNode(site), {
    usefulBytes,
    // A snapshot shows only when it is complete.
    stepBytes: usefulBytes,
    start: () => site.cluster.start(FAR_NODE, emptyDisk),
    isDone: () => hasFarNodeCaughtUp(site, index),
    progress: () => appliedIndexAt(site, FAR_NODE),
    reset: () => resetFarNode(site),
  });
}

/** Adds as many bytes to the controllers' log and state as the transfer's records have.
 * @returns those bytes */
async function commitOffsets({ transfer }: Stage, { admin }: BulkCluster): Promise<number> {
  const { records, recordBytes, partitions } = transfer;
  const offsets = Array.from({ length: partitions }, (_, partition) => ({ topic: TOPIC, partition, offset: 0, metadata: OFFSET_METADATA }));
  const groupBytes = partitions * OFFSET_METADATA.length;
  const groups = Math.ceil((records * recordBytes) / groupBytes);
  // Commits that arrive together share an entry, so entries get about as large as the transfer's records.
  const together = Math.ceil(recordBytes / groupBytes);
  for (let first = 0; first < groups; first += together) {
    const names = Array.from({ length: Math.min(together, groups - first) }, (_, at) => `group-${first + at}`);
    await Promise.all(names.map((name) => admin.commitGroupOffsets(name, offsets)));
  }
  return groups * groupBytes;
}

function pathToFarNode({ cluster }: BulkCluster): Path {
  return pathTo(cluster, cluster.machine(FAR_NODE).hostName, NEAR_HOSTS);
}

function resetFarNode({ cluster }: BulkCluster): void {
  for (const near of NEAR_HOSTS) cluster.links.reset(near, cluster.machine(FAR_NODE).hostName);
}

function isFarNodeInSync(site: BulkCluster, records: number): boolean {
  const leaders = site.cluster.initialNodeIds.flatMap((nodeId) => site.replicasAt(nodeId).flatMap(({ leader }) => leader ?? []));
  return site.recordsAt(FAR_NODE) === records && leaders.every(({ inSync }) => inSync.committed.includes(FAR_NODE));
}

function hasFarNodeCaughtUp(site: BulkCluster, index: number): boolean {
  return site.cluster.machine(FAR_NODE).serving && appliedIndexAt(site, FAR_NODE) >= index;
}

/** Is 0 while the node has no running controller. */
function appliedIndexAt({ cluster }: BulkCluster, nodeId: number): number {
  return cluster.machine(nodeId).controller?.inspect()?.appliedIndex ?? 0;
}
