import { silentLogger } from "@ottla/host";
import { batches, pb, ProtocolError } from "@ottla/protocol";
import { expect, test } from "vitest";
import { resetLog } from "../partition/follower/realign.ts";
import { batchOf, beginTransaction, endTransaction, openRig, recordOf, type Rig, transactional } from "../partition/partition.test.kit.ts";
import { LostMarkers } from "./lost-markers.ts";

const { ONGOING, COMMITTED, ABORTED } = pb.TransactionState;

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
      return { outcomes: [await answer(rig, ++asked)], doubtfulProducerIds: [], unknownIndexes: [] };
    },
  });
  await rig.run(markers.writeMissing(rig.partition.requireLeader(4)));
  return rig;
}

test("a missing end marker is written, also if the controllers can tell the outcome only after an upgrade", async () => {
  const rig = await newLeader(async (_, n) => {
    if (n < 3) throw new ProtocolError("UNSUPPORTED_VERSION", "This controller does not know the command");
    return COMMITTED;
  });
  expect(rig.partition.lastStableOffset).toBe(0);
  await rig.host.clock.advance(60_000);
  expect([rig.partition.lastStableOffset, rig.partition.producers.abortedWithin(0, 2)]).toEqual([2, []]);
});

test("a batch that a producer writes while the controllers are asked does not become part of its last transaction", async () => {
  const rig = await newLeader(async ({ partition, host }, n) => {
    if (n > 1) return ONGOING;
    const batch = batchOf(host, { producerId: transactional.producerId, sequence: 1, isTransactional: true });
    partition.produce(batch, { acks: -1, timeoutMs: 1_000, nowMs: host.clock.wallMs() });
    return ABORTED;
  });
  await rig.host.clock.advance(60_000);
  expect([rig.partition.log.endOffset, rig.partition.producers.openSince(transactional.producerId)]).toEqual([2, 0]);
});

/** A follower whose log begins with transaction 2, and which leads before it has that one's marker.
 * @param goOn what happens at the old leader before the follower begins */
async function electedFollower(goOn: (leader: Rig) => Promise<Rig>) {
  const first = await openRig();
  await beginTransaction(first, 1);
  await endTransaction(first, 1, true);
  await beginTransaction(first, 2);
  await endTransaction(first, 2, false);
  const leader = await goOn(first);
  const rig = await openRig();
  const { replica } = rig.partition.requireLeader();
  const snapshot = { offset: 2, bytes: leader.partition.requireLeader().replica.producers.snapshotAt(2) };
  await rig.run(resetLog(replica, { offset: 2, tombstonesRemovedTo: 0 }, snapshot, { leader: 2, epoch: 3, topicId: new Uint8Array(16) }));
  await replicate(leader, rig, 3);
  return await elect(rig, () => ABORTED);
}

async function produceFirstBatch({ partition, host, run }: Rig, transaction: number): Promise<void> {
  const batch = batchOf(host, { ...transactional, isTransactional: true });
  await run(partition.produce(batch, { acks: -1, timeoutMs: 1_000, nowMs: host.clock.wallMs(), transaction }).acknowledged);
}

async function replicate(leader: Rig, follower: Rig, until: number): Promise<void> {
  const { log, producers } = follower.partition.requireLeader().replica;
  const { parts } = await leader.run(leader.partition.read(log.endOffset, until, 1024));
  for (const { header, bytes } of batches(Buffer.concat(parts))) {
    log.replicate(bytes, header);
    producers.replay(header, bytes, 0);
  }
}

async function elect(rig: Rig, outcomeOf: (open: pb.OpenTransaction) => pb.TransactionState, doubtfulProducerIds: number[] = []) {
  rig.partition.lead(recordOf({ leaderEpoch: 4 }));
  await rig.host.clock.runUntil(() => rig.partition.leader !== null);
  let asked: readonly pb.OpenTransaction[] | undefined;
  const errors: unknown[] = [];
  const markers = new LostMarkers({
    clock: rig.host.clock,
    logger: { ...silentLogger, error: (_: unknown, message?: string) => errors.push(message) },
    partitions: { get: () => rig.partition },
    findOutcomes: async ({ transactions }) => (
      (asked ??= transactions),
      { outcomes: transactions.map(outcomeOf), doubtfulProducerIds, unknownIndexes: [] }
    ),
  });
  await rig.run(markers.writeMissing(rig.partition.requireLeader(4)));
  await rig.host.clock.advance(1_000);
  return { asked, errors };
}

test("a follower that began after the previous marker asks about the right transaction", async () => {
  expect(await electedFollower(async (leader) => leader)).toMatchObject({ asked: [{ lastEnded: 1 }] });
});

async function restarted(leader: Rig): Promise<Rig> {
  await leader.run(leader.partition.requireLeader().replica.producers.save());
  await leader.close();
  return await openRig(leader.host.restart());
}

test("so does one whose leader had restarted while the transaction was undecided", async () => {
  expect(await electedFollower(restarted)).toMatchObject({ asked: [{ lastEnded: 1 }] });
});

test("a follower that was too far behind to learn the number reports the transaction", async () => {
  const { errors } = await electedFollower(async (leader) => {
    await beginTransaction(leader, 3);
    await endTransaction(leader, 3, true);
    return leader;
  });
  expect(errors).toEqual([expect.stringContaining("producer 5 at offset 2 of partition 0 of topic orders may get another outcome")]);
});

