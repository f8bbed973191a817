import { kafka, type pb } from "@ottla/protocol";
import { defineApi } from "../../api.ts";
import { countErrorAndGetCode } from "../response-errors.ts";
import { transactionContext, transactionError } from "./transaction-error.ts";

/** First version whose response contains the producer's next epoch (KIP-890). */
const FIRST_VERSION_WITH_EPOCH = 5;

/** Handles Kafka's EndTxn request, which commits or aborts a producer's transaction. */
export const endTxn = defineApi({
  api: kafka.apis.endTxn,
  versions: [0, 5],
  async handle({ operations, components, metrics, lateRequests }, { version, context, body, pending }) {
    const { transactionalId, producerId, producerEpoch, committed: commit } = body;
    const producer = { transactionalId, producerId, producerEpoch };
    const relayContext = transactionContext(components, context);
    const endInSameEpoch = (expectedNumber: number): Promise<pb.EndTransactionReply> =>
      operations.call("endNumberedTransaction", relayContext, { producer, commit, raiseEpoch: false, expectedNumber });
    try {
      const next = await (version >= FIRST_VERSION_WITH_EPOCH
        ? operations.call("endTransaction", relayContext, { producer, commit })
        : lateRequests.sendNumbered(pending.connection, producer, endInSameEpoch));
      return { errorCode: 0, producerId: next.producerId, producerEpoch: next.producerEpoch };
    } catch (cause) {
      return { errorCode: countErrorAndGetCode(metrics, "EndTxn", version, transactionError(cause)) };
    }
  },
});
