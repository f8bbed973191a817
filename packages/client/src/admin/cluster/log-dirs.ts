import { type ErrorName, type pb, ProtocolError, shareHoldReasons, uuidFromBytes, uuidToText } from "@ottla/protocol";
import type { CallLimits, Cluster } from "../../connection/cluster.ts";
import { countdown, type RemainingLimits, withMaxSilence } from "../call-options.ts";
import { topicNames } from "../topics/resolve.ts";
import type { ClusterDescription, LogDirDescription, LogDirPartition, ShareGroupHold } from "./api.ts";
import { describeCluster } from "./cluster.ts";

const BROKER_SILENCE_MS = 10_000;
const unreachable: ReadonlySet<ErrorName> = new Set<ErrorName>(["NETWORK_EXCEPTION", "REQUEST_TIMED_OUT"]);

type NodeDirectory = pb.DescribeLogDirsAnswer & { readonly nodeId: number };

/** Asks brokers for their log directories, and adds the topic names. All requests share one timeout.
 * @param nodes the brokers to ask; undefined for every live broker that can be reached */
export async function describeLogDirs(
  cluster: Cluster,
  nodes: readonly number[] | undefined,
  limits: CallLimits,
): Promise<LogDirDescription[]> {
  const remainingLimits = countdown(cluster, limits);
  const found =
    nodes === undefined
      ? await directoriesOfLive(cluster, await describeCluster(cluster, remainingLimits()), remainingLimits())
      : (await Promise.all(nodes.map((nodeId) => directoriesOf(cluster, nodeId, remainingLimits())))).flat();
  const ids = found.flatMap(({ partitions }) => partitions.map(({ topicId }) => uuidFromBytes(topicId)));
  const names = await topicNames(cluster, ids, remainingLimits());
  return found.map(({ partitions, nearLimits, shareGroupHolds, ...directory }) => ({
    ...directory,
    ...(nearLimits.length > 0 && { nearLimits }),
    ...(shareGroupHolds.length > 0 && { shareGroupHolds: shareGroupHolds.map(describeShareGroupHold) }),
    partitions: partitions.map(({ topicId, inDoubt, gaps, ...partition }) => {
      const id = uuidFromBytes(topicId);
      return {
        topic: names.get(id) ?? null,
        topicId: uuidToText(id),
        ...partition,
        ...(inDoubt.length > 0 && { inDoubt }),
        ...(gaps && { gaps: gaps.ranges.map(describeGap) }),
      };
    }),
  }));
}

/** A reason from a later release counts as "behind", which suggests deleting nothing. */
function describeShareGroupHold({ group, topic, reason, dueMs }: pb.ShareGroupHold): ShareGroupHold {
  return { group, topic, reason: shareHoldReasons.find((known) => known === reason) ?? "behind", ...(dueMs !== undefined && { dueMs }) };
}

function describeGap({ from, until, lost, givenUp, file }: pb.LogGap): NonNullable<LogDirPartition["gaps"]>[number] {
  const unreadable = lost ? "lost" : "damaged";
  return { from, until, state: givenUp ? "given-up" : unreadable, file: file === "" ? null : file };
}

async function directoriesOfLive(cluster: Cluster, { nodes }: ClusterDescription, remaining: RemainingLimits): Promise<NodeDirectory[]> {
  // The other half of the time is for finding the names of the topics.
  const limits = withMaxSilence({ ...remaining, timeoutMs: remaining.timeoutMs / 2 }, BROKER_SILENCE_MS);
  const live = nodes.filter(({ broker, fenced }) => broker && !fenced);
  const found = await Promise.all(
    live.map(async ({ nodeId }) => {
      try {
        return await directoriesOf(cluster, nodeId, limits);
      } catch (error) {
        if (!(error instanceof ProtocolError) || !unreachable.has(error.error)) throw error;
        cluster.logger.warn({ nodeId, error: error.message }, "a broker did not describe its log directory and is left out");
        return [];
      }
    }),
  );
  return found.flat();
}

async function directoriesOf(cluster: Cluster, nodeId: number, limits: CallLimits): Promise<NodeDirectory[]> {
  await cluster.detectTraits(limits);
  const directories = await cluster.retry("describeLogDirs", { ...limits, node: nodeId }, (transport, attempt) =>
    transport.describeLogDirs(attempt),
  );
  return directories.map((directory) => ({ nodeId, ...directory }));
}