test("a restarted leader does not give a later transaction's number to the follower's first", async () => {
  const { asked, errors } = await electedFollower(async (leader) => {
    const { partition, host, run } = leader;
    for (let sequence = 2; sequence < 7; sequence++) {
      const batch = batchOf(host, { producerId: transactional.producerId, sequence, isTransactional: true });
      await run(partition.produce(batch, { acks: -1, timeoutMs: 1_000, nowMs: host.clock.wallMs(), transaction: 3 }).acknowledged);
    }
    await endTransaction(leader, 3, true);
    return await restarted(leader);
  });
  expect(asked?.[0]).toMatchObject({ lastEnded: 0 });
  expect(errors).toHaveLength(1);
});

test.each([COMMITTED, ABORTED])(
  "a lost marker is an error, even if nothing shows that the number is wrong (outcome %i)",
  async (outcome) => {
    const [leader, follower] = [await openRig(), await openRig()];
    // The producer's first batch in this partition, which follows an empty marker of transaction 6.
    await produceFirstBatch(leader, 7);
    await follower.run(follower.partition.requireLeader().replica.log.resetTo(1));
    await replicate(leader, follower, 2);
    const { errors } = await elect(follower, () => outcome);
    expect(errors).toEqual([expect.stringContaining("producer 5 at offset 1 of partition 0 of topic orders may get another outcome")]);
  },
);

test("a transaction that is still open is no error", async () => {
  const rig = await openRig();
  await beginTransaction(rig, 1);
  expect((await elect(rig, () => ONGOING)).errors).toEqual([]);
});

test("but it is one if the controllers cannot tell it from a later transaction that they abort", async () => {
  const rig = await openRig();
  await beginTransaction(rig, 1);
  const { errors } = await elect(rig, () => ONGOING, [transactional.producerId]);
  expect(errors).toEqual([expect.stringMatching(/producer 5 at offset 0 .* may get another outcome.*metadata.version/)]);
});

test("the error names the first offset, even if the transaction ends before the response arrives", async () => {
  const rig = await openRig();
  await beginTransaction(rig, 1);
  const endMeanwhile = () => {
    void rig.partition.requireLeader(4).endTransaction({ ...transactional, number: 1, committed: false }, 1_000, rig.host.clock.wallMs());
    return ONGOING;
  };
  expect((await elect(rig, endMeanwhile, [transactional.producerId])).errors).toEqual([expect.stringContaining("at offset 0 of")]);
});

test.each([false, true])("a follower that had forgotten an idle producer lets it commit (first batch deleted: %s)", async (isDeleted) => {
  const [leader, follower] = [await openRig(), await openRig()];
  await beginTransaction(leader, 1);
  await endTransaction(leader, 1, false);
  await beginTransaction(leader, 2);
  await replicate(leader, follower, 2);
  const { producers } = follower.partition.requireLeader().replica;
  producers.expire(1);
  await replicate(leader, follower, 3);
  if (isDeleted) {
    await follower.run(
      follower.partition.produce(batchOf(follower.host), { acks: -1, timeoutMs: 1_000, nowMs: follower.host.clock.wallMs() }).acknowledged,
    );
    await follower.run(follower.partition.deleteRecords(3, 1_000));
  }
  const { errors } = await elect(follower, ({ lastEnded }) => (lastEnded === 0 ? ABORTED : ONGOING));
  await endTransaction(follower, 2, true);
  expect(producers.abortedWithin(2, 9)).toEqual([]);
  expect(errors).toHaveLength(1);
});

test("a follower that had forgotten a producer without records learns its number again", async () => {
  const [leader, follower] = [await openRig(), await openRig()];
  await endTransaction(leader, 1, false);
  await replicate(leader, follower, 1);
  follower.partition.requireLeader().replica.producers.expire(1);
  await produceFirstBatch(leader, 2);
  await replicate(leader, follower, leader.partition.highWatermark);
  expect(await elect(follower, () => ONGOING)).toMatchObject({ asked: [{ lastEnded: 1 }], errors: [] });
});

test("a transaction without a number does not get the commit of the epoch's first", async () => {
  const [leader, follower] = [await openRig(), await openRig()];
  await beginTransaction(leader, 1);
  await endTransaction(leader, 1, true);
  await beginTransaction(leader, 2);
  await follower.run(follower.partition.requireLeader().replica.log.resetTo(2));
  await replicate(leader, follower, 3);
  const { errors } = await elect(follower, ({ lastEnded }) => (lastEnded === 0 ? COMMITTED : ABORTED));
  expect(follower.partition.producers.abortedWithin(2, 3)).toHaveLength(1);
  expect(errors).toHaveLength(1);
});

test("a first transaction keeps its outcome when its first batch is deleted", async () => {
  const rig = await openRig();
  await beginTransaction(rig, 1);
  await rig.run(rig.partition.deleteRecords(1, 1_000));
  await elect(rig, ({ lastEnded }) => (lastEnded === 0 ? ABORTED : ONGOING));
  expect(rig.partition.producers.abortedWithin(0, 2)).toHaveLength(1);
});
