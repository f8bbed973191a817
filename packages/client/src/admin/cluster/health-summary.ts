import { distinctHolds, holdNeedsAttention } from "@ottla/protocol";
import type { TransactionListing } from "../transactions/api.ts";
import type { BrokerUsage, ClusterDescription, ClusterEvent, ClusterHealth, ClusterSummary, LogDirDescription } from "./api.ts";
import type { BalanceProgress } from "./balance.ts";
import { outageVerdict } from "./controller-outage.ts";
import { type ClusterView, lacksSelfCare } from "./health-view.ts";
import {
  countTroubles,
  findUnreplicatedTopics,
  needsPreferredElection,
  partitionCountTexts,
  troubleTexts,
  withUnreadyLeader,
} from "./partition-trouble.ts";

/** A voter counts as silent when the leader has not heard from it for this long. */
const SILENT_VOTER_MS = 3_000;
/** A broker flaps if one run of its process was fenced this often within {@link FLAPPING_WITHIN_MS}. */
const FLAPPING_FENCINGS = 3;
const FLAPPING_WITHIN_MS = 60_000;
const CERTIFICATE_WARNING_MS = 30 * 86_400_000;
/** The alert OttlaCertificateEnds uses the same time. */
const CERTIFICATE_ATTENTION_MS = 14 * 86_400_000;
/** No disk that works keeps a broker waiting for this long. */
const HUNG_DISK_MS = 10_000;
const LONG_OPEN_MS = 60_000;
/**
 * A transaction that is committing or aborting for this long is reported. Normally its markers are written within milliseconds, unless a
 * partition has no leader.
 */
const LONG_ENDING_MS = 10_000;

const headlines: Readonly<Record<ClusterSummary["verdict"], string>> = {
  healthy: "Healthy",
  "needs-attention": "Needs attention",
  unhealthy: "Unhealthy",
  unknown: "Unknown",
};

