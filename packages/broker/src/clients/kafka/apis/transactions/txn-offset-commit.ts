import { kafka, ProtocolError } from "@ottla/protocol";
import { defineApi } from "../../api.ts";
import { memberOf } from "../groups/group-errors.ts";
import { commitTopics } from "../groups/offset-commit.ts";
import { transactionContext } from "./transaction-error.ts";

/** From this version on, the request itself adds the group to the transaction (KIP-890). */
const FIRST_VERSION_THAT_ADDS_GROUP = 5;

/**
 * Handles Kafka's TxnOffsetCommit request: commits offsets as part of a transaction. They take effect when the transaction is committed.
 */
export const txnOffsetCommit = defineApi({
  api: kafka.apis.txnOffsetCommit,
  versions: [0, 6],
  async handle(broker, { version, context, body, pending }) {
    const { transactionalId, producerId, producerEpoch, groupId: group, generationId, memberId, groupInstanceId } = body;
    const producer = { transactionalId, producerId, producerEpoch };
    const addsGroup = version >= FIRST_VERSION_THAT_ADDS_GROUP;
    // The controllers coordinate groups and transactions. The broker relays the request to them, with the timeout that this context sets.
    const relayContext = transactionContext(broker.components, context);
    const topics = await commitTopics(broker, relayContext, body.topics, {
      api: "TxnOffsetCommit",
      version,
      group,
      retentionMs: 0, // 0 means that offsets.retention.minutes applies
      // Clients of Kafka before 2.5, and those without a group, do not name the member.
      member: generationId < 0 ? undefined : memberOf({ memberId, groupInstanceId, generationId }),
      transaction: producer,
      lease: addsGroup ? undefined : broker.lateRequests.leaseOf(pending.connection, producerId, group),
      // In older versions the producer has already added the group with AddOffsetsToTxn. If the group is in no open transaction, this
      // request has arrived after its transaction has ended. It must not begin a new transaction, because the producer would never end it.
      check: async () => {
        if (addsGroup) return;
        try {
          await broker.operations.call("joinTransaction", relayContext, {
            producer,
            partitions: [],
            group,
            onlyCheck: true,
            expectedNumber: 0,
          });
        } catch (cause) {
          if (!(cause instanceof ProtocolError) || cause.error !== "INVALID_TXN_STATE") throw cause;
          throw new ProtocolError("TRANSACTION_ABORTABLE", cause.message, { cause });
        }
      },
    });
    return { topics };
  },
});
