// A copy of a log, on a follower or in the object store, may have batches that its leader has given up, and lack others for the same reason.
import { Pace } from "@ottla/log";
import { abortedWithin } from "@ottla/remote";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { LogRepair } from "../../replication/leader/log-repair.ts";
import { openRig } from "../partition.test.kit.ts";
import {
  acceptLoss,
  type Case,
  damage,
  damageExtent,
  damageUncached,
  expectTrueRemoteLog,
  expectTrueReplica,
  finishAndGiveUp,
  follower,
  inherit,
  inheritedRemoteLog,
  managerOf,
  nodeOf,
  refill,
  remoteLog,
  twoHistories,
  withLateMarkers,
  writeTo,
} from "./copies.test.kit.ts";
import { walkLog } from "./walk-log.ts";

const TWO_PRODUCERS = "s1 s2 - a2 a1 s2 s1 c2 c1";

const copies = {
  follower: async (given: Case) => expectTrueReplica(await follower(given), given),
  async "follower that has copied another leader"(given: Case) {
    const { cluster, bootFollower } = await twoHistories(given);
    await finishAndGiveUp(nodeOf(cluster, 1), given);
    await bootFollower();
    await cluster.until(() => cluster.record().isr.length === 2);
    expect(cluster.partition(2).log.unreadableRanges).toEqual([]);
    await expectTrueReplica(nodeOf(cluster, 2), withLateMarkers(given));
  },
  async "remote log"(given: Case) {
    const rig = await remoteLog(given);
    await rig.upload();
    await expectTrueRemoteLog(rig, given);
  },
  async "remote log whose last extent is damaged"(given: Case) {
    const rig = await remoteLog({ ...given, endOffset: given.history.split(" ").length }, given.endOffset);
    await damageExtent(rig);
    await rig.upload();
    await expectTrueRemoteLog(rig, given);
  },
  async "remote log that another leader began"(given: Case) {
    const rig = await inheritedRemoteLog(given);
    await rig.upload();
    await expectTrueRemoteLog(rig, withLateMarkers(given));
  },
  async "tiered remote log that another leader began, and of which an extent is damaged"(given: Case) {
    for (const isDamagedFirst of given.endOffset > 0 ? [true, false] : []) {
      const rig = await inheritedRemoteLog(given);
      rig.state.tiered = true;
      if (!isDamagedFirst) await rig.upload();
      rig.state.remote = { ...rig.state.remote!, tiered: true };
      const putBack = await damageExtent(rig, (given.damaged[0] ?? 0) % given.endOffset);
      await rig.round(true);
      // The leader may have reported it as lost.
      putBack();
      await rig.upload();
      await expectTrueRemoteLog(rig, withLateMarkers(given));
    }
  },
  async "replica that is refilled from the store"(given: Case) {
    const stale = await openRig();
    await finishAndGiveUp(stale, { ...withLateMarkers(given), damaged: given.copyDamaged ?? [] });
    await stale.run(managerOf(stale).reloadAfter(0, () => stale.partition.log.truncateTo(given.endOffset)));
    await refill(stale, await remoteLog({ ...given, endOffset: 0 }));
    await expectTrueReplica(stale, withLateMarkers(given));
  },
};

const drawnCase = fc
  .record({
    words: fc.array(fc.constantFrom("s1", "s1", "s2", "s2", "c1", "a1", "c2", "a2", "-"), { minLength: 6, maxLength: 16, size: "max" }),
    damaged: fc.array(fc.nat(), { maxLength: 5 }),
    copyDamaged: fc.array(fc.nat(), { maxLength: 4 }),
    end: fc.nat(),
  })
  .map(({ words, damaged, copyDamaged, end }): Case => {
    const open = new Set<string | undefined>();
    const kept = ["-", ...words, "c1", "a2", "-"].filter(([kind, id]) => kind === "-" || (kind === "s" ? open.add(id) : open.delete(id)));
    const offsetsOf = (drawn: number[]) => [...new Set(drawn.map((each) => 1 + (each % (kept.length - 1))))];
    return { history: kept.join(" "), damaged: offsetsOf(damaged), copyDamaged: offsetsOf(copyDamaged), endOffset: end % kept.length };
  });