/** Judges the health of a cluster. Every command, the console and the metric `ottla_cluster_verdict` show this verdict, and make none. */
export function summarizeCluster(
  { cluster, topics, quorum, directories, transactions, backup, missingRights, mayDescribeNodes, isKafka, ...view }: ClusterView,
  nowMs: number,
): ClusterSummary {
  const silent = mayDescribeNodes ? view.silent : [];
  const partitions = topics.flatMap((topic) => topic.partitions);
  const unready = withUnreadyLeader(topics, directories);
  const troubleCounts = countTroubles(partitions.filter((one) => !unready.has(one)));
  const logs = directories.flatMap((directory) => directory.partitions);
  const damagedLogs = logs.filter((one) => one.damaged.length > 0);
  const damagedPartitions = new Set(damagedLogs.map(({ topicId, partition }) => `${topicId} ${partition}`)).size;
  const inDoubt = logs.filter((one) => one.inDoubt !== undefined).length;
  const lowOnSpace = directories.filter((disk) => disk.freeBytes < disk.leastFreeBytes).map(({ nodeId }) => nodeId);
  // Before version 4.0, Kafka does not list a fenced broker, but partitions still name it as a replica.
  const listed = new Set(cluster.nodes.map(({ nodeId }) => nodeId));
  const unlisted = isKafka ? new Set(partitions.flatMap(({ replicas }) => replicas.filter((nodeId) => !listed.has(nodeId)))) : [];
  const fenced = [...cluster.nodes.filter((node) => node.broker && node.fenced).map(({ nodeId }) => nodeId), ...unlisted];
  const draining = cluster.nodes.filter((node) => node.draining).map(({ nodeId }) => nodeId);
  const silentVoters = (quorum?.members ?? [])
    .filter(({ voter, nodeId, silentMs }) => voter && nodeId !== quorum?.leaderId && (silentMs < 0 || silentMs > SILENT_VOTER_MS))
    .map(({ nodeId }) => nodeId);
  const laggingVoters = (quorum?.members ?? [])
    .filter(({ voter, nodeId }) => voter && quorum?.laggingIds?.includes(nodeId) === true && !silentVoters.includes(nodeId))
    .map(({ nodeId }) => nodeId);
  const flapping = flappingBrokers(view.events ?? [], nowMs).filter((nodeId) => listed.has(nodeId) && !fenced.includes(nodeId));
  const troubles = [
    // Kafka with ZooKeeper, and some managed services, never describe a quorum.
    ...(quorum === null && mayDescribeNodes && !isKafka ? ["no controller leads, or none answers"] : []),
    // A demotion comes before the partitions, because it is the reason why they are under-replicated.
    ...cluster.nodes.flatMap((node) =>
      node.demoted === undefined || node.fenced ? [] : `broker ${node.nodeId} is demoted (${node.demoted})`,
    ),
    ...directories.flatMap((directory) => diskTroubles(directory, cluster)),
    ...troubleTexts(troubleCounts),
    ...partitionCountTexts(
      unready.size,
      "has a leader that is not ready (see backup status)",
      "have leaders that are not ready (see backup status)",
    ),
    ...partitionCountTexts(damagedPartitions, "has damaged records", "have damaged records"),
    ...partitionCountTexts(
      inDoubt,
      "has a transaction in doubt (see transaction list --in-doubt)",
      "have transactions in doubt (see transaction list --in-doubt)",
    ),
    ...(lowOnSpace.length > 0 ? [`${nodesAre("broker", lowOnSpace)} low on disk space (log.min.free.bytes)`] : []),
    ...(fenced.length > 0 ? [`${nodesAre("broker", fenced)} fenced`] : []),
    ...(silent.length > 0 ? [`${nodesAre("broker", silent)} not answering`] : []),
    ...(silentVoters.length > 0 ? [`${nodesAre("controller", silentVoters)} not answering the leader`] : []),
    ...(laggingVoters.length > 0 ? [`${nodesAre("controller", laggingVoters)} far behind the leader (see controller list)`] : []),
    ...(flapping.length > 0 ? [`${nodesAre("broker", flapping)} fenced again and again (see cluster events)`] : []),
  ];
  const notOnPreferred = partitions.filter(needsPreferredElection).length;
  const { unanswered = [], schedules = [] } = view;
  const withheld =
    missingRights.length > 0
      ? ["this user may not see the whole cluster"]
      : unanswered.map((subject) => `the cluster has not described ${subject}`);
  const unchecked = [...withheld, ...unreportable(cluster, isKafka)];
  const healthy = troubles.length > 0 ? false : withheld.length > 0 ? null : true;
  const longTransactions = transactions.filter((transaction) => isLong(transaction, nowMs));
  const reassigning = partitions.filter(({ adding, removing }) => adding.length + removing.length > 0).length;
  const imbalancePercent = partitions.length === 0 ? 0 : Math.round((notOnPreferred * 1000) / partitions.length) / 10;
  const shareGroupHolds = distinctHolds(directories.flatMap((directory) => directory.shareGroupHolds ?? []));
  // `shareGroupHolds` says more than the limit held_retention, which is there for the alert and the log.
  const nearLimits = [quorum, ...directories].flatMap((source) => source?.nearLimits ?? []).filter(({ name }) => name !== "held_retention");
  const backupNeedsAttention = backup?.behind === true || (backup?.warnings.length ?? 0) > 0;
  const unreplicatedTopics = findUnreplicatedTopics(cluster, topics);
  const endingCertificates = directories.flatMap(({ nodeId, certificateEndsMs: endsMs }) =>
    endsMs !== undefined && endsMs - nowMs < CERTIFICATE_WARNING_MS ? [{ nodeId, endsMs }] : [],
  );
  // A limit or a backup that needs attention leaves the cluster healthy: a rolling restart waits for health, and may be the fix. A topic
  // with one replica is only named, because somebody may have chosen that. A schedule that cannot be read counts for nothing, so that the
  // verdict needs no permission to read records.
  const needsAttention =
    longTransactions.length + nearLimits.length > 0 ||
    schedules.some(({ state }) => state === "overdue") ||
    shareGroupHolds.some(holdNeedsAttention) ||
    endingCertificates.some(({ endsMs }) => endsMs - nowMs < CERTIFICATE_ATTENTION_MS) ||
    backupNeedsAttention;
  const verdict = verdictOf({ healthy, needsAttention, isComplete: unchecked.length === 0 });
  return {
    verdict,
    headline: headlines[verdict],
    healthy,
    unchecked,
    topics: topics.length,
    partitions: partitions.length,
    offline: troubleCounts.offline + unready.size,
    belowMinIsr: troubleCounts["below-min-isr"],
    underReplicated: troubleCounts["under-replicated"],
    reassigning,
    damaged: damagedLogs.length,
    fenced,
    silent,
    lowOnSpace,
    draining,
    endingCertificates,
    ...(nearLimits.length > 0 && { nearLimits }),
    ...(shareGroupHolds.length > 0 && { shareGroupHolds }),
    ...(unreplicatedTopics.length > 0 && { unreplicatedTopics }),
    ...(schedules.length > 0 && { schedules }),
    silentVoters,
    longTransactions,
    ...(backup && (backup.enabled || backup.behind) && { backup }),
    imbalancePercent,
    troubles,
    underWay: [
      ...(view.balance?.phase === "running" ? [balanceUnderWay(view.balance)] : []),
      ...partitionCountTexts(reassigning, "is being moved", "are being moved"),
      ...(draining.length > 0 ? [`draining broker ${draining.join(", ")}`] : []),
      ...(imbalancePercent > 0 ? [`${imbalancePercent} % of leaderships are not on their preferred replica`] : []),
    ],
    ...(view.outage && outageVerdict(view.outage)),
  };
}

