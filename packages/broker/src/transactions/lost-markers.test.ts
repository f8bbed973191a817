import { silentLogger } from "@ottla/host";
import { UNKNOWN_TRANSACTION_NUMBER } from "@ottla/metadata";
import { batches, pb, ProtocolError } from "@ottla/protocol";
import { describe, expect, test } from "vitest";
import { resetLog, skipLostOffsets } from "../partition/follower/realign.ts";
import { batchOf, beginTransaction, endTransaction, openRig, recordOf, type Rig, transactional } from "../partition/partition.test.kit.ts";
import { damage, nodeOf, writeTo } from "../partition/producers/copies.test.kit.ts";
import { ReplicationCluster } from "../replication/replication.test.kit.ts";
import { LostMarkers } from "./lost-markers.ts";

const { OUTCOME_UNKNOWN, OUTCOME_LATEST_ONGOING, OUTCOME_ONGOING, OUTCOME_COMMITTED, OUTCOME_ABORTED } = pb.FoundOutcome;
const following = { leader: 2, epoch: 3, topicId: new Uint8Array(16) };

/** A new leader that finds a transaction open in its log, and controllers that say how it ended.
 * @param answer gives the controllers' reply to the leader's n-th request */
async function newLeader(answer: (rig: Rig, n: number) => Promise<pb.FoundOutcome>): Promise<Rig> {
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
      return pb.FindOutcomesReply.create({ found: [await answer(rig, ++asked)] });
    },
  });
  await rig.run(markers.writeMissing(rig.partition.requireLeader(4)));
  return rig;
}

test("a new leader keeps asking controllers that do not answer, and then writes the missing end marker", async () => {
  const rig = await newLeader(async ({ partition }, n) => {
    expect(partition.lastStableOffset).toBe(0);
    if (n < 3) throw new ProtocolError("REQUEST_TIMED_OUT", "No controller is active");
    return OUTCOME_COMMITTED;
  });
  await rig.host.clock.advance(60_000);
  expect([rig.partition.lastStableOffset, rig.partition.producers.abortedWithin(0, 2)]).toEqual([2, []]);
});

test("if a producer appends a batch while the leader waits for the controllers, the leader does not apply their outdated reply", async () => {
  const rig = await newLeader(async ({ partition, host }, n) => {
    if (n > 1) return OUTCOME_ONGOING;
    const batch = batchOf(host, { producerId: transactional.producerId, sequence: 1, isTransactional: true });
    partition.produce(batch, { acks: -1, timeoutMs: 1_000, nowMs: host.clock.wallMs() });
    return OUTCOME_ABORTED;
  });
  await rig.host.clock.advance(60_000);
  expect([rig.partition.log.endOffset, rig.partition.producers.openSince(transactional.producerId)]).toEqual([2, 0]);
});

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

function skip({ partition, run }: Rig, from: number, until: number, accepted = true): Promise<void> {
  return run(skipLostOffsets(partition.requireLeader().replica, { from, until, epochs: [], accepted }, following));
}

/** Elects the replica in epoch 4, after batches of epoch 3.
 * @param latest the number of the producer's open transaction according to the controllers, who report the previous one as committed */
async function elect(rig: Rig, latest: number, { isClean = true } = {}) {
  rig.partition.lead(recordOf({ leaderEpoch: 4, completeSinceEpoch: isClean ? 3 : 4 }));
  await rig.host.clock.runUntil(() => rig.partition.leader !== null);
  const errors: unknown[] = [];
  const markers = new LostMarkers({
    clock: rig.host.clock,
    logger: { ...silentLogger, error: (_: unknown, message?: string) => errors.push(message) },
    partitions: { get: () => rig.partition },
    async findOutcomes({ transactions }) {
      const lastEnded = transactions[0]?.lastEnded ?? NaN;
      const outcome = { [latest - 1]: OUTCOME_ONGOING, [latest - 2]: OUTCOME_COMMITTED }[lastEnded];
      const guess = lastEnded === UNKNOWN_TRANSACTION_NUMBER ? OUTCOME_LATEST_ONGOING : OUTCOME_UNKNOWN;
      return pb.FindOutcomesReply.create({ found: [outcome ?? guess] });
    },
  });
  const leader = rig.partition.requireLeader(4);
  await rig.run(markers.writeMissing(leader));
  await rig.host.clock.advance(1_000);
  const isOpen = rig.partition.producers.openSince(transactional.producerId) >= 0;
  const ended = rig.partition.producers.abortedWithin(rig.partition.log.endOffset - 2, 99).length > 0 ? "aborted" : "committed";
  return { state: leader.inheritedTransactions.hasInDoubt ? "in doubt" : isOpen ? "open" : ended, errors };
}

