import type { ClusterDescription, LogDirDescription, QuorumDescription, TopicDescription, TransactionListing } from "@ottla/client";
import { countTroubles, needsPreferredElection, partitionCountTexts, troubleTexts } from "../output/partition-trouble.ts";

export interface BrokerDisk extends LogDirDescription {
  /** The broker refuses records while less than this is free. */
  readonly leastFreeBytes: number;
}

/** The responses of a cluster from which its status is computed, all fetched at the same time. */
export interface ClusterView {
  readonly cluster: ClusterDescription;
  readonly topics: readonly TopicDescription[];
  /** Null when no controller answered, or the user may not describe the cluster. */
  readonly quorum: QuorumDescription | null;
  readonly directories: readonly BrokerDisk[];
  /** Brokers that are registered as live but did not answer, or refused the user. */
  readonly silent: readonly number[];
  /** The unfinished transactions; also empty if the request for them failed. */
  readonly transactions: readonly TransactionListing[];
  /** The rights that the user lacks to see the whole status, each as a sentence that says how to get it. */
  readonly missingRights: readonly string[];
  /** The user who lacks them. */
  readonly principal?: string | undefined;
  /**
   * Whether the user has the right to describe nodes. Without that right even healthy nodes refuse the requests, so none counts as silent.
   */
  readonly mayDescribeNodes: boolean;
}

export interface ClusterSummary {
  /** Null if no problem is visible, but the user lacks the rights to see everything. */
  readonly healthy: boolean | null;
  readonly topics: number;
  readonly partitions: number;
  readonly offline: number;
  readonly belowMinIsr: number;
  readonly underReplicated: number;
  readonly reassigning: number;
  /** The number of replicas whose logs have damaged records. */
  readonly damaged: number;
  readonly fenced: readonly number[];
  readonly silent: readonly number[];
  /** Brokers that refuse records because their disk is nearly full. */
  readonly lowOnSpace: readonly number[];
  /** Brokers whose replicas are being moved away. */
  readonly draining: readonly number[];
  /** Brokers with a TLS certificate that expires within 30 days, or has expired. */
  readonly endingCertificates: readonly { readonly nodeId: number; readonly endsMs: number }[];
  /** Voters that the leading controller has not heard from for a while. */
  readonly silentVoters: readonly number[];
  /**
   * Transactions that have been open for over a minute, or were decided while some partitions still lack their marker: readers wait for
   * them.
   */
  readonly longTransactions: readonly TransactionListing[];
  /** Percentage of partitions that are not led by their preferred replica although it is in sync. */
  readonly imbalancePercent: number;
  /** The reasons why the cluster is not healthy, the worst first. */
  readonly troubles: readonly string[];
}

/** A voter counts as silent when the leader has not heard from it for this long. */
const SILENT_VOTER_MS = 3_000;
const CERTIFICATE_WARNING_MS = 30 * 86_400_000;
const LONG_OPEN_MS = 60_000;
/**
 * A transaction that is committing or aborting for this long is reported. Normally its markers are written within milliseconds, unless a
 * partition has no leader.
 */
const LONG_ENDING_MS = 10_000;

/** Computes the health of a cluster, for `ottla cluster status` and `ottla cluster rolling-restart`. */
export function summarizeCluster({
  cluster,
  topics,
  quorum,
  directories,
  transactions,
  missingRights,
  mayDescribeNodes,
  ...view
}: ClusterView): ClusterSummary {
  const silent = mayDescribeNodes ? view.silent : [];
  const partitions = topics.flatMap((topic) => topic.partitions);
  const troubleCounts = countTroubles(partitions);
  const damaged = directories.flatMap((directory) => directory.partitions).filter((one) => one.damaged.length > 0).length;
  const lowOnSpace = directories.filter((disk) => disk.freeBytes < disk.leastFreeBytes).map(({ nodeId }) => nodeId);
  const fenced = cluster.nodes.filter((node) => node.broker && node.fenced).map(({ nodeId }) => nodeId);
  const draining = cluster.nodes.filter((node) => node.draining).map(({ nodeId }) => nodeId);
  const silentVoters = (quorum?.members ?? [])
    .filter(({ voter, nodeId, silentMs }) => voter && nodeId !== quorum?.leaderId && (silentMs < 0 || silentMs > SILENT_VOTER_MS))
    .map(({ nodeId }) => nodeId);
  const troubles = [
    ...(quorum === null && mayDescribeNodes ? ["no controller leads, or none answers"] : []),
    ...troubleTexts(troubleCounts),
    ...partitionCountTexts(damaged, "has damaged records (see topic describe)", "have damaged records (see topic describe)"),
    ...(lowOnSpace.length > 0 ? [`${nodesAre("broker", lowOnSpace)} low on disk space (log.min.free.bytes)`] : []),
    ...(fenced.length > 0 ? [`${nodesAre("broker", fenced)} fenced`] : []),
    ...(silent.length > 0 ? [`${nodesAre("broker", silent)} not answering`] : []),
    ...(silentVoters.length > 0 ? [`${nodesAre("controller", silentVoters)} not answering the leader`] : []),
  ];
  const notOnPreferred = partitions.filter(needsPreferredElection).length;
  return {
    healthy: troubles.length > 0 ? false : missingRights.length > 0 ? null : true,
    topics: topics.length,
    partitions: partitions.length,
    offline: troubleCounts.offline,
    belowMinIsr: troubleCounts["below-min-isr"],
    underReplicated: troubleCounts["under-replicated"],
    reassigning: partitions.filter(({ adding, removing }) => adding.length + removing.length > 0).length,
    damaged,
    fenced,
    silent,
    lowOnSpace,
    draining,
    endingCertificates: directories.flatMap(({ nodeId, certificateEndsMs: endsMs }) =>
      endsMs !== undefined && endsMs - Date.now() < CERTIFICATE_WARNING_MS ? [{ nodeId, endsMs }] : [],
    ),
    silentVoters,
    longTransactions: transactions.filter(isLong),
    imbalancePercent: partitions.length === 0 ? 0 : Math.round((notOnPreferred * 1000) / partitions.length) / 10,
    troubles,
  };
}

function isLong({ state, startedMs, changedMs }: TransactionListing): boolean {
  // Only an open transaction has `startedMs`. A decided one is measured from its last change of state.
  if (startedMs !== null) return Date.now() - startedMs > LONG_OPEN_MS;
  return (state === "committing" || state === "aborting") && Date.now() - changedMs > LONG_ENDING_MS;
}

/** Begins a sentence: "broker 1 is", or "brokers 1, 2 are". */
function nodesAre(kind: string, ids: readonly number[]): string {
  return ids.length === 1 ? `${kind} ${ids[0]} is` : `${kind}s ${ids.join(", ")} are`;
}
