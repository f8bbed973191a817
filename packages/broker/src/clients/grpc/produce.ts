import type { Frame } from "@ottla/host";
import { assert, pb, type ProtocolError, uuidFromBytes } from "@ottla/protocol";
import { isBroker } from "../../authentication/identity.ts";
import type { RequestMetrics } from "../../metrics/requests.ts";
import { type ProduceResults, releaseWhenAppended } from "../../operations/records/produce.ts";
import type { HandlerComponents } from "../client-protocol.ts";
import { produceComparingSequences } from "../kafkajs/reused-sequence.ts";
import type { PendingRequest } from "../pending-request.ts";

/**
 * The fields of the request that the response repeats. Only these are kept while the response waits for replicas, so that the memory of the
 * batches can be freed.
 */
interface RepeatedFields extends Pick<pb.ProduceRequest, "correlationId" | "acks"> {
  readonly partitions: readonly Pick<pb.ProducePartition, "topicId" | "partition">[];
}

/** Appends the batches, then answers when they are acknowledged. */
export function produce(broker: HandlerComponents, frame: Uint8Array, request: PendingRequest): Promise<Frame | null> {
  request.name = "Produce";
  const { correlationId, acks, timeoutMs, partitions, transactionalId } = pb.ProduceRequest.decode(frame);
  request.itemCount = partitions.length;
  const batches = partitions.map(({ topicId: bytes, partition, records }) => {
    const topicId = uuidFromBytes(bytes);
    // Clients over gRPC name topics by their ids alone.
    return { topicId, topic: topicId, partition, records, refusal: null };
  });
  const isFromBroker = isBroker(request.context.principal);
  const call = {
    acks,
    timeoutMs,
    bytes: request.bytes,
    partitions: batches,
    // A broker has no transactions of its own. It forwards for a Kafka client, which must have added the partitions itself.
    producer: { transactionalId, addsPartitions: !isFromBroker },
  };
  const produced = isFromBroker
    ? produceComparingSequences(broker, request.context, call)
    : broker.operations.call("produce", request.context, call);
  // The ids are copied: they are views of the whole request.
  const repeated = partitions.map(({ topicId, partition }) => ({ topicId: topicId.slice(), partition }));
  releaseWhenAppended(frame, produced);
  return respond(broker.metrics, request, { correlationId, acks, partitions: repeated }, produced);
}

/** @throws ProtocolError for a batch sent with acks=0: it has no response, so closing the session is the only way to report an error */
async function respond(
  metrics: RequestMetrics,
  request: PendingRequest,
  { correlationId, acks, partitions }: RepeatedFields,
  produced: ProduceResults,
): Promise<Frame | null> {
  const outcomes = await produced;
  const responses: pb.ProducedPartition[] = [];
  let failure: ProtocolError | null = null;
  for (let i = 0; i < partitions.length; i++) {
    const partition = partitions[i];
    const outcome = outcomes[i];
    assert(partition !== undefined && outcome !== undefined, `${outcomes.length} outcomes for ${partitions.length} batches`);
    const refused = "error" in outcome;
    const error = refused ? outcome.error : await outcome.acknowledged;
    if (error !== null) metrics.countError("Produce", error.code);
    failure ??= error;
    responses.push({
      topicId: partition.topicId,
      partition: partition.partition,
      errorCode: error?.code ?? 0,
      errorMessage: error?.message ?? "",
      errorDetails: error?.details,
      notAppended: refused && outcome.outcome === "not-appended",
      baseOffset: refused || error !== null ? -1 : outcome.baseOffset,
      logAppendTimeMs: refused || error !== null ? -1 : outcome.appendTimeMs,
      logStartOffset: refused ? -1 : outcome.logStartOffset,
      leader: refused ? outcome.leader : undefined,
    });
  }
  if (acks !== 0) return [pb.ProduceResponse.encode({ correlationId, partitions: responses, heldMs: request.heldMs })];
  if (failure !== null) throw failure;
  return null;
}