/** Two rigs, of which the leader has aborted transaction 1 and begun transaction 2 at offset 2. */
async function secondTransaction(): Promise<[leader: Rig, follower: Rig]> {
  const leader = await openRig();
  await beginTransaction(leader, 1);
  await endTransaction(leader, 1, false);
  await beginTransaction(leader, 2);
  return [leader, await openRig()];
}

/** Each returns a replica in which transaction 2 is open. */
const withoutNumber: Record<string, () => Promise<Rig>> = {
  async "started from a snapshot in the middle of the transaction"() {
    const [leader, follower] = await secondTransaction();
    await endTransaction(leader, 2, false);
    const snapshot = { offset: 2, bytes: leader.partition.requireLeader().replica.producers.snapshotAt(2, 0) };
    await follower.run(
      resetLog(
        follower.partition.requireLeader().replica,
        { offset: 2, tombstonesRemovedTo: 0, deletionsRemovedTo: 0 },
        snapshot,
        following,
      ),
    );
    await replicate(leader, follower, 3);
    return follower;
  },
  async "starts at the producer's first batch, and lacks the marker before that batch"() {
    const [leader, follower] = [await openRig(), await openRig()];
    await produceFirstBatch(leader, 2);
    await follower.run(follower.partition.requireLeader().replica.log.resetTo(1));
    await replicate(leader, follower, 2);
    return follower;
  },
  async "had forgotten the idle producer"() {
    const [leader, follower] = await secondTransaction();
    await replicate(leader, follower, 2);
    follower.partition.requireLeader().replica.producers.expire(1);
    await replicate(leader, follower, 3);
    return follower;
  },
};

describe.each(Object.entries(withoutNumber))("a replica that cannot tell a transaction's number, because it %s", (_, replica) => {
  test("keeps the transaction open after a clean election, so that it can commit", async () => {
    const rig = await replica();
    expect(await elect(rig, 2)).toEqual({ state: "open", errors: [] });
    await endTransaction(rig, 2, true);
    expect([rig.partition.lastStableOffset, rig.partition.producers.abortedWithin(2, 9)]).toEqual([rig.partition.log.endOffset, []]);
  });

  test("puts the transaction in doubt after an unclean election, instead of taking it for the producer's latest", async () => {
    expect(await elect(await replica(), 3, { isClean: false })).toEqual({
      state: "in doubt",
      errors: [expect.stringContaining("in doubt")],
    });
  });
});

describe.each([true, false])("a transaction whose number the log shows (clean election: %s)", (isClean) => {
  test.each([
    [0, "open"],
    [1, "committed"],
    [2, "in doubt"],
  ])("when its producer has begun %i more transactions, a new leader treats it as %s", async (later, state) => {
    const [first, [second]] = [await openRig(), await secondTransaction()];
    await beginTransaction(first, 1);
    const expected = { state, errors: later === 0 ? [] : [expect.stringContaining(state)] };
    expect([await elect(first, 1 + later, { isClean }), await elect(second, 2 + later, { isClean })]).toEqual([expected, expected]);
  });
});

test.each([
  ["is in the log", false],
  ["is deleted", true],
])("a transaction is in doubt after an unclean election if its producer's previous marker was in a gap that %s", async (_, isDeleted) => {
  const [leader, follower] = await secondTransaction();
  await endTransaction(leader, 2, true);
  await beginTransaction(leader, 3);
  await replicate(leader, follower, 2);
  await skip(follower, 2, 4);
  await replicate(leader, follower, 5);
  if (isDeleted) await follower.run(follower.partition.requireLeader().replica.log.deleteRecordsTo(4));
  expect(await elect(follower, 3, { isClean: false })).toMatchObject({ state: "in doubt" });
});

