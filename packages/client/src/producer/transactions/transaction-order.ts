/**
 * Numbers transactions from 1, in the order of their first sends. By this a consumer tells whether a transaction can have results of a
 * record. There is one count for the process, because the consumer and the producer may belong to different clients.
 */
export const transactionOrder: { latest: number } = { latest: 0 };
