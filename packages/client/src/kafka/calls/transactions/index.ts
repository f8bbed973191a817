import { kafka } from "@ottla/protocol";
import type { Translations } from "../translation.ts";

export const transactionCalls: Translations = {
  async initProducerId(attempt, { transactionalId, transactionTimeoutMs }) {
    const from = transactionalId === "" ? undefined : { transactionalId };
    const request = { transactionalId: from?.transactionalId ?? null, transactionTimeoutMs };
    const response = await attempt.request(kafka.apis.initProducerId, request, { to: from, maxVersion: 5 });
    attempt.check(response.errorCode, "Cannot get a producer id", from === undefined ? {} : { from });
    return { producerId: response.producerId, producerEpoch: response.producerEpoch, transactional: from !== undefined };
  },
};