describe.each(Object.entries(copies))("no transaction gets a wrong outcome in a %s", (_, check) => {
  test.each<[string, Case]>([
    ["that ends before a gap", { history: TWO_PRODUCERS, damaged: [2, 3, 4], endOffset: 2 }],
    ["that ends within a gap", { history: TWO_PRODUCERS, damaged: [2, 3, 4], endOffset: 3 }],
    ["that has passed the gap with its marker", { history: "s1 - - - a1 s1 c1 -", damaged: [1, 4], endOffset: 3 }],
    ["whose transaction began in an earlier gap", { history: "- s1 - a1 s1 c1 -", damaged: [1, 3], endOffset: 3 }],
    ["whose earlier gap has two transactions", { history: "s1 a1 s1 - c1 s1 c1 -", damaged: [1, 2, 4], endOffset: 4 }],
    ["whose next gap is too small for its markers", { history: "s1 s1 s2 a1 s1 c1 a2 -", damaged: [1, 3, 6], endOffset: 2 }],
    ["whose gap has the markers in another order", { history: "s1 s2 a2 a1 s1 s2 c1 c2", damaged: [2, 3], endOffset: 3 }],
    ["whose first gap needs no marker", { history: "s1 c1 - s1 a1 s1 c1", damaged: [1, 3, 4], endOffset: 3 }],
    ["that lacks a marker which the leader has", { history: "- s1 c1 - s1 a1 s1 c1", damaged: [], copyDamaged: [2, 4, 5], endOffset: 4 }],
    ["whose leader writes a lost marker late", { history: "s1 c1 s1 - c1 -", damaged: [1, 2], endOffset: 4 }],
  ])("%s", (_name, given) => check(given));

  test(
    "for any history, damage and end offset of the copy",
    { tags: "slow" },
    async () => await fc.assert(fc.property(drawnCase, check), { numRuns: 40 }),
  );
});

test.each([0, 2, 3, 4])("a follower that ends at offset %i takes the leader's gaps and markers by itself", async (endOffset) => {
  const { log, producers } = (await follower({ history: TWO_PRODUCERS, damaged: [2, 3, 4], endOffset })).partition;
  const aborted = producers.abortedWithin(0, 9).map(({ firstOffset }) => firstOffset);
  expect([log.unreadableRanges, aborted.toSorted()]).toEqual([[], [0, 1]]);
});

test("a follower that has deleted the start of a transaction in the leader's gap resets its log and learns the outcome", async () => {
  const given = { history: "s1 s1 - - a1 s1 c1", damaged: [2, 3, 4], endOffset: 3 };
  const replica = await follower(given, undefined, 1);
  expect(replica.partition.producers.abortedWithin(0, 7)).toMatchObject([{ firstOffset: 0 }]);
  await expectTrueReplica(replica, given);
});

describe("a follower in the ISR has a transaction open across its own gap", () => {
  async function attached(history: string) {
    const { cluster, bootFollower } = await twoHistories({ history, damaged: [], copyDamaged: [1], endOffset: 3 }, [1, 2]);
    const sizes = new Set<number>();
    await bootFollower();
    await cluster.until(() => {
      sizes.add(cluster.record().isr.length);
      // It must not drop committed records while it could be elected.
      if (cluster.record().isr.includes(2)) expect(cluster.partition(2).log.endOffset).toBe(3);
      return cluster.partition(2).highWatermark === 3 && cluster.partition(1).leader!.inSync.followersServing(3).length > 0;
    });
    return { hasLeft: sizes.has(1), openSince: cluster.partition(2).producers.openSince(1) };
  }

  test("the follower leaves the ISR and refetches the transaction if the leader has its marker", async () => {
    expect(await attached("s1 c1 - s1 c1")).toEqual({ hasLeft: true, openSince: -1 });
  });

  test("the follower stays in the ISR if the transaction is open in the leader's log too", async () => {
    expect(await attached("s1 - - s1 c1")).toEqual({ hasLeft: false, openSince: 0 });
  });
});

describe("the leader's damage hides a marker that the copy has given up", () => {
  const given = { history: "s1 c1 - s1 c1", damaged: [], copyDamaged: [1], endOffset: 3 };

  test("a follower that has caught up still reports the outcome of those records as unknown", async () => {
    const { cluster, bootFollower } = await twoHistories(given);
    await damageUncached(nodeOf(cluster, 1), [1]);
    await bootFollower();
    await cluster.until(() => cluster.partition(2).log.endOffset === 4 && cluster.record().isr.length === 2);
    expect(() => cluster.partition(2).knownOutcomesEnd(0, 3)).toThrow("Cannot tell which records");
  });

  test.each([
    [[1], ["its damaged offsets may hold the end of the transaction at offset 0; run ottla recover on its leader"]],
    [[], []],
  ])("a remote log waits for the operator only if it has given up offsets (%j)", async (copyDamaged, failures) => {
    const rig = await inheritedRemoteLog({ ...given, copyDamaged, history: copyDamaged.length > 0 ? given.history : "s1 - - s1 c1" });
    await damageUncached(rig, [1]);
    expect((await rig.round(true)).map(({ error }) => (error as Error).message)).toEqual(failures);
  });
});

