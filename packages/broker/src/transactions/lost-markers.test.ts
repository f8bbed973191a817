import { silentLogger } from "@ottla/host";
import { pb, ProtocolError } from "@ottla/protocol";
import { expect, test } from "vitest";
import { batchOf, beginTransaction, openRig, recordOf, type Rig, transactional } from "../partition/partition.test.kit.ts";
import { LostMarkers } from "./lost-markers.ts";

/** A new leader that finds a transaction open in its log, and controllers that say how it ended.
 * @param answer what they do when they are asked for the n-th time */
async function newLeader(answer: (rig: Rig, n: number) => Promise<pb.TransactionState>): Promise<Rig> {
  const rig = await openRig();
  await beginTransaction(rig, 1);
  rig.partition.lead(recordOf({ leaderEpoch: 4 }));
  let asked = 0;
  const markers = new LostMarkers({
    clock: rig.host.clock,
    logger: silentLogger,
    partitions: { get: () => rig.partition },
    findOutcomes: async ({ transactions }) => {
      expect(transactions).toMatchObject([{ ...transactional, lastEnded: 0 }]);
      return { outcomes: [await answer(rig, ++asked)] };
    },
  });
  await rig.run(markers.writeMissing(rig.partition.requireLeader(4)));
  return rig;
}

test("a missing end marker is written, also if the controllers can tell the outcome only after an upgrade", async () => {
  const rig = await newLeader(async (_, n) => {
    if (n < 3) throw new ProtocolError("UNSUPPORTED_VERSION", "This controller does not know the command");
    return pb.TransactionState.COMMITTED;
  });
  expect(rig.partition.lastStableOffset).toBe(0);
  await rig.host.clock.advance(60_000);
  expect([rig.partition.lastStableOffset, rig.partition.producers.abortedWithin(0, 2)]).toEqual([2, []]);
});

test("a batch that a producer writes while the controllers are asked does not become part of its last transaction", async () => {
  const rig = await newLeader(async ({ partition, host }, n) => {
    if (n > 1) return pb.TransactionState.ONGOING;
    const batch = batchOf(host, { producerId: transactional.producerId, sequence: 1, isTransactional: true });
    partition.produce(batch, { acks: -1, timeoutMs: 1_000, nowMs: host.clock.wallMs() });
    return pb.TransactionState.ABORTED;
  });
  await rig.host.clock.advance(60_000);
  expect([rig.partition.log.endOffset, rig.partition.producers.openSince(transactional.producerId)]).toEqual([2, 0]);
});
