import { requiredRights } from "@ottla/metadata";
import { type pb, ProtocolError, type Uuid, uuidFromBytes, errorFields } from "@ottla/protocol";
import { topicAuthorizer } from "../../access/checks.ts";
import type { Leader } from "../../partition/leader/leader.ts";
import { EARLIEST, type FoundOffset, listOffset } from "../../partition/reading/list-offsets.ts";
import { type Isolation, isolationOf } from "../../partition/reading/readable.ts";
import { recordAt } from "../../partition/reading/record-at.ts";
import { mapInTurns } from "../../bulk.ts";
import type { Components } from "../components.ts";
import type { RequestContext } from "../context.ts";
import { asProtocolError, findPartition, leaderHint, isNotLeaderError } from "../find-partition.ts";
import { confirmLeaders } from "./confirm-leaders.ts";

/** How long a request waits for tiered storage. A lookup by offset serves only the lag in seconds, which must not hold up the rest. */
const TIME_LOOKUP_WAIT_MS = 10_000;
const OFFSET_LOOKUP_WAIT_MS = 1000;

interface Lookup {
  readonly query: pb.ListOffsetsPartition;
  readonly found: FoundOffset | ProtocolError;
  /** Set if the result depends on where the log ends. It holds only if this leader had not been replaced. */
  readonly leader?: Leader;
}

/**
 * ListOffsets. Handles one partition after the other: reading compressed batches takes time, and a request for many partitions must not
 * block other requests.
 * @throws the reason of the context's signal when the client disconnects
 */
export async function listOffsets(
  components: Components<"access" | "askBroker" | "clock" | "codecs" | "controllerLink" | "image" | "nodeId" | "partitions">,
  context: RequestContext,
  { partitions, isolation }: pb.ListOffsetsCall,
): Promise<pb.ListOffsetsAnswer> {
  const authorizationErrorFor = topicAuthorizer(components, context, requiredRights.listOffsets);
  // `mapInTurns` spreads a long list over several turns of the event loop.
  const earlyErrors = await mapInTurns(components.clock, partitions, ({ topicId: idBytes, partition }) => {
    const topicId = uuidFromBytes(idBytes);
    return authorizationErrorFor?.(topicId) ?? missingReplicaError(components, topicId, partition);
  });
  const lookups: Lookup[] = [];
  const startedMs = components.clock.monotonicMs();
  for (const [i, query] of partitions.entries()) {
    context.signal.throwIfAborted();
    const found = earlyErrors[i];
    lookups.push(found ? { query, found } : await listOne(components, query, isolationOf(isolation), startedMs));
  }
  const confirmed = await confirmLeaders(components, new Set(lookups.flatMap(({ leader }) => leader ?? [])), context.signal);
  return {
    partitions: await mapInTurns(components.clock, lookups, ({ query, found, leader }) =>
      toListedOffset(components, query, leader === undefined || confirmed.has(leader) ? found : unconfirmedError(leader)),
    ),
  };
}

function unconfirmedError({ replica: { name, environment } }: Leader): ProtocolError {
  return new ProtocolError(
    "NOT_LEADER_OR_FOLLOWER",
    `Node ${environment.nodeId} cannot confirm that it still leads ${name}, so another node may have more records: refresh the metadata and try again`,
  );
}

function toListedOffset(
  components: Components<"image" | "nodeId" | "partitions">,
  { topicId, partition }: pb.ListOffsetsPartition,
  found: FoundOffset | ProtocolError,
): pb.ListedOffset {
  if (!(found instanceof ProtocolError)) return { topicId, partition, errorCode: 0, errorMessage: "", ...found, leader: undefined };
  const leader = isNotLeaderError(found) ? leaderHint(components, uuidFromBytes(topicId), partition) : undefined;
  return { topicId, partition, ...errorFields(found), offset: -1, timestamp: -1, leaderEpoch: -1, leader };
}

/** The error if this broker has no replica of the partition; null if it has one. */
function missingReplicaError(
  components: Components<"image" | "nodeId" | "partitions">,
  topicId: Uuid,
  partition: number,
): ProtocolError | null {
  try {
    findPartition(components, topicId, partition);
    return null;
  } catch (error) {
    return asProtocolError(error);
  }
}

async function listOne(
  components: Components<"clock" | "codecs" | "image" | "nodeId" | "partitions">,
  query: pb.ListOffsetsPartition,
  isolation: Isolation,
  startedMs: number,
): Promise<Lookup> {
  const { topicId, partition: index, timestamp, leaderEpoch, atOffset } = query;
  try {
    const partition = findPartition(components, uuidFromBytes(topicId), index);
    const leader = partition.requireLeader(leaderEpoch);
    // With `atOffset` the client looks up the record at an offset, instead of the offset for a timestamp.
    const found =
      atOffset === undefined
        ? await listOffset(partition, timestamp, leaderEpoch, isolation, components, startedMs + TIME_LOOKUP_WAIT_MS)
        : await recordAt(partition, atOffset, leaderEpoch, isolation, components, startedMs + OFFSET_LOOKUP_WAIT_MS);
    return atOffset === undefined && timestamp === EARLIEST ? { query, found } : { query, found, leader };
  } catch (error) {
    return { query, found: asProtocolError(error) };
  }
}
