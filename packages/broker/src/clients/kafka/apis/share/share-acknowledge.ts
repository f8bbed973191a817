import { kafka, ProtocolError } from "@ottla/protocol";
import type { KafkaComponents, KafkaRequest } from "../../api.ts";
import { checkItemCount } from "../limits.ts";
import { noError, ResponseErrors } from "../response-errors.ts";
import { CurrentLeaders } from "../topic-names.ts";
import { acknowledge } from "./acknowledgements.ts";
import { shareError } from "./share-errors.ts";
import { checkMember, endSession, lockDurationMs } from "./share-members.ts";
import { INITIAL_EPOCH, FINAL_EPOCH, type ShareSessions } from "./share-sessions.ts";

/** Handles ShareAcknowledge: applies acknowledgements that a share consumer sends without a fetch. */
export async function handleShareAcknowledge(
  sessions: ShareSessions,
  broker: KafkaComponents,
  request: KafkaRequest<kafka.ShareAcknowledgeRequest>,
): Promise<kafka.ShareAcknowledgeResponse> {
  const { components } = broker;
  const { version, context, body } = request;
  checkItemCount("ShareAcknowledge", body.topics, ({ partitions }) => partitions);
  const errors = new ResponseErrors(broker, kafka.apis.shareAcknowledge, version);
  const group = body.groupId ?? "";
  const member = body.memberId ?? "";
  try {
    // Checks that share groups are supported, that the client may read from the group, and that both ids are valid.
    checkMember(components, context, group, member);
    if (body.shareSessionEpoch === INITIAL_EPOCH)
      throw new ProtocolError("INVALID_SHARE_SESSION_EPOCH", "ShareAcknowledge cannot open a share session: send a ShareFetch first");
    // Both calls throw if the member has no session. `advanceSession` also checks and advances the epoch.
    if (body.shareSessionEpoch === FINAL_EPOCH) sessions.get(group, member);
    else sessions.advanceSession({ group, member, epoch: body.shareSessionEpoch }, context.signal);
    const acknowledged = await acknowledge(broker, request);
    if (body.shareSessionEpoch === FINAL_EPOCH) endSession(sessions, components, group, member);
    // Supplies the hints that tell a client which broker leads a partition now (KIP-951).
    const leaders = new CurrentLeaders(components);
    const responses = [...Map.groupBy(acknowledged, (each) => each.topicId)].map(([topicId, ofTopic]) => ({
      topicId,
      partitions: ofTopic.map(({ partition: partitionIndex, error }) => ({
        partitionIndex,
        ...(error === null ? noError : errors.fromError(shareError(error))),
        currentLeader: (error && leaders.currentLeader(error, topicId, partitionIndex)) ?? {},
      })),
    }));
    return {
      ...noError,
      acquisitionLockTimeoutMs: lockDurationMs(components, group),
      responses,
      nodeEndpoints: leaders.endpoints(context),
    };
  } catch (error) {
    return { ...errors.fromCaught(error), responses: [], nodeEndpoints: [] };
  }
}
