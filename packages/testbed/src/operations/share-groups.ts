import type { Admin, GroupDescription, ShareProgress, TopicPartition } from "@ottla/client";
import { EXTRA_DELIVERIES_FOR_CRASHES } from "@ottla/client/internal";

const FEW_ATTEMPTS = 2;
const RETRY_HINT = `; by default a failing job is retried for 14 minutes, so give the worker retry: { attempts: ${FEW_ATTEMPTS}, backoffMs: 10 }`;

/**
 * Whether a share group will receive every record sent from now on. A group that starts at the latest offset does so only once a member has
 * fetched from each partition.
 */
export async function getsNewRecords(admin: Admin, description: GroupDescription, signal: AbortSignal): Promise<boolean> {
  const { group } = description;
  const configs = await admin.describeGroupConfigs(group, { signal });
  if (configs.some(({ name, value }) => name === "share.auto.offset.reset" && value === "earliest")) return true;
  return unstartedPartitions(description, await admin.shareProgress(group, { signal })).length === 0;
}

/** Describes each partition in which a share group has unfinished records; null if the group has no partitions. */
export async function unfinishedRecords(admin: Admin, description: GroupDescription, signal: AbortSignal): Promise<string[] | null> {
  const progress = await admin.shareProgress(description.group, { signal });
  const unstarted = unstartedPartitions(description, progress);
  const partitions = [...progress, ...unstarted];
  if (partitions.length === 0) return null;
  const offsetsAt = (at: "earliest" | "latest") =>
    admin.listOffsets(
      partitions.map(({ topic, partition }) => ({ topic, partition, at })),
      { signal },
    );
  const [starts, ends] = await Promise.all([offsetsAt("earliest"), offsetsAt("latest")]);
  const isRetrying = progress.some(({ waiting }) => waiting !== 0) && (await hasManyAttempts(admin, description.group, signal));
  return partitions.flatMap((topicPartition, at) => {
    // Undefined for the unstarted partitions, which come last in `partitions`.
    const partitionProgress = progress[at];
    if (partitionProgress?.left === 0 || starts[at]?.offset === ends[at]?.offset) return [];
    return `${nameOf(topicPartition)} has ${partitionProgress === undefined ? "records that no worker has fetched" : describeProgress(partitionProgress, isRetrying ? RETRY_HINT : "")}`;
  });
}

/** The group's first worker derives the delivery limit from its attempts. */
async function hasManyAttempts(admin: Admin, group: string, signal: AbortSignal): Promise<boolean> {
  const limit = (await admin.describeGroupConfigs(group, { signal })).find(({ name }) => name === "share.delivery.count.limit");
  return Number(limit?.value) > FEW_ATTEMPTS + EXTRA_DELIVERIES_FOR_CRASHES;
}

/** The assigned partitions for which the group has no start offset yet. */
function unstartedPartitions({ members }: GroupDescription, progress: readonly ShareProgress[]): TopicPartition[] {
  const partitions = new Map(
    members.flatMap(({ assigned }) => assigned.map((topicPartition) => [nameOf(topicPartition), topicPartition] as const)),
  );
  for (const topicPartition of progress) partitions.delete(nameOf(topicPartition));
  return [...partitions.values()];
}

function nameOf({ topic, partition }: TopicPartition): string {
  return `partition ${partition} of ${topic}`;
}

function describeProgress({ left, taken, waiting }: ShareProgress, retryHint: string): string {
  if (left === null) return "no leader that responds";
  return taken === null
    ? `unfinished records (${left}), and no worker`
    : `unfinished records (${left} in total, ${taken} locked by workers, ${waiting} scheduled for later)${waiting === 0 ? "" : retryHint}`;
}
