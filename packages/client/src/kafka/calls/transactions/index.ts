import { kafka } from "@ottla/protocol";
import type { Translations } from "../translation.ts";

export const transactionCalls: Translations = {
  /** For idempotent producers. Transactional ones send their own requests, because Kafka's transactions work differently. */
  async initProducerId(attempt) {
    const response = await attempt.request(
      kafka.apis.initProducerId,
      { transactionalId: null, transactionTimeoutMs: 0 },
      { maxVersion: 5 },
    );
    attempt.check(response.errorCode, "Cannot get a producer id");
    return { producerId: response.producerId, producerEpoch: response.producerEpoch, transactional: false };
  },
};
