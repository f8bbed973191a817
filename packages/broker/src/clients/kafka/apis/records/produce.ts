import { requiredRights } from "@ottla/metadata";
import { invariantBroken, kafka, ProtocolError, type Uuid } from "@ottla/protocol";
import type { RequestContext } from "../../../../operations/context.ts";
import { type ProducePartition, type ProduceResults, releaseWhenAppended } from "../../../../operations/records/produce.ts";
import type { PendingRequest } from "../../../pending-request.ts";
import { CloseConnection, defineApi, type KafkaComponents, type KafkaRequest } from "../../api.ts";
import { wireCode } from "../../wire-error.ts";
import { ErrorTextBudget } from "../error-texts.ts";
import { checkItemCount } from "../limits.ts";
import { CurrentLeaders, errorByTopicName, topicIdOf } from "../topic-names.ts";

/** First version that carries record batches (KIP-98). Older versions carry message sets in formats that this broker does not accept. */
const FIRST_WITH_BATCHES = 3;
/** First version that may carry batches compressed with zstd (KIP-110). */
const FIRST_WITH_ZSTD = 7;
const ZSTD = 4;
/** First version that adds partitions to a transaction with their first batch (KIP-890). */
const FIRST_THAT_ADDS_PARTITIONS = 12;
/** First version that identifies topics by id, and not by name. */
const FIRST_WITH_TOPIC_IDS = 13;
/** The mask for the compression codec: the lowest three bits of a batch's attributes. */
const CODEC_BITS = 7;
/** Offset within a batch of the byte that contains the codec. */
const CODEC_AT = 22;

const NO_BYTES = new Uint8Array(0);

type Request = KafkaRequest<kafka.ProduceRequest>;

/**
 * The names or ids from the request that its response repeats. Only these are kept while the response waits for replicas, so that the
 * memory of the request can be freed.
 */
interface RequestedTopic {
  readonly name: string;
  readonly topicId: Uuid;
  readonly indexes: readonly number[];
}
type TopicAnswer = kafka.ProduceResponse["responses"][number];
type PartitionAnswer = TopicAnswer["partitionResponses"][number];

/**
 * Handles Kafka's Produce. Versions 0 to 2 are advertised only because librdkafka up to 2.11.0 does not compress otherwise (KAFKA-18659);
 * requests of these versions are refused.
 */
export const produce = defineApi<kafka.ProduceRequest, kafka.ProduceResponse>({
  api: kafka.apis.produce,
  versions: [0, 13],
  carriesRecords: true,
  /** The order of the appends is fixed when this returns; the promise waits for the acknowledgements. */
  handle(broker, request) {
    // `pending` accounts for the memory and other resources that the request holds until it is answered.
    request.pending.itemCount = checkItemCount("Produce", request.body.topicData, ({ partitionData }) => partitionData);
    const { version, context, body, pending } = request;
    const results = append(broker, request);
    releaseWhenAppended(request.message, results);
    if (body.acks === 0) return finishWithoutResponse(broker, results);
    const requested = body.topicData.map(({ name, topicId, partitionData }) => ({
      name,
      topicId,
      indexes: partitionData.map(({ index }) => index),
    }));
    const response = buildResponse(broker, version, context, requested, results);
    return pending.connection.softwareName === "ottla" ? withHeldTime(response, pending) : response;
  },
});

/** Appends the batches. The results are in the order of the request. */
function append(broker: KafkaComponents, received: Request): ProduceResults {
  const { operations, components } = broker;
  const { version, context, body, pending } = received;
  const { acks, timeoutMs } = body;
  const requestError = errorOfRequest(version);
  const partitions: ProducePartition[] = [];
  const hasTopicIds = version >= FIRST_WITH_TOPIC_IDS;
  for (const { name, topicId: requestedId, partitionData } of body.topicData) {
    const topicId = hasTopicIds ? requestedId : topicIdOf(components, name);
    const topic = hasTopicIds ? requestedId : name;
    for (const { index, records } of partitionData) {
      const batch = records ?? NO_BYTES;
      partitions.push({ topicId, topic, partition: index, records: batch, refusal: requestError ?? errorOfBatch(version, batch) });
    }
  }
  const producer = { transactionalId: body.transactionalId ?? "", addsPartitions: version >= FIRST_THAT_ADDS_PARTITIONS };
  const request = { acks, timeoutMs, bytes: pending.bytes, partitions, producer };
  return broker.kafkajs.recognize("produce", received)?.produce(received, request) ?? operations.call("produce", context, request);
}