test("a transaction keeps its number when the previous marker is deleted", async () => {
  const [rig] = await secondTransaction();
  await rig.run(rig.partition.deleteRecords(2, 1_000));
  expect(await elect(rig, 2, { isClean: false })).toEqual({ state: "open", errors: [] });
});

test("a transaction whose number is unknown stays open after a clean election, even if all its records are deleted", async () => {
  const rig = await withoutNumber["had forgotten the idle producer"]!();
  await rig.run(rig.partition.requireLeader().replica.log.deleteRecordsTo(3));
  expect(await elect(rig, 2)).toEqual({ state: "open", errors: [] });
});

test("a transaction whose number is unknown is in doubt if a gap follows it, even after a clean election", async () => {
  const rig = await withoutNumber["had forgotten the idle producer"]!();
  await skip(rig, 3, 4);
  expect(await elect(rig, 3)).toMatchObject({ state: "in doubt" });
});

test.each([
  ["gets its recorded outcome once the gap is given up", true, "committed"],
  ["is in doubt while the gap may still be repaired", false, "in doubt"],
])("a transaction whose marker lies in a gap %s", async (_, accepted, state) => {
  const rig = await openRig();
  await beginTransaction(rig, 1);
  await skip(rig, 1, 3, accepted);
  expect(await elect(rig, 2)).toMatchObject({ state });
});

test("while damaged offsets follow a transaction in doubt, the leader rejects both resolving it and its producer's next marker", async () => {
  const rig = await openRig();
  await beginTransaction(rig, 1);
  await skip(rig, 1, 3, false);
  await elect(rig, 2);
  const leader = rig.partition.requireLeader();
  expect(() => leader.resolveTransaction(0, true, 1_000, 0)).toThrow("restores the damaged offsets or gives them up");
  expect(() => leader.endTransaction({ ...transactional, number: 2, committed: false }, 1_000, 0)).toThrow("is in doubt");
  expect(rig.partition.log.endOffset).toBe(3);
});

test("a transaction in doubt gets its outcome once the damaged offsets after it are repaired", async () => {
  const cluster = await ReplicationCluster.start(2, { logCacheBytes: 0 });
  await cluster.createTopic([{ replicas: [1, 2] }], { "min.insync.replicas": "1" });
  await writeTo(nodeOf(cluster, 1), "s1 - - - - -");
  await cluster.clock.advance(100);
  for (const id of [1, 2]) await damage(nodeOf(cluster, id), [2 * id]);
  const [second, first] = [2, 1].map((id) => cluster.crash(id, "all").restart());
  await cluster.boot(1, first!);
  cluster.elect(1, [1]);
  await cluster.until(() => cluster.partition(1).leader !== null);
  const partition = cluster.partition(1);
  const findOutcomes = async () => pb.FindOutcomesReply.create({ found: [OUTCOME_COMMITTED] });
  const markers = new LostMarkers({ clock: first!.clock, logger: silentLogger, partitions: { get: () => partition }, findOutcomes });
  const leader = partition.requireLeader();
  await cluster.run(markers.writeMissing(leader));
  expect(leader.inheritedTransactions.hasInDoubt).toBe(true);
  await cluster.boot(2, second!);
  await cluster.until(() => cluster.record().isr.length === 2 && leader.replica.producers.matchesLog);
  await cluster.run(markers.writeMissing(leader));
  expect([partition.producers.openSince(1), partition.producers.abortedWithin(0, 9)]).toEqual([-1, []]);
});

test("a follower that has forgotten a producer learns the transaction number from the marker before the producer's first batch", async () => {
  const [leader, follower] = [await openRig(), await openRig()];
  await endTransaction(leader, 1, false);
  await replicate(leader, follower, 1);
  follower.partition.requireLeader().replica.producers.expire(1);
  await produceFirstBatch(leader, 2);
  await replicate(leader, follower, leader.partition.highWatermark);
  expect(await elect(follower, 2, { isClean: false })).toEqual({ state: "open", errors: [] });
});

test("in a topic that allows unclean elections, an unproven transaction is aborted after one", async () => {
  const rig = await withoutNumber["had forgotten the idle producer"]!();
  Object.assign(rig.partition.requireLeader().replica.settings, { uncleanLeaderElectionEnable: true });
  expect(await elect(rig, 2, { isClean: false })).toMatchObject({ state: "aborted", errors: [expect.stringContaining("aborted")] });
});
