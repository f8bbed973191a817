import { delay, messageOf } from "@ottla/runtime";
import { ProtocolError } from "@ottla/protocol";
import { ConsumeError } from "../../errors.ts";
import { LATEST_TIMESTAMP } from "../../transport/timestamps.ts";
import type { SeekTarget } from "../api.ts";
import { type AssignmentOptions, isUnstableOffsetError } from "../assign/assignment.ts";
import { offsetsAt } from "../partitions/locate.ts";
import type { Partition } from "../partitions/partition.ts";
import type { Partitions } from "../partitions/partitions.ts";
import { offsetResetOf } from "../settings.ts";

const RETRY_MS = 500;

export interface StartOptions extends AssignmentOptions {
  readonly partitions: Partitions;
  /** Finds the partitions that were added after this consumer joined, or whose first record came after the group's last commit.
   * These are read from the beginning even if `offsetReset` is latest, because all their records are new to the group. */
  readonly findNewPartitions: (partitions: readonly Partition[]) => Promise<ReadonlySet<Partition>>;
}

/**
 * Sets the start offsets of newly assigned partitions: the committed offset of the group, else what `offsetReset` says. Retries until the
 * signal aborts. Partitions are started in independent sets, one per leader, so that a leader that is down delays only its own partitions.
 * A partition is "unstable" while an open transaction has a pending offset commit for it. It has to wait for that transaction, so it gets a
 * set of its own.
 */
export async function startPartitions(options: StartOptions, assigned: readonly Partition[]): Promise<void> {
  const { cluster } = options;
  const sets = new Map<number | Partition, Partition[]>();
  for (const partition of assigned) {
    const leader = cluster.metadata.partition(partition.topic.id, partition.partition)?.leader ?? -1;
    const key = partition.offsets.unstableSinceMs === null ? leader : partition;
    sets.set(key, [...(sets.get(key) ?? []), partition]);
  }
  await Promise.all([...sets.values()].map((partitions) => startWithRetries(options, partitions)));
}

async function startWithRetries(options: StartOptions, some: readonly Partition[]): Promise<void> {
  const { cluster, signal, partitions } = options;
  const generations = new Map(some.map((partition) => [partition, partition.generation]));
  while (!signal.aborted) {
    // A partition's `generation` changes when the program seeks in it or when it goes to another consumer. Such partitions are left out.
    const isUnmoved = (partition: Partition): boolean => partition.generation === generations.get(partition);
    const pending = some.filter(isUnmoved);
    try {
      await startOnce(options, pending, isUnmoved);
      return;
    } catch (error) {
      if (signal.aborted) return;
      // Retry only retriable errors. A storage error is the exception, because the request for offsets has already retried it for some
      // seconds.
      const mayRecover = error instanceof ProtocolError && error.retriable && error.error !== "KAFKA_STORAGE_ERROR";
      if (!mayRecover) return pending.forEach((partition) => partitions.failPartition(partition, "UNKNOWN_SERVER_ERROR", error));
      const labels = pending.map(({ label }) => label).join(", ");
      // Do not warn about an unstable offset: `Commits.requireStable` has its own warning for that.
      if (!isUnstableOffsetError(error))
        cluster.logger.warn({ partitions: labels, error: messageOf(error) }, "cannot begin to read partitions; trying again");
      await delay(cluster.host.clock, RETRY_MS, signal).catch(() => {});
    }
  }
}

async function startOnce(
  options: StartOptions,
  pending: readonly Partition[],
  isUnmoved: (partition: Partition) => boolean,
): Promise<void> {
  const { cluster, settings, signal, commits, partitions } = options;
  const unstable = pending.filter(({ offsets }) => offsets.unstableSinceMs !== null);
  if (unstable.length > 0) {
    await commits?.refreshCommitted(unstable, { signal });
    commits?.requireStable(unstable); // Throws if a transaction is still open.
  }
  // With `until: "end"`, the consumer stops at the offsets where the partitions end now.
  if (settings.untilEnd) {
    const requests = pending.map((partition) => ({ partition, timestamp: LATEST_TIMESTAMP }));
    for (const [partition, end] of await offsetsAt(cluster, requests, settings.isolation, signal)) partition.endOffset = end;
  }
  const withoutCommit = pending.filter(({ committed }) => committed < 0);
  const newToGroup = settings.offsetReset === "latest" ? await options.findNewPartitions(withoutCommit) : new Set<Partition>();
  const named = withoutCommit.map(({ topic, partition }) => ({ topic: topic.name, partition }));
  const found = named.length === 0 ? [] : ((await commits?.findUncommitted?.(named, signal)) ?? []);
  const targets = pending.filter(isUnmoved).flatMap((partition) => {
    const offset =
      partition.committed >= 0
        ? partition.committed
        : found.find((each) => each.topic === partition.topic.name && each.partition === partition.partition)?.offset;
    const target = offset ?? resetTarget(options, partition, newToGroup.has(partition));
    return target === null ? [] : [{ partition, target }];
  });
  // Looks up the offset of each target, and seeks the partition there.
  await partitions.moveToTargets(targets);
  // With `latest` and automatic commits, commit the start offsets of partitions without a committed offset right away. If this consumer
  // stopped before its first commit, the next one would start at the new end of the log, and the group would miss the records in between.
  if (settings.offsetReset !== "latest" || !settings.autoCommit) return;
  await commits?.commitProcessed(withoutCommit, { signal }).catch((error: unknown) => {
    cluster.logger.warn(
      { group: settings.group, error: messageOf(error) },
      "cannot commit the group's start offsets; the next automatic commit will store them",
    );
  });
}

/**
 * Returns where a partition without a committed offset starts. If `offsetReset` is none, marks the partition as failed and returns null.
 */
function resetTarget({ settings, partitions }: StartOptions, partition: Partition, isNew: boolean): SeekTarget | null {
  const offsetReset = offsetResetOf(settings, partition);
  if (offsetReset !== "none") return offsetReset === "earliest" || isNew ? "beginning" : "end";
  const { topic, partition: number, label } = partition;
  const why = `group "${settings.group}" has no committed offset and offsetReset is none`;
  const fix = "set offsetReset to earliest or latest, or commit an offset for the group";
  partitions.failPartition(
    partition,
    "OFFSET_OUT_OF_RANGE",
    new ConsumeError("OFFSET_OUT_OF_RANGE", topic.name, number, `Cannot consume ${label}: ${why}; ${fix}`),
  );
  return null;
}
