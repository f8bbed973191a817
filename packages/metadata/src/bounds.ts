// Everything that grows in a running cluster, with its limit. The metrics, the warnings in the log and in the cluster's status, and a
// section of docs/reference/limits.md are all made from this table.
import type { pb } from "@ottla/protocol";

/** From this share of a limit on, an operator is told. The alert OttlaNearLimit has the same number. */
const NEAR_SHARE = 0.8;

export interface Bound {
  /** What is counted, as it follows a number. */
  readonly items: string;
  readonly unit?: "bytes";
  /** The active controller reports what the cluster has; each node reports its own. */
  readonly scope: "cluster" | "node";
  /** The limit if it is fixed; otherwise a text for the manual. A number in parentheses is the limit with 256 MB of memory. */
  readonly limit: number | string;
  /** The memory that one item takes: an estimate, unless it says "measured". */
  readonly cost: string;
  /** What happens at the limit, as it follows "At the limit". */
  readonly atLimit: string;
  /** How an operator makes room. Null if a healthy cluster may stay at the limit, which then raises no warning. */
  readonly remedy: string | null;
}

const DELETE_SHARE_GROUPS =
  "Find unused share groups with `ottla group list` and delete them with `ottla group delete`, or raise `group.share.max.count`";
const ALLOW_CONNECTIONS = "To allow more, raise `max.connections`, and also `ulimit -n` if the open files are what limits them";
const DELETE_SUBJECTS =
  "Delete unused subjects in the registry with `DELETE /subjects/NAME`, and then again with `?permanent=true`, or give the controllers more memory";

