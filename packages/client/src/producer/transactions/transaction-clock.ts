/**
 * A logical clock that advances when a transaction begins, and at its first send. By this a consumer tells whether a transaction can have
 * results of a record. There is one for the process, because the consumer and the producer may belong to different clients.
 */
export const transactionClock: { now: number } = { now: 0 };
