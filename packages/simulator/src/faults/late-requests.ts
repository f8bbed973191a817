import { type Clock, type DialledConnection, NetworkError, type Random, type Reason } from "@ottla/host";
import { kafka } from "@ottla/protocol";

const { addOffsetsToTxn, addPartitionsToTxn, endTxn, produce, txnOffsetCommit } = kafka.apis;
const transactionKeys: ReadonlySet<number> = new Set(
  [addOffsetsToTxn, addPartitionsToTxn, endTxn, produce, txnOffsetCommit].map(({ key }) => key),
);
/** As long as a few transactions take. */
const LATE_MAX_MS = 1_500;
const reset: Reason = { kind: "reset", message: "the connection broke with a request on its way" };

export interface LateRequestOptions {
  readonly clock: Clock;
  readonly random: Random;
  /** One in this many requests of transactions is late. */
  readonly odds: number;
  isEnabled(): boolean;
}

/**
 * Breaks a Kafka client's connection at some requests of transactions, as a proxy may. The client notices immediately. The broker gets the
 * request later, and the end of the connection later still.
 */
export function withLateRequests(connection: DialledConnection, { clock, random, odds, isEnabled }: LateRequestOptions): DialledConnection {
  let isBroken = false;
  let onBroken = (): void => {};
  const broken = new Promise<void>((resolve) => (onBroken = resolve));
  const responses = connection.frames[Symbol.asyncIterator]();
  const noResponse = broken.then((): IteratorResult<Uint8Array> => ({ done: true, value: undefined }));
  return {
    frames: { [Symbol.asyncIterator]: () => ({ next: () => Promise.race([noResponse, responses.next()]) }) },
    traffic: connection.traffic,
    closed: Promise.race([connection.closed, broken.then(() => reset)]),
    close(reason) {
      if (!isBroken) connection.close(reason);
    },
    async send(frame) {
      if (isBroken) throw new NetworkError(reset);
      const request = Buffer.concat(frame);
      if (!isEnabled() || !transactionKeys.has(request.readInt16BE(0)) || random.below(odds) > 0) return connection.send(frame);
      isBroken = true;
      onBroken();
      clock.after(random.below(LATE_MAX_MS), () => {
        // The broker may have closed the connection meanwhile.
        connection.send([request]).catch(() => {});
        clock.after(random.below(LATE_MAX_MS), () => connection.close());
      });
    },
  };
}