export const bounds = {
  committed_offsets: {
    items: "committed offsets",
    scope: "cluster",
    limit: "`offsets.max.count`, by default 1,000,000 (40,000)",
    cost: "0.1 kB and its metadata, and 1 kB for each group",
    atLimit: "a group cannot commit for a partition that is new to it, and reads that partition again after each restart",
    remedy: "Delete unused groups with `ottla group delete --idle-for 1d`, or raise `offsets.max.count`",
  },
  offset_metadata_bytes: {
    items: "metadata in committed offsets",
    unit: "bytes",
    scope: "cluster",
    limit: "250 bytes times `offsets.max.count`, and at least 4 MiB",
    cost: "Its size",
    atLimit: "a group cannot commit with metadata for a partition that is new to it, and reads that partition again after each restart",
    remedy: "Delete unused groups with `ottla group delete --idle-for 1d`, or raise `offsets.max.count`",
  },
  transactional_ids: {
    items: "transactional ids",
    scope: "cluster",
    limit: "`transactional.id.max.count`, by default 100,000 (5,000)",
    cost: "0.6 kB (measured)",
    atLimit: "the id that has been idle longest is forgotten",
    remedy: null,
  },
  consumer_groups: {
    items: "consumer groups",
    scope: "cluster",
    limit: "`group.max.count`, by default 100,000 (4,000)",
    cost: "1.4 kB (measured)",
    atLimit: "consumers can neither join a new group nor commit for one",
    remedy: "Delete unused groups with `ottla group delete --idle-for 1d`, or raise `group.max.count`",
  },
  group_members: {
    items: "members of consumer groups and share groups",
    scope: "cluster",
    limit: "100,000 (4,000)",
    cost: "1.4 kB (measured)",
    atLimit: "no further member can join",
    remedy:
      "Find the groups with many members with `ottla group list` and stop the consumers that are not needed, or give the controllers more memory",
  },
  group_history: {
    items: "events in the histories of groups, besides the newest of each",
    scope: "cluster",
    limit: "50,000 (2,000)",
    cost: "0.6 kB (measured)",
    atLimit: "old events are dropped, those of empty groups first",
    remedy: null,
  },
  share_groups: {
    items: "share groups",
    scope: "cluster",
    limit: "`group.share.max.count`, by default 10,000 (400)",
    cost: "3.5 kB (measured)",
    atLimit: "new share groups are rejected",
    remedy: DELETE_SHARE_GROUPS,
  },
  share_progress: {
    items: "entries in the progress of share groups",
    scope: "cluster",
    limit: "20 times `group.share.max.count`",
    cost: "1 kB (measured)",
    atLimit: "new share groups are rejected, and existing ones still store their progress",
    remedy: DELETE_SHARE_GROUPS,
  },
  group_settings: {
    items: "groups with permanent settings",
    scope: "cluster",
    limit: "10,000 (2,000)",
    cost: "2 kB on each node",
    atLimit: "the settings of other groups cannot be changed",
    remedy: "Remove the settings of unused groups with `ottla group config GROUP --reset`",
  },
  partitions: {
    items: "partitions",
    scope: "cluster",
    limit: "200,000 (8,000)",
    cost: "1 kB on each node",
    atLimit: "new topics and partitions are rejected",
    remedy: "Delete unused topics with `ottla topic delete`, or give the controllers more memory",
  },
  acls: {
    items: "ACLs",
    scope: "cluster",
    limit: "50,000 (5,000)",
    cost: "2 kB (measured)",
    atLimit: "new ACLs are rejected",
    remedy: "Remove some with `ottla acl remove`, replace several with one prefixed ACL, or give the controllers more memory",
  },
  quotas: {
    items: "quotas",
    scope: "cluster",
    limit: "10,000 (2,000)",
    cost: "2 kB (measured)",
    atLimit: "new quotas are rejected",
    remedy: "Remove some with `ottla quota remove`, set a default quota instead, or give the controllers more memory",
  },
  users: {
    items: "users",
    scope: "cluster",
    limit: "100,000 (4,000)",
    cost: "5 kB (measured)",
    atLimit: "new users are rejected",
    remedy: "Delete some with `ottla user delete`, or give the controllers more memory",
  },
  schema_subjects: {
    items: "schema subjects",
    scope: "cluster",
    limit: "50,000 (2,000)",
    cost: "4 kB with its first version (measured)",
    atLimit: "new subjects are rejected",
    remedy: DELETE_SUBJECTS,
  },
  schema_versions: {
    items: "schema versions",
    scope: "cluster",
    limit: "100,000 (10,000)",
    cost: "1 kB",
    atLimit: "new versions are rejected",
    remedy: DELETE_SUBJECTS,
  },
  schema_bytes: {
    items: "schemas",
    unit: "bytes",
    scope: "cluster",
    limit: "64 MiB (8 MiB)",
    cost: "Their size",
    atLimit: "new schemas are rejected",
    remedy: DELETE_SUBJECTS,
  },
  memory_bytes: {
    items: "memory in use",
    unit: "bytes",
    scope: "node",
    limit: "`node.memory.bytes`, by default that of the container",
    cost: "Not applicable",
    atLimit: "the process may be killed",
    remedy: "Give the node more memory, or move partitions to another broker with `ottla partition reassign`",
  },
  replicas: {
    items: "replicas",
    scope: "node",
    limit: "What fits into half of the memory above 96 MiB",
    cost: "25 kB, or 50 kB while it is written to",
    atLimit: "nothing is rejected, but the node may run out of memory under load",
    remedy: "Give the node more memory, delete unused topics, or move partitions to another broker with `ottla partition reassign`",
  },
  producer_states: {
    items: "producer states",
    scope: "node",
    limit: "`producer.state.max.count`, by default [what fits](compatibility.md#producer-state) into an eighth of the memory above 96 MiB",
    cost: "0.3 to 0.6 kB for each producer in each replica",
    atLimit: "partitions reject idempotent producers that are new to them, until others have been idle for five minutes",
    remedy:
      "Reuse producers instead of creating new ones, give the node more memory, or move partitions to another broker with `ottla partition reassign`",
  },
  aborted_transactions: {
    items: "aborted transactions",
    scope: "node",
    limit: "What fits into a sixteenth of the memory above 96 MiB, which is 218,000 with 256 MB",
    cost: "32 to 48 bytes outside the heap, in each replica",
    atLimit: "the partitions that have many of them reject new transactions",
    remedy: "Look for a program that keeps aborting, delete old records with `ottla topic trim`, or give the node more memory",
  },
  kafka_connections: {
    items: "connections of Kafka clients",
    scope: "node",
    limit: "`max.connections`, by default 10,000, or [less](#connections)",
    cost: "24 kB while idle (measured), and an open file",
    atLimit: "new connections are refused",
    remedy: `Look for a client that leaks connections. ${ALLOW_CONNECTIONS}`,
  },
  grpc_connections: {
    items: "connections of gRPC clients",
    scope: "node",
    limit: "`max.connections`, by default 10,000, or [less](#connections)",
    cost: "33 kB while idle (measured), and an open file",
    atLimit: "new connections are refused",
    remedy: `Look for a program that does not close its clients; a client usually has up to three connections. ${ALLOW_CONNECTIONS}`,
  },
  waiting_jobs: {
    items: "waiting jobs",
    scope: "node",
    limit: "`group.share.max.unfinished.records`, by default 1,000,000 (40,000)",
    cost: "0.1 to 0.2 kB (measured)",
    atLimit: "partitions with many waiting jobs deliver no later jobs, even those that are due. No job is lost",
    remedy:
      "Find out why jobs wait with `ottla group describe`, delete unused share groups with `ottla group delete`, or raise `group.share.max.unfinished.records`",
  },
  lag_offsets: {
    items: "offsets of active groups in the lag metrics",
    scope: "node",
    limit: "200,000 (20,000)",
    cost: "1 kB in each scrape",
    atLimit: "further groups have no lag metrics, so no alert on their lag can fire",
    remedy:
      "Delete unused groups with `ottla group delete`, give the node more memory, or move partitions to another broker with `ottla partition reassign`",
  },
  lag_series: {
    items: "committed offsets with lag metrics of their own",
    scope: "node",
    limit: 10_000,
    cost: "1 kB in each scrape",
    atLimit: "further groups get [only their total lag](metrics.md#consumer-group-metrics), and no series for each partition",
    remedy: null,
  },
  stalled_retention: {
    items: "partitions whose retention a timestamp in the future has stopped",
    scope: "node",
    limit: 0,
    cost: "Disk space",
    atLimit: "`retention.ms` deletes neither the segment with that timestamp nor any later one",
    remedy: "Run the `ottla topic trim` command that `ottla cluster status` shows",
  },
  held_retention: {
    items: "partitions that overdue jobs, or jobs without a share group, keep beyond the default retention",
    scope: "node",
    limit: 0,
    cost: "Disk space",
    atLimit: "the default retention deletes neither those jobs nor any later record",
    remedy: "Start or add workers, or give up the jobs with the command that `ottla cluster status` shows",
  },
} as const satisfies Record<string, Bound>;

