import { errors, pb, services, uuidFromBytes } from "@ottla/protocol";
import type { RequestContext } from "../../../operations/context.ts";
import type { KafkaComponents } from "../api.ts";
import { leaderOf } from "./leader-requests.ts";

/** A leader may need 10 s for a lookup in tiered storage. */
const TIMEOUT_MS = 15_000;

/** ListOffsets for a client whose entry broker this is. A partition keeps NOT_LEADER_OR_FOLLOWER if its leader does not answer. */
export async function listOffsetsAtEntry(
  { operations, components, leaderRequests }: KafkaComponents,
  context: RequestContext,
  { isolation, partitions }: pb.ListOffsetsCall,
): Promise<pb.ListOffsetsAnswer> {
  // This call also checks the client's rights, which the leaders cannot do: they see only this broker.
  const listed = [...(await operations.call("listOffsets", context, { isolation, partitions })).partitions];
  const ledElsewhere = partitions
    .map((query, at) => ({ query, at, topicId: uuidFromBytes(query.topicId), partition: query.partition }))
    .filter(({ at }) => listed[at]?.errorCode === errors.NOT_LEADER_OR_FOLLOWER.code);
  const lookups = Array.from(
    Map.groupBy(ledElsewhere, (each) => leaderOf(components, each)),
    async ([leader, asked]): Promise<void> => {
      if (leader < 0 || leader === components.nodeId) return;
      const call = { case: "listOffsets", value: { isolation, partitions: asked.map(({ query }) => query) } } as const;
      const message = [pb.CallRequest.encode({ correlationId: 1, timeoutMs: TIMEOUT_MS, call })];
      const request = { leader, partitions: asked, service: services.call, message, silenceMs: TIMEOUT_MS, signal: context.signal };
      const response = await leaderRequests.ask(request);
      const answer = response === null ? null : pb.CallResponse.decode(response).answer;
      if (answer?.case !== "listOffsets") return;
      for (const [i, { at }] of asked.entries()) listed[at] = answer.value.partitions[i] as pb.ListedOffset;
    },
  );
  await Promise.all(lookups);
  return { partitions: listed };
}