/** The verdict with its reasons in one line, such as "Unhealthy: broker 2 is fenced". */
export function verdictLine({ verdict, headline, troubles, unchecked }: ClusterSummary): string {
  const reasons = verdict === "unknown" ? unchecked : troubles;
  return reasons.length === 0 ? headline : `${headline}: ${reasons.join(", ")}`;
}

/** The summary with totals for each broker. Its size does not depend on the number of partitions. */
export function healthOf(view: ClusterView, nowMs: number): ClusterHealth {
  const { cluster, topics, directories, missingRights } = view;
  const partitions = topics.flatMap((topic) => topic.partitions);
  const brokers = cluster.nodes
    .filter(({ broker }) => broker)
    .map(({ nodeId }): BrokerUsage => {
      const own = directories.filter((directory) => directory.nodeId === nodeId);
      return {
        nodeId,
        leads: partitions.filter(({ leader }) => leader === nodeId).length,
        replicas: partitions.filter(({ replicas }) => replicas.includes(nodeId)).length,
        sizeBytes: own.length === 0 ? -1 : own.flatMap((one) => one.partitions).reduce((sum, { sizeBytes }) => sum + sizeBytes, 0),
        freeBytes: own.length === 0 ? -1 : Math.min(...own.map(({ freeBytes }) => freeBytes)),
        lastScrubMs: own[0]?.lastScrubMs,
      };
    });
  return { ...summarizeCluster(view, nowMs), missingRights, cluster, brokers };
}

/** Disk problems are reported apart from demotions, because no broker is demoted unless another one is well. */
function diskTroubles({ nodeId, diskWaitMs = 0, failedLogs = 0 }: LogDirDescription, { nodes }: ClusterDescription): string[] {
  const isDemoted = nodes.some((node) => node.nodeId === nodeId && node.demoted !== undefined);
  return [
    ...(diskWaitMs >= HUNG_DISK_MS && !isDemoted
      ? [`the disk of broker ${nodeId} hangs (no sync has finished for ${Math.floor(diskWaitMs / 1000)} s)`]
      : []),
    ...(failedLogs > 0
      ? [`broker ${nodeId} cannot open or write to ${failedLogs === 1 ? "1 partition" : `${failedLogs} partitions`} (its log says why)`]
      : []),
  ];
}

function balanceUnderWay({ movesDone, movesLeft, waiting }: BalanceProgress): string {
  const total = movesDone + movesLeft;
  const progress = total === 0 ? "no move is planned yet" : `${movesDone} of ${total} ${total === 1 ? "move" : "moves"} done`;
  return `a balance (${progress}${waiting === null ? "" : `; it waits because ${waiting}`})`;
}

function flappingBrokers(events: readonly ClusterEvent[], nowMs: number): number[] {
  const fencings = new Map<number, number>();
  for (const { kind, nodeId, timeMs } of events) {
    if (nodeId === null || nowMs - timeMs > FLAPPING_WITHIN_MS) continue;
    // A restart may have fixed the cause.
    if (kind === "registered") fencings.delete(nodeId);
    if (kind === "fenced") fencings.set(nodeId, (fencings.get(nodeId) ?? 0) + 1);
  }
  return [...fencings].flatMap(([nodeId, count]) => (count >= FLAPPING_FENCINGS ? [nodeId] : [])).toSorted((a, b) => a - b);
}

/** What the cluster cannot report, however often it is asked. */
function unreportable(cluster: ClusterDescription, isKafka: boolean): string[] {
  if (isKafka) return ["Kafka's protocol does not report full disks, damaged records or limits"];
  if (lacksSelfCare(cluster, "supportedMax"))
    return ["a node runs an earlier release, which reports neither a slow disk nor damage in files that nobody reads"];
  // A single broker is never demoted, so its metadata.version does not matter here.
  return lacksSelfCare(cluster, "level") && cluster.nodes.filter(({ broker }) => broker).length > 1
    ? ["slow or unreachable brokers are not detected until you finish the upgrade with ottla feature upgrade"]
    : [];
}

function verdictOf(found: { healthy: boolean | null; needsAttention: boolean; isComplete: boolean }): ClusterSummary["verdict"] {
  if (found.healthy === false) return "unhealthy";
  if (found.healthy === null) return "unknown";
  if (found.needsAttention) return "needs-attention";
  return found.isComplete ? "healthy" : "unknown";
}

function isLong({ state, startedMs, changedMs }: TransactionListing, nowMs: number): boolean {
  // Only an open transaction has `startedMs`. A decided one is measured from its last change of state, which Kafka does not tell.
  if (startedMs !== null) return nowMs - startedMs > LONG_OPEN_MS;
  return (state === "committing" || state === "aborting") && changedMs >= 0 && nowMs - changedMs > LONG_ENDING_MS;
}

/** Begins a sentence: "broker 1 is", or "brokers 1, 2 are". */
function nodesAre(kind: string, ids: readonly number[]): string {
  return ids.length === 1 ? `${kind} ${ids[0]} is` : `${kind}s ${ids.join(", ")} are`;
}
