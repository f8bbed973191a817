import { requiredRights } from "@ottla/metadata";
import { type ErrorName, kafka, type pb } from "@ottla/protocol";
import { authorizationError, requireRight } from "../../../../access/checks.ts";
import type { RequestContext } from "../../../../operations/context.ts";
import { defineApi, type KafkaComponents, type KafkaRequest } from "../../api.ts";
import { checkItemCount } from "../limits.ts";
import { countErrorAndGetCode } from "../response-errors.ts";
import { transactionContext, transactionError } from "./transaction-error.ts";

/**
 * From this version on, a request can name several transactions (KIP-890). In Kafka these versions are meant for requests between brokers,
 * and need ClusterAction. Ottla requires the producer's permissions instead, because the producer of @platformatic/kafka sends the highest
 * version that a broker lists.
 */
const FIRST_WITH_SEVERAL_TRANSACTIONS = 4;
/** Each transaction costs its own authorization and its own request to the controllers. A producer names only one. */
const TRANSACTIONS_MAX = 1_000;

/** The partitions that a request names for one producer. With `verifyOnly` it only asks whether they are in the open transaction. */
interface Addition extends pb.TransactionalProducer {
  readonly verifyOnly: boolean;
  readonly topics: readonly { readonly name: string; readonly partitions: readonly number[] }[];
}

interface TopicResult {
  readonly name: string;
  readonly resultsByPartition: readonly { readonly partitionIndex: number; readonly partitionErrorCode: number }[];
}

/** Handles Kafka's AddPartitionsToTxn request. */
export const addPartitionsToTxn = defineApi({
  api: kafka.apis.addPartitionsToTxn,
  versions: [0, 5],
  async handle(broker, request) {
    const { version, body } = request;
    // All transactions of the request share one deadline.
    const context = transactionContext(broker.components, request.context);
    if (version < FIRST_WITH_SEVERAL_TRANSACTIONS) {
      checkItemCount("AddPartitionsToTxn", body.topics, ({ partitions }) => partitions);
      return { resultsByTopic: await addPartitions(broker, { ...request, context }, { ...body, verifyOnly: false }) };
    }
    checkItemCount("AddPartitionsToTxn", body.transactions, () => [], TRANSACTIONS_MAX);
    checkItemCount(
      "AddPartitionsToTxn",
      body.transactions.flatMap(({ topics }) => topics),
      ({ partitions }) => partitions,
    );
    const resultsByTransaction = [];
    for (const addition of body.transactions) {
      const topicResults = await addPartitions(broker, { ...request, context }, addition);
      resultsByTransaction.push({ transactionalId: addition.transactionalId, topicResults });
    }
    return { resultsByTransaction };
  },
});

/** Adds or verifies the partitions of one transaction. */
async function addPartitions(
  broker: KafkaComponents,
  request: KafkaRequest<unknown>,
  { transactionalId, producerId, producerEpoch, verifyOnly, topics }: Addition,
): Promise<TopicResult[]> {
  const { components, metrics } = broker;
  const producer = { transactionalId, producerId, producerEpoch };
  const { version, context } = request;
  const idDenied = authorizationError(components, context, requiredRights.joinTransaction, "transactionalId", transactionalId);
  const found = topics.map(({ name, partitions }) => {
    const topic = components.image.topicByName(name);
    const denied = idDenied ?? authorizationError(components, context, requiredRights.joinTransaction, "topic", name);
    const errorOf = (partition: number): ErrorName | null =>
      denied?.error ?? (topic?.partitions[partition] === undefined ? "UNKNOWN_TOPIC_OR_PARTITION" : null);
    return { name, topicId: topic?.idBytes ?? new Uint8Array(16), partitions: [...partitions], errorOf };
  });
  // As in Kafka, either all partitions are added or none. If one is invalid, the valid ones get OPERATION_NOT_ATTEMPTED.
  const areAllValid = found.every(({ partitions, errorOf }) => partitions.every((partition) => errorOf(partition) === null));
  let sharedError: ErrorName | null = areAllValid ? null : "OPERATION_NOT_ATTEMPTED";
  if (areAllValid && !verifyOnly) {
    const partitions = found.map(({ topicId, partitions: indexes }) => ({ topicId, partitions: indexes }));
    sharedError = await join(broker, request, producer, { partitions, group: "" }).then(() => "NONE" as const, transactionError);
  }
  const results: TopicResult[] = [];
  for (const { name, topicId, partitions, errorOf } of found) {
    const resultsByPartition = [];
    for (const partition of partitions) {
      const error: ErrorName = errorOf(partition) ?? sharedError ?? (await verify(broker, context, producer, { topicId, partition }));
      // Only NONE and TRANSACTION_ABORTABLE are about one partition. Any other result is about the producer or the controllers, so it
      // applies to the remaining partitions too.
      if (areAllValid && error !== "NONE" && error !== "TRANSACTION_ABORTABLE") sharedError = error;
      const partitionErrorCode = countErrorAndGetCode(metrics, "AddPartitionsToTxn", version, error);
      resultsByPartition.push({ partitionIndex: partition, partitionErrorCode });
    }
    results.push({ name, resultsByPartition });
  }
  return results;
}

/** @returns NONE if the partition is part of the producer's open transaction, and TRANSACTION_ABORTABLE if it is not */
async function verify(
  { operations }: KafkaComponents,
  context: RequestContext,
  producer: pb.TransactionalProducer,
  { topicId, partition }: pb.TopicPartition,
): Promise<ErrorName> {
  const partitions = [{ topicId, partitions: [partition] }];
  try {
    await operations.call("joinTransaction", context, { producer, partitions, group: "", onlyCheck: true, expectedNumber: 0 });
    return "NONE";
  } catch (cause) {
    const error = transactionError(cause);
    return error === "INVALID_TXN_STATE" ? "TRANSACTION_ABORTABLE" : error;
  }
}

/** Handles Kafka's AddOffsetsToTxn request, which adds a consumer group to the producer's transaction. */
export const addOffsetsToTxn = defineApi({
  api: kafka.apis.addOffsetsToTxn,
  versions: [0, 4],
  async handle(broker, request) {
    const { components, metrics } = broker;
    const { version, context, body } = request;
    const { transactionalId, producerId, producerEpoch, groupId: group } = body;
    const producer = { transactionalId, producerId, producerEpoch };
    try {
      requireRight(components, context, requiredRights.joinTransaction, "transactionalId", transactionalId);
      requireRight(components, context, requiredRights.joinTransaction, "group", group);
      await join(broker, { ...request, context: transactionContext(components, context) }, producer, { partitions: [], group });
      return { errorCode: 0 };
    } catch (cause) {
      return { errorCode: countErrorAndGetCode(metrics, "AddOffsetsToTxn", version, transactionError(cause)) };
    }
  },
});

async function join(
  { operations, lateRequests }: KafkaComponents,
  { context, pending }: KafkaRequest<unknown>,
  producer: pb.TransactionalProducer,
  { partitions, group }: Pick<pb.JoinTransactionCommand, "partitions" | "group">,
): Promise<void> {
  await lateRequests.sendNumbered(pending.connection, producer, (expectedNumber) =>
    operations.call("joinTransaction", context, { producer, partitions, group, onlyCheck: false, expectedNumber }),
  );
}
