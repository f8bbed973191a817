import { ProtocolError, type Uuid, uuidFromBytes, uuidFromText, uuidToBytes } from "@ottla/protocol";
import type { CallLimits, Cluster } from "../../connection/cluster.ts";
import { withMaxSilence } from "../call-options.ts";
import type { Hindrance, Reassignment } from "./api.ts";

/** A broker that is silent for this long is treated as if it had reported no problem. */
const SILENCE_MS = 2_000;

/** A partition that is being reassigned (a "move"). */
export type MovingPartition = Omit<Reassignment, "hindered"> & { readonly topicId: string };

/**
 * Fills in `hindered` for each move: the reasons, such as a full disk, why its new replicas cannot catch up at present, as their brokers
 * report them.
 */
export async function withHindrances(cluster: Cluster, moves: readonly MovingPartition[], limits: CallLimits): Promise<Reassignment[]> {
  // The brokers in `waitingFor` are not live, so they are not asked.
  const asked = new Set(moves.flatMap(({ adding, waitingFor }) => adding.filter((nodeId) => !waitingFor.includes(nodeId))));
  const reasonsByBroker = new Map(
    await Promise.all([...asked].map(async (nodeId) => [nodeId, await fetchReasons(cluster, nodeId, moves, limits)] as const)),
  );
  return moves.map(({ topicId, ...move }) => ({
    ...move,
    hindered: move.adding.flatMap((nodeId): Hindrance[] => {
      const why = reasonsByBroker.get(nodeId)?.get(keyOf(uuidFromText(topicId), move.partition)) ?? "";
      return why === "" ? [] : [{ nodeId, why }];
    }),
  }));
}

function keyOf(topicId: Uuid, partition: number): string {
  return `${topicId}-${partition}`;
}

/** Asks a broker why its new replicas cannot catch up.
 * @returns the reasons by {@link keyOf}; empty for a replica that can catch up */
async function fetchReasons(
  cluster: Cluster,
  nodeId: number,
  moves: readonly MovingPartition[],
  limits: CallLimits,
): Promise<ReadonlyMap<string, string>> {
  const requested = moves.filter(({ adding }) => adding.includes(nodeId));
  const value = { partitions: requested.map(({ topicId, partition }) => ({ topicId: uuidToBytes(uuidFromText(topicId)), partition })) };
  try {
    const call = { case: "describeLogDirs", value } as const;
    const { partitions } = await cluster.call("describeLogDirs", call, { ...withMaxSilence(limits, SILENCE_MS), node: nodeId });
    return new Map(partitions.map(({ topicId, partition, hindered }) => [keyOf(uuidFromBytes(topicId), partition), hindered]));
  } catch (error) {
    if (!(error instanceof ProtocolError)) throw error;
    return new Map();
  }
}