export type BoundName = keyof typeof bounds;

/** How much of a bound is used now. */
export interface BoundUsage {
  readonly name: BoundName;
  readonly used: number;
  readonly limit: number;
  /** Replaces the message from the table, where the owner of the items can be more specific. */
  readonly message?: string;
}

type FixedBoundName = { [Name in BoundName]: (typeof bounds)[Name]["limit"] extends number ? Name : never }[BoundName];

export function usageOfFixed(name: FixedBoundName, used: number): BoundUsage {
  return { name, used, limit: bounds[name].limit };
}

/** The usages that an operator must hear of, each with a message that says what to do. */
export function nearLimits(usages: readonly BoundUsage[], nodeId: number): pb.NearLimit[] {
  return usages.flatMap(({ name, used, limit, message }) => {
    const { items, unit, scope, atLimit, remedy }: Bound = bounds[name];
    if (remedy === null || used === 0 || used < NEAR_SHARE * limit) return [];
    const owner = scope === "cluster" ? "The cluster" : `Node ${nodeId}`;
    const state = `${owner} has ${formatAmount(used, unit)}${unit ? " of" : ""} ${items}, and its limit is ${formatAmount(limit, unit)}`;
    return { name, used, limit, message: message ?? `${state}. ${used < limit ? "At the limit," : "Now"} ${atLimit}. ${remedy}` };
  });
}

export function formatAmount(amount: number, unit: Bound["unit"]): string {
  return unit === "bytes" ? `${Math.round(amount / 2 ** 20).toLocaleString("en-US")} MiB` : amount.toLocaleString("en-US");
}
