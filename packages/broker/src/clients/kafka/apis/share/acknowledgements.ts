import { type ErrorName, errorName, type kafka, pb, ProtocolError, type Uuid, uuidFromBytes, uuidToBytes } from "@ottla/protocol";
import { withTimeout } from "../../../../operations/context.ts";
import type { KafkaComponents, KafkaRequest } from "../../api.ts";
import { topicPartitionKey } from "./topic-partition-key.ts";

/** Acknowledgements are answered within this time, so that clients do not time out (request.timeout.ms, 30 seconds). */
const TIMEOUT_MS = 20_000;

const { ACCEPT, RELEASE, REJECT, RENEW } = pb.ShareOutcome_Kind;
/**
 * The outcome for each of Kafka's acknowledge types, by its number. Type 0 is a gap, an offset without a record, and counts as accepted.
 */
const kindsByType = [ACCEPT, ACCEPT, RELEASE, REJECT, RENEW];

type Topics = kafka.ShareAcknowledgeRequest["topics"];
type Batch = Topics[number]["partitions"][number]["acknowledgementBatches"][number];

/** The result of the acknowledgements for one partition. */
export interface AcknowledgementResult {
  readonly topicId: Uuid;
  readonly partition: number;
  readonly error: ProtocolError | null;
}

/** Applies the acknowledgements of a request. For each partition either all of them are applied or none.
 * @throws ProtocolError when the request fails as a whole */
export async function acknowledge(
  { components, operations }: KafkaComponents,
  { context, body: { groupId, memberId, isRenewAck, topics } }: Pick<KafkaRequest<kafka.ShareAcknowledgeRequest>, "context" | "body">,
): Promise<AcknowledgementResult[]> {
  const requested = topics.flatMap(({ topicId, partitions }) =>
    partitions
      .filter(({ acknowledgementBatches }) => acknowledgementBatches.length > 0)
      .map(({ partitionIndex: partition, acknowledgementBatches }) => {
        const outcomes = outcomesOf(acknowledgementBatches, isRenewAck);
        return { topicId, partition, outcomes };
      }),
  );
  const valid = requested.flatMap(({ topicId, partition, outcomes }) =>
    outcomes instanceof ProtocolError ? [] : [{ topicId: uuidToBytes(topicId), partition, outcomes }],
  );
  const member = pb.ShareAcknowledgeCall.create({ group: groupId ?? "", memberId: memberId ?? "" });
  const call = { ...member, partitions: valid, ignoresFinishedStart: true };
  const { partitions: failed } =
    valid.length === 0 ? { partitions: [] } : await operations.call("shareAcknowledge", withTimeout(components, context, TIMEOUT_MS), call);
  const errors = new Map(
    failed.map(({ topicId, partition, errorCode, errorMessage }) => [
      topicPartitionKey(uuidFromBytes(topicId), partition),
      new ProtocolError(kafkaErrorName(errorCode), errorMessage),
    ]),
  );
  return requested.map(({ topicId, partition, outcomes }) => ({
    topicId,
    partition,
    error: outcomes instanceof ProtocolError ? outcomes : (errors.get(topicPartitionKey(topicId, partition)) ?? null),
  }));
}

/**
 * The only valid acknowledgement that the operation rejects with INVALID_REQUEST is a renewal that the group forbids. Kafka has another
 * error for that.
 */
function kafkaErrorName(errorCode: number): ErrorName {
  const name = errorName(errorCode);
  return name === "INVALID_REQUEST" ? "INVALID_RECORD_STATE" : name;
}

/** Reads the batches of acknowledgements for one partition, which must ascend and not overlap. */
function outcomesOf(batches: readonly Batch[], mayRenew: boolean): pb.ShareOutcome[] | ProtocolError {
  const outcomes: pb.ShareOutcome[] = [];
  let next = 0;
  for (const { firstOffset, lastOffset, acknowledgeTypes: types } of batches) {
    // A batch has either one type for all of its offsets, or one type for each offset.
    const hasSingleType = types.length === 1;
    if (firstOffset < next || lastOffset < firstOffset || (!hasSingleType && types.length !== lastOffset - firstOffset + 1))
      return invalid(
        `${types.length} acknowledgements for the offsets ${firstOffset} to ${lastOffset}: batches must ascend without overlap (this one may start at ${next}), and have one type or one for each offset`,
      );
    next = lastOffset + 1;
    for (const [at, type] of types.entries()) {
      const kind = kindsByType[type];
      if (kind === undefined) return invalid(`an acknowledgement of type ${type}; valid types are 0 to ${kindsByType.length - 1}`);
      if (kind === RENEW && !mayRenew) return invalid("acknowledgements that renew locks, but IsRenewAck is not set");
      const first = firstOffset + at;
      const previous = outcomes.at(-1);
      // Consecutive offsets of a batch with the same outcome are merged into one range.
      if (at > 0 && previous?.kind === kind) previous.lastOffset = first;
      else outcomes.push(pb.ShareOutcome.create({ firstOffset: first, lastOffset: hasSingleType ? lastOffset : first, kind }));
    }
  }
  return outcomes;
}

function invalid(what: string): ProtocolError {
  return new ProtocolError("INVALID_REQUEST", `The request has ${what}`);
}
