import { kafka, ProtocolError } from "@ottla/protocol";
import { messageOf } from "@ottla/host";
import { firstIdempotentEpoch } from "../../../kafkajs/recognize.ts";
import { defineApi, type KafkaComponents, type KafkaRequest } from "../../api.ts";
import { wireCode } from "../../wire-error.ts";
import { transactionContext, transactionError } from "./transaction-error.ts";

/** Handles Kafka's InitProducerId request, which gives an idempotent or a transactional producer its id and epoch. */
export const initProducerId = defineApi<kafka.InitProducerIdRequest, kafka.InitProducerIdResponse>({
  api: kafka.apis.initProducerId,
  versions: [0, 5],
  handle,
});

type Request = KafkaRequest<kafka.InitProducerIdRequest>;

async function handle(broker: KafkaComponents, request: Request): Promise<kafka.InitProducerIdResponse> {
  const { metrics, clientWarnings } = broker;
  const { version, body, context } = request;
  try {
    // A new producer sends -1 for both id and epoch. One that re-initializes (KIP-360) sends its current values for both.
    if (body.producerId < 0 !== body.producerEpoch < 0)
      throw new ProtocolError(
        "INVALID_REQUEST",
        `A producer that re-initializes must send both its id and its epoch, not id ${body.producerId} and epoch ${body.producerEpoch}`,
      );
    return {
      errorCode: 0,
      ...(await (body.transactionalId === null
        ? initIdempotent(broker, request)
        : initTransactional(broker, request, body.transactionalId))),
    };
  } catch (error) {
    // An idempotent producer's error is sent unchanged, because `initIdempotent` has already chosen its code. Others are mapped by
    // `transactionError`.
    const name = body.transactionalId === null && error instanceof ProtocolError ? error.error : transactionError(error);
    // An error that this version of the API does not know is replaced by an older one.
    const errorCode = wireCode(kafka.apis.initProducerId.name, version, name);
    metrics.countError("InitProducerId", errorCode);
    // The response has no field for the message, so it is logged here. Authorization failures are already logged by the ACL check.
    if (error instanceof ProtocolError && !error.retriable && !error.error.endsWith("AUTHORIZATION_FAILED"))
      clientWarnings.warn("transactional id", { peer: context.peer, clientId: context.clientId }, error.message);
    return { errorCode, producerId: -1, producerEpoch: -1 };
  }
}

/** Gives an idempotent producer a new id, even if it already has one. */
async function initIdempotent(
  { operations }: KafkaComponents,
  { context, body, pending }: Request,
): Promise<{ producerId: number; producerEpoch: number }> {
  try {
    const { producerId } = await operations.call("initProducerId", context, { transactionalId: "", transactionTimeoutMs: 0 });
    return { producerId, producerEpoch: firstIdempotentEpoch(pending.connection.softwareName, body.transactionTimeoutMs) };
  } catch (cause) {
    if (cause instanceof ProtocolError && cause.error === "CLUSTER_AUTHORIZATION_FAILED") throw cause;
    // The controllers are unavailable at the moment. Every client retries on COORDINATOR_LOAD_IN_PROGRESS.
    const text = `Cannot get a producer id at the moment: ${messageOf(cause)}`;
    throw new ProtocolError("COORDINATOR_LOAD_IN_PROGRESS", text, { cause });
  }
}

function initTransactional(
  { operations, components }: KafkaComponents,
  { context, body }: Request,
  transactionalId: string,
): Promise<{ producerId: number; producerEpoch: number }> {
  const { transactionTimeoutMs, producerId, producerEpoch } = body;
  // The id and epoch that a re-initializing producer has had until now.
  const former = producerId < 0 || producerEpoch < 0 ? undefined : { transactionalId, producerId, producerEpoch };
  return operations.call("initProducer", transactionContext(components, context), {
    transactionalId,
    former,
    timeoutMs: Math.max(0, transactionTimeoutMs),
  });
}