test("a follower that ends within a gap starts anew once compaction has removed the gap", async () => {
  const given = { history: TWO_PRODUCERS, damaged: [2, 3, 4], endOffset: 4 };
  const replica = await follower(given, async ({ host: { clock, codecs }, partition, run }) => {
    const pace = new Pace(clock, () => Infinity);
    await run(partition.compact(clock.wallMs(), { mapBytes: 1 << 20, secret: new Uint8Array(8), codecs, pace }));
  });
  const { log } = replica.partition;
  expect([log.tombstonesRemovedTo >= 5, log.unreadableRanges]).toEqual([true, []]);
});

test("a new replica can read across two adjacent gaps that the leader has given up", async () => {
  const replica = await follower({ history: TWO_PRODUCERS, damaged: [2, 3, 4], endOffset: 0 }, async (leader) => {
    await damage(leader, [1]);
    await acceptLoss(leader, TWO_PRODUCERS);
  });
  const { log } = replica.partition;
  expect([log.isLost(1), log.unreadableRanges]).toEqual([true, []]);
});

test.each([
  { endOffset: 3, damaged: [2, 3, 4], committed: [2, 5, 6], dropped: [] },
  { endOffset: 4, damaged: [2, 3, 4], committed: [2, 5, 6], dropped: [] },
  // The transaction at offset 1 is open at the end of the remote log, and the local log knows nothing of it.
  { endOffset: 3, damaged: [1, 2, 3], committed: [2, 5, 6], dropped: ["1"] },
  // The transaction at offset 5 too, and those before it have their markers in the remote log.
  { endOffset: 6, damaged: [3, 4, 5, 6, 7], committed: [2], dropped: ["5"] },
])("a remote log that ends within a gap keeps what it has, and ends its transactions (%o)", async ({ endOffset, damaged, ...expected }) => {
  const rig = await remoteLog({ history: TWO_PRODUCERS, damaged, endOffset });
  await rig.upload();
  const { log } = await rig.manifest();
  const aborted = await rig.run(abortedWithin(rig.read, log.extents, 0, 9));
  const isAborted = (offset: number) => aborted.some(({ firstOffset }) => firstOffset === offset);
  const committed = (await rig.stored()).flatMap(({ offset }) => (isAborted(offset) ? [] : offset));
  const dropped = rig.errors.map((message) => /drops offset (\d+),/.exec(message)?.[1]);
  expect({ committed, dropped, open: log.open }).toEqual({ ...expected, open: [] });
});

test("small extents are not merged from a log that has their markers in another order", async () => {
  const given = { history: "- - - - s1 s2 c2 a1 - - - - s1 s2 c1 a2", damaged: [], endOffset: 0 };
  const [first, second] = [await remoteLog({ ...given, damaged: [6, 7] }, 0, 1 << 14), await remoteLog(given, 0, 1 << 14)];
  for (const endOffset of [7, 8, 9, 10, 11]) await first.round(true, { ...first.goal(true), endOffset });
  inherit(second, first);
  await second.upload();
  await expectTrueRemoteLog(second, given);
});

test("a damaged extent that ends within the leader's gap is replaced", async () => {
  const given = { history: "- - - - -", damaged: [1, 2], endOffset: 2 };
  const rig = await remoteLog(given);
  await damageExtent(rig);
  await rig.upload();
  await expectTrueRemoteLog(rig, given);
});

test("a tiered extent that was uploaded with its gap is repaired from the log", async () => {
  const given = { history: "s1 - - c1 s1 - c1", damaged: [1], endOffset: 0 };
  const rig = await remoteLog(given);
  rig.state.tiered = true;
  await rig.round(true, { ...rig.goal(true), endOffset: 6 });
  await damageExtent(rig);
  await rig.upload();
  await expectTrueRemoteLog(rig, given);
});

test("a leader repairs its log with a follower's records, but not with a marker that the follower has recovered", async () => {
  const history = "s1 a1 - s1 c1";
  const [other, rig] = [await openRig(), await openRig()];
  await finishAndGiveUp(other, { history, damaged: [1], endOffset: 0 });
  const { parts } = await other.run(other.partition.log.read({ from: 1, until: 3, maxBytes: 1 << 20 }));
  const { log } = rig.partition;
  await writeTo(rig, history);
  await damageUncached(rig, [1, 2]);
  await rig.run(walkLog(log, 0, { onGap() {}, onBatch() {} }));
  const [repair, leader] = [new LogRepair(() => {}), rig.partition.requireLeader()];
  expect(repair.askForNext("orders", leader, 5)).toBe(true);
  await rig.run(
    repair.applyRecords("orders", leader, { fromOffset: 1, lackingFromOffset: 1, lackingBytes: 0 } as never, Buffer.concat(parts)),
  );
  expect(log.unreadableRanges).toMatchObject([{ from: 1, until: 2 }]);
});