async function buildResponse(
  { components, metrics }: KafkaComponents,
  version: number,
  context: RequestContext,
  requested: readonly RequestedTopic[],
  produced: ProduceResults,
): Promise<kafka.ProduceResponse> {
  const results = produced instanceof Promise ? await produced : produced;
  const leaders = new CurrentLeaders(components);
  const texts = new ErrorTextBudget();
  const responses: TopicAnswer[] = [];
  const hasTopicIds = version >= FIRST_WITH_TOPIC_IDS;
  let at = 0;
  for (const { name, topicId, indexes } of requested) {
    const partitionResponses: PartitionAnswer[] = [];
    for (const index of indexes) {
      const result = results[at++] ?? invariantBroken(`${results.length} results, and partition ${index} is number ${at}`);
      const error = "error" in result ? result.error : await result.acknowledged;
      if (error !== null) {
        metrics.countError("Produce", error.code);
        // A client that identifies topics by name does not know UNKNOWN_TOPIC_ID, so the error is translated. The translation also hides
        // from an unauthorized client whether the topic exists.
        const clientError = hasTopicIds ? error : errorByTopicName(components, context, requiredRights.produce, error, name);
        const currentLeader = leaders.currentLeader(error, hasTopicIds ? topicId : topicIdOf(components, name), index);
        partitionResponses.push({
          index,
          errorCode: wireCode(kafka.apis.produce.name, version, clientError.error),
          baseOffset: -1,
          errorMessage: texts.takeIfFits(clientError.message),
          // With these, Java's producer can distinguish the invalid records from those that were only in the same batch (KIP-467).
          recordErrors: error.records.map((batchIndex) => ({ batchIndex, batchIndexErrorMessage: null })),
          ...(currentLeader && { currentLeader }),
        });
      } else if (!("error" in result)) {
        // The condition always holds here; it only narrows the type of `result`.
        const { baseOffset, appendTimeMs: logAppendTimeMs, logStartOffset } = result;
        partitionResponses.push({ index, errorCode: 0, baseOffset, logAppendTimeMs, logStartOffset });
      }
    }
    responses.push({ name, topicId, partitionResponses });
  }
  return { responses, nodeEndpoints: leaders.endpoints(context) };
}

/** Tells Ottla's producer how much of its wait was not the time of its link. That includes the wait for earlier responses. */
async function withHeldTime(building: Promise<kafka.ProduceResponse>, pending: PendingRequest): Promise<kafka.ProduceResponse> {
  const { responses, nodeEndpoints = [] } = await building;
  await pending.whenEarlierAnswered();
  return { responses, nodeEndpoints, heldMs: pending.heldMs };
}

/** With acks=0 there is no response: closing the connection is the only way to report an error. */
async function finishWithoutResponse({ metrics }: KafkaComponents, results: ProduceResults): Promise<null> {
  let failure: ProtocolError | null = null;
  for (const result of await results) {
    const error = "error" in result ? result.error : await result.acknowledged;
    if (error === null) continue;
    metrics.countError("Produce", error.code);
    failure ??= error;
  }
  if (failure !== null) throw new CloseConnection(`A produce with acks=0 failed: ${failure.message}`, { cause: failure });
  return null;
}

function errorOfRequest(version: number): ProtocolError | null {
  if (version >= FIRST_WITH_BATCHES) return null;
  return new ProtocolError(
    "UNSUPPORTED_FOR_MESSAGE_FORMAT",
    `Cannot append the records of a produce request of version ${version}: only requests of version ${FIRST_WITH_BATCHES} and later carry record batches; use a client of Kafka 0.11 or later`,
    { notAppended: true },
  );
}

function errorOfBatch(version: number, batch: Uint8Array): ProtocolError | null {
  if (version >= FIRST_WITH_ZSTD || ((batch[CODEC_AT] ?? 0) & CODEC_BITS) !== ZSTD) return null;
  return new ProtocolError(
    "UNSUPPORTED_COMPRESSION_TYPE",
    `Cannot append a batch compressed with zstd that came in a produce request of version ${version}: zstd needs version ${FIRST_WITH_ZSTD} (Kafka 2.1)`,
    { notAppended: true },
  );
}
