import { requiredRights } from "@ottla/metadata";
import { type ErrorName, kafka, type pb } from "@ottla/protocol";
import { authorizationError, requireRight } from "../../../../access/checks.ts";
import { defineApi, type KafkaComponents, type KafkaRequest } from "../../api.ts";
import { checkItemCount } from "../limits.ts";
import { countErrorAndGetCode } from "../response-errors.ts";
import { transactionContext, transactionError } from "./transaction-error.ts";

/** Handles Kafka's AddPartitionsToTxn request. Versions 4 and later are not supported, because only Kafka's brokers send them. */
export const addPartitionsToTxn = defineApi({
  api: kafka.apis.addPartitionsToTxn,
  versions: [0, 3],
  async handle(broker, request) {
    const { components, metrics } = broker;
    const { version, context, body } = request;
    const { transactionalId, producerId, producerEpoch } = body;
    checkItemCount("AddPartitionsToTxn", body.topics, ({ partitions }) => partitions);
    const idDenied = authorizationError(components, context, requiredRights.joinTransaction, "transactionalId", transactionalId);
    const deniedByTopic = new Map(
      body.topics.map(
        ({ name }) => [name, idDenied ?? authorizationError(components, context, requiredRights.joinTransaction, "topic", name)] as const,
      ),
    );
    const errorOf = (name: string, partition: number): ErrorName | null =>
      deniedByTopic.get(name)?.error ??
      (components.image.topicByName(name)?.partitions[partition] === undefined ? "UNKNOWN_TOPIC_OR_PARTITION" : null);
    // As in Kafka, either all partitions are added or none. If one is invalid, the valid ones get OPERATION_NOT_ATTEMPTED.
    const areAllValid = body.topics.every(({ name, partitions }) => partitions.every((partition) => errorOf(name, partition) === null));
    let error: ErrorName = areAllValid ? "NONE" : "OPERATION_NOT_ATTEMPTED";
    if (areAllValid) {
      const partitions = body.topics.map(({ name, partitions: indexes }) => ({
        topicId: components.image.topicByName(name)?.idBytes ?? new Uint8Array(16),
        partitions: [...indexes],
      }));
      const producer = { transactionalId, producerId, producerEpoch };
      await join(broker, request, producer, { partitions, group: "" }).catch((cause: unknown) => (error = transactionError(cause)));
    }
    const code = (name: ErrorName): number => countErrorAndGetCode(metrics, "AddPartitionsToTxn", version, name);
    return {
      resultsByTopic: body.topics.map(({ name, partitions }) => ({
        name,
        resultsByPartition: partitions.map((partitionIndex) => ({
          partitionIndex,
          partitionErrorCode: code(errorOf(name, partitionIndex) ?? error),
        })),
      })),
    };
  },
});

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
      await join(broker, request, producer, { partitions: [], group });
      return { errorCode: 0 };
    } catch (cause) {
      return { errorCode: countErrorAndGetCode(metrics, "AddOffsetsToTxn", version, transactionError(cause)) };
    }
  },
});

async function join(
  { operations, components, lateRequests }: KafkaComponents,
  { context, pending }: KafkaRequest<unknown>,
  producer: pb.TransactionalProducer,
  { partitions, group }: Pick<pb.JoinTransactionCommand, "partitions" | "group">,
): Promise<void> {
  const relayContext = transactionContext(components, context);
  await lateRequests.sendNumbered(pending.connection, producer, (expectedNumber) =>
    operations.call("joinTransaction", relayContext, { producer, partitions, group, onlyCheck: false, expectedNumber }),
  );
}
