/** ListOffsets and DeleteRecords at an entry broker, which asks the leaders of the partitions that it does not lead. `here` is its own answer. */
import { errors, type pb } from "@ottla/protocol";
import type { RequestContext } from "../../operations/context.ts";
import type { LeaderCall, RelayComponents } from "./leader-requests.ts";

export function listOffsetsAtEntry(
  broker: RelayComponents,
  context: RequestContext,
  { isolation, partitions }: pb.ListOffsetsCall,
  here: pb.ListOffsetsAnswer,
): Promise<pb.ListOffsetsAnswer> {
  return completeAtLeaders(broker, partitions, here.partitions, {
    callFor: (led) => ({ case: "listOffsets", value: { isolation, partitions: led } }),
    resultsOf: (answer) => (answer.case === "listOffsets" ? answer.value.partitions : []),
    signal: context.signal,
  });
}

export function deleteRecordsAtEntry(
  broker: RelayComponents,
  context: RequestContext,
  { partitions }: pb.DeleteRecordsCall,
  here: pb.DeleteRecordsAnswer,
): Promise<pb.DeleteRecordsAnswer> {
  return completeAtLeaders(broker, partitions, here.partitions, {
    callFor: (led) => ({ case: "deleteRecords", value: { partitions: led } }),
    resultsOf: (answer) => (answer.case === "deleteRecords" ? answer.value.partitions : []),
    signal: context.signal,
    timeoutMs: Math.max(1, Math.ceil(context.deadlineMs - broker.components.clock.monotonicMs())),
    // The history of changes must name the client, not this broker.
    onBehalfOf: context,
  });
}

/**
 * Asks the leaders for the partitions that this broker has answered with NOT_LEADER_OR_FOLLOWER. Permissions are checked before
 * leadership, so the client may use these partitions. A partition keeps that error if its leader does not answer.
 */
async function completeAtLeaders<Query extends pb.TopicPartition, Result extends { readonly errorCode: number }>(
  { leaderRequests }: RelayComponents,
  queries: readonly Query[],
  here: readonly Result[],
  call: LeaderCall<Query, Result>,
): Promise<{ partitions: Result[] }> {
  const ledElsewhere = queries.filter((_, at) => here[at]?.errorCode === errors.NOT_LEADER_OR_FOLLOWER.code);
  const there = await leaderRequests.callLeaders(ledElsewhere, call);
  return { partitions: queries.map((query, at) => there.get(query) ?? (here[at] as Result)) };
}
