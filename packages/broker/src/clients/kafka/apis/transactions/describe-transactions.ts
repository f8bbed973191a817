import { requiredRights } from "@ottla/metadata";
import { errors, kafka, pb, ProtocolError, uuidFromBytes } from "@ottla/protocol";
import { RE2JS } from "re2js";
import { messageOf } from "@ottla/host";
import { authorizationError } from "../../../../access/checks.ts";
import { defineApi } from "../../api.ts";
import { wireCode } from "../../wire-error.ts";
import { isCoordinatorFor } from "../groups/find-coordinator.ts";
import { distinctIds } from "../limits.ts";
import { countErrorAndGetCode } from "../response-errors.ts";
import { transactionContext, transactionError } from "./transaction-error.ts";

// The controllers keep the state of all transactions, so both handlers relay the request to them with `operations.call`.

/** Kafka's names of the transaction states, indexed by `pb.TransactionState`. */
const stateNames: readonly string[] = ["Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort"];
const unfinishedStates: readonly string[] = ["Ongoing", "PrepareCommit", "PrepareAbort"];
/** States that Kafka has and Ottla never uses. They are still valid in a filter. */
const kafkaOnlyStates: readonly string[] = ["Dead", "PrepareEpochFence"];

/** Lists the transactions that this broker coordinates. Clients ask every broker and merge the lists. */
export const listTransactions = defineApi({
  api: kafka.apis.listTransactions,
  versions: [0, 2],
  async handle({ operations, components, metrics }, { version, context, body }) {
    const { stateFilters, producerIdFilters, durationFilter, transactionalIdPattern } = body;
    const isCoordinatedHere = isCoordinatorFor(components, context);
    try {
      const pattern = transactionalIdPattern === null || transactionalIdPattern === "" ? null : compile(transactionalIdPattern);
      // `durationFilter` selects the transactions that have been open for at least so many milliseconds. A negative value selects all.
      const onlyUnfinished =
        durationFilter >= 0 || (stateFilters.length > 0 && stateFilters.every((state) => unfinishedStates.includes(state)));
      const { transactions } = await operations.call("describeTransactions", transactionContext(components, context), {
        transactionalIds: [],
        onlyUnfinished,
      });
      const beganBeforeMs = components.clock.wallMs() - durationFilter;
      const wanted = transactions.filter(
        ({ transactionalId, state, producerId, startedMs }) =>
          (stateFilters.length === 0 || stateFilters.includes(stateNames[state] ?? "")) &&
          (producerIdFilters.length === 0 || producerIdFilters.includes(producerId)) &&
          (durationFilter < 0 || (state === pb.TransactionState.ONGOING && startedMs <= beganBeforeMs)) &&
          (pattern === null || pattern.matches(transactionalId)) &&
          isCoordinatedHere(transactionalId),
      );
      return {
        errorCode: 0,
        unknownStateFilters: stateFilters.filter((state) => !stateNames.includes(state) && !kafkaOnlyStates.includes(state)),
        transactionStates: wanted.map(({ transactionalId, producerId, state }) => {
          return { transactionalId, producerId, transactionState: stateNames[state] ?? "" };
        }),
      };
    } catch (cause) {
      const reason = transactionError(cause);
      // NOT_COORDINATOR would not help the client, because the request names no transaction whose coordinator it could look up. On
      // COORDINATOR_LOAD_IN_PROGRESS it retries with this broker.
      const error = reason === "NOT_COORDINATOR" ? "COORDINATOR_LOAD_IN_PROGRESS" : reason;
      return {
        errorCode: countErrorAndGetCode(metrics, "ListTransactions", version, error),
        unknownStateFilters: [],
        transactionStates: [],
      };
    }
  },
});

/** Handles Kafka's DescribeTransactions request. Each transactional id gets its own result or error. */
export const describeTransactions = defineApi({
  api: kafka.apis.describeTransactions,
  versions: [0, 0],
  async handle({ operations, components, metrics }, { version, context, body }) {
    const transactionalIds = distinctIds("DescribeTransactions", body.transactionalIds);
    const emptyFields = {
      transactionState: "",
      transactionTimeoutMs: 0,
      transactionStartTimeMs: -1,
      producerId: -1,
      producerEpoch: -1,
      topics: [],
    };
    const failed = (transactionalId: string, errorCode: number): typeof emptyFields & { errorCode: number; transactionalId: string } => {
      metrics.countError("DescribeTransactions", errorCode);
      return { errorCode, transactionalId, ...emptyFields };
    };
    if (transactionalIds.length === 0) return { transactionStates: [] };
    try {
      const authorizationErrors = new Map(
        transactionalIds.map((id) => [
          id,
          authorizationError(components, context, requiredRights.describeTransactions, "transactionalId", id),
        ]),
      );
      const allowed = transactionalIds.filter((id) => !authorizationErrors.get(id));
      // The operation must not be called without ids, because it would describe all transactions.
      const { transactions } =
        allowed.length === 0
          ? { transactions: [] }
          : await operations.call("describeTransactions", transactionContext(components, context), {
              transactionalIds: allowed,
              onlyUnfinished: false,
            });
      const byTransactionalId = new Map(transactions.map((each) => [each.transactionalId, each]));
      return {
        transactionStates: transactionalIds.map((transactionalId) => {
          const refusal = authorizationErrors.get(transactionalId);
          if (refusal) return failed(transactionalId, refusal.code);
          const found = byTransactionalId.get(transactionalId);
          if (!found) return failed(transactionalId, errors.TRANSACTIONAL_ID_NOT_FOUND.code);
          const { state, timeoutMs, startedMs, producerId, producerEpoch, partitions } = found;
          return {
            errorCode: 0,
            transactionalId,
            transactionState: stateNames[state] ?? "",
            transactionTimeoutMs: timeoutMs,
            transactionStartTimeMs: startedMs === 0 ? -1 : startedMs,
            producerId,
            producerEpoch,
            topics: partitions.flatMap(({ topicId, partitions: indexes }) => {
              const topic = components.image.topic(uuidFromBytes(topicId))?.name;
              return topic === undefined ? [] : [{ topic, partitions: indexes }];
            }),
          };
        }),
      };
    } catch (cause) {
      const errorCode = wireCode("DescribeTransactions", version, transactionError(cause));
      return { transactionStates: transactionalIds.map((id) => failed(id, errorCode)) };
    }
  },
});

/** @throws ProtocolError INVALID_REGULAR_EXPRESSION */
function compile(pattern: string): RE2JS {
  try {
    return RE2JS.compile(pattern);
  } catch (cause) {
    const why = messageOf(cause);
    throw new ProtocolError(
      "INVALID_REGULAR_EXPRESSION",
      `Cannot look for transactional ids that match "${pattern.slice(0, 100)}": ${why}`,
    );
  }
}
