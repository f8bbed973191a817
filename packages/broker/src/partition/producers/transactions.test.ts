import { expect, test } from "vitest";
import { batchOf, beginTransaction, endTransaction, openRig, transactional } from "../partition.test.kit.ts";
import { decodeProducerSnapshot, encodeProducerSnapshot } from "./producer-snapshot.ts";
import { Producers } from "./producers.ts";
import { Transactions } from "./transactions.ts";

test("a replica without readers forgets transactions whose end markers are committed", () => {
  const transactions = new Transactions();
  transactions.begin(1, 0);
  for (let offset = 1; offset < 100_000; offset += 2) {
    transactions.begin(2, offset);
    transactions.end(2, offset + 1, true);
    transactions.pruneDecided(offset + 1);
  }
  expect(transactions.undecided.length).toBeLessThan(200);
  expect(transactions.stableOffset(100_001)).toBe(0);
  transactions.end(1, 100_001, true);
  // The end of the last transaction is not committed yet.
  expect([transactions.stableOffset(100_000), transactions.stableOffset(100_002)]).toEqual([0, 100_002]);
});

test("aborted transactions are found by their offsets, also after older ones are forgotten and a snapshot is read", () => {
  const producers = new Producers();
  const all = Array.from({ length: 100 }, (_, at) => ({
    producerId: 2 ** 40 + at,
    firstOffset: 2 ** 52 + 2 * at,
    endOffset: 2 ** 52 + 2 * at + 1,
  }));
  const abort = ({ transactions }: Producers, some: typeof all): void => {
    for (const { producerId, firstOffset, endOffset } of some) {
      transactions.begin(producerId, firstOffset);
      transactions.end(producerId, endOffset, false);
    }
  };
  abort(producers, all.slice(0, 50));
  producers.transactions.aborted.forgetBelow(2 ** 52 + 21);
  abort(producers, all.slice(50, 75));
  const read = decodeProducerSnapshot(encodeProducerSnapshot(2 ** 52 + 150, producers)).producers;
  abort(read, all.slice(75));
  expect(read.transactions.abortedWithin(0, Infinity)).toMatchObject(all.slice(10));
  expect(read.transactions.abortedWithin(2 ** 52 + 41, 2 ** 52 + 46)).toMatchObject(all.slice(20, 23));
});

test("records of a transaction whose end marker was lost do not become part of the producer's next one", async () => {
  const rig = await openRig();
  await beginTransaction(rig, 1);
  const { producerId } = transactional;
  const batch = batchOf(rig.host, { producerId, epoch: 1, sequence: 0, isTransactional: true });
  const options = { acks: -1, timeoutMs: 1_000, nowMs: rig.host.clock.wallMs(), transaction: 1 };
  const { baseOffset, acknowledged } = rig.partition.produce(batch, options);
  expect([baseOffset, await rig.run(acknowledged)]).toEqual([2, null]);
  expect(rig.partition.producers.openSince(producerId)).toBe(2);
  await endTransaction(rig, 1, true, 1);
  expect(rig.partition.producers.abortedWithin(0, 4)).toMatchObject([{ producerId, firstOffset: 0, endOffset: 1 }]);
  expect(rig.partition.lastStableOffset).toBe(4);
});

test.each([
  { producerEpoch: 1, number: 0 },
  { producerEpoch: 1, number: 3 },
  { producerEpoch: 2, number: 0 },
])(
  "a late end marker does not end a later epoch's transaction (epoch $producerEpoch, number $number)",
  async ({ producerEpoch, number }) => {
    for (const committed of [true, false]) {
      const rig = await openRig();
      const batch = batchOf(rig.host, { producerId: transactional.producerId, epoch: 2, sequence: 0, isTransactional: true });
      await rig.run(
        rig.partition.produce(batch, { acks: -1, timeoutMs: 1_000, nowMs: rig.host.clock.wallMs(), transaction: 1 }).acknowledged,
      );
      await endTransaction(rig, number, !committed, producerEpoch);
      expect([rig.partition.log.endOffset, rig.partition.lastStableOffset]).toEqual([1, 0]);
      await endTransaction(rig, 0, committed, 3);
      expect([rig.partition.lastStableOffset, rig.partition.producers.abortedWithin(0, 2).length]).toEqual([2, committed ? 0 : 1]);
    }
  },
);
