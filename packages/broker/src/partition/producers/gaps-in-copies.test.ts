// A copy of a log, on a follower or in the object store, may have batches that its leader has given up, and lack others for the same reason.
import { silentLogger } from "@ottla/host";
import { type Log, Pace } from "@ottla/log";
import { type BatchHeader, batches, encodeBatchSync, readEndMarker } from "@ottla/protocol";
import { abortedWithin, type BlobReader, Downloads, extentsFrom } from "@ottla/remote";
import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { refillLog } from "../../remote/refill-log.ts";
import { uploading } from "../../remote/uploader.test.kit.ts";
import { LogRepair } from "../../replication/leader/log-repair.ts";
import { ReplicationCluster } from "../../replication/replication.test.kit.ts";
import { openRig, recordOf, type Rig } from "../partition.test.kit.ts";
import { GapMarkers } from "./gap-markers.ts";
import type { ProducerStateManager } from "./producer-state-manager.ts";
import { walkLog } from "./walk-log.ts";

type Leading = Pick<Rig, "host" | "partition" | "run">;

interface Case {
  /** One word for each offset: "s1" is a record of producer 1, "c1" and "a1" its commit and abort, "-" a record without a transaction. */
  readonly history: string;
  readonly damaged: readonly number[];
  /** Where the copy ends when they are given up. */
  readonly endOffset: number;
  /** The offsets that were given up in the log from which the copy was made. */
  readonly copyDamaged?: readonly number[];
}

const TWO_PRODUCERS = "s1 s2 - a2 a1 s2 s1 c2 c1";

/**
 * The history as it really was, at worst. Where the leader has given up all records of a transaction, its marker after the copy's end may
 * be one that it wrote late, for an earlier transaction.
 */
function withLateMarkers(given: Case): Case {
  const hasRecords = new Set<string | undefined>();
  const words = given.history.split(" ").map(([kind, id], offset) => {
    if (kind === "s" && !given.damaged.includes(offset)) hasRecords.add(id);
    const isLate = "ca".includes(kind!) && !hasRecords.delete(id) && offset >= given.endOffset;
    return `${isLate ? (kind === "c" ? "a" : "c") : kind}${id ?? ""}`;
  });
  return { ...given, history: words.join(" ") };
}

async function writeTo({ host, partition, run }: Leading, history: string, until = Infinity): Promise<void> {
  const words = history.split(" ");
  for (let offset = partition.log.endOffset; offset < Math.min(until, words.length); offset++) {
    const [kind, producer] = words[offset]!;
    const count = (kinds: string) => words.slice(0, offset).filter((word) => word[1] === producer && kinds.includes(word[0]!)).length;
    const [fields, number, nowMs] = [{ producerId: Number(producer), producerEpoch: 0 }, count("ca") + 1, host.clock.wallMs()];
    if (kind === "c" || kind === "a") {
      await run(partition.requireLeader().endTransaction({ ...fields, number, committed: kind === "c" }, 1_000, nowMs));
      continue;
    }
    const transactional = kind === "s" ? { ...fields, baseSequence: count("s"), isTransactional: true } : {};
    const batch = encodeBatchSync([{ key: "k", value: "v", timestamp: nowMs }], transactional);
    await run(partition.produce(batch, { acks: -1, timeoutMs: 1_000, nowMs, transaction: kind === "s" ? number : null }).acknowledged);
  }
}

function trueOutcome(history: string, offset: number): "committed" | "aborted" {
  const words = history.split(" ");
  return words.slice(offset).find((word) => word[1] === words[offset]![1] && word[0] !== "s")?.[0] === "a" ? "aborted" : "committed";
}

/** What `ottla recover --accept-loss` does, with an operator who knows the truth. */
async function acceptLoss({ host, partition: { log }, run }: Leading, history: string): Promise<void> {
  const markers = await run(GapMarkers.find(log, host.disk));
  const given = new Map([...markers.states().keys()].map((part) => [part, trueOutcome(history, part.firstOffset)]));
  await run(markers.plan(given, host.clock.wallMs())());
}

async function damage({ host, partition: { log }, run }: Leading, offsets: readonly number[]): Promise<void> {
  await run(log.flush());
  const files = (await run(host.disk.list(log.directory))).filter((name) => name.endsWith(".log")).toSorted();
  const ends = [];
  for (const offset of offsets) {
    const file = files.findLast((name) => parseInt(name) <= offset)!;
    ends.push({ file, end: (await run(log.read({ from: parseInt(file), until: offset + 1, maxBytes: 1 << 20 }))).bytes });
  }
  for (const { file, end } of ends) host.disk.flipBit(`${log.directory}/${file}`, end - 1);
}

async function finishAndGiveUp(leader: Leading, { history, damaged }: Case): Promise<void> {
  const { log } = leader.partition;
  await writeTo(leader, history);
  await damage(leader, damaged);
  // Empties the cache.
  await leader.run(log.skipTo({ from: log.endOffset, until: log.endOffset + 1, epochs: [], accepted: true }));
  await acceptLoss(leader, history);
}

function nodeOf(cluster: ReplicationCluster, nodeId: number): Leading {
  return { host: cluster.node(nodeId).host, partition: cluster.partition(nodeId), run: (job) => cluster.run(job) };
}

function managerOf({ partition }: Leading): ProducerStateManager {
  return partition.producers as ProducerStateManager;
}

async function follower(given: Case, meanwhile = async (_leader: Leading) => {}, startOffset = 0): Promise<Leading> {
  const cluster = await ReplicationCluster.start(2);
  await cluster.createTopic([{ replicas: [1, 2] }], { "min.insync.replicas": "1" });
  const node = (id: number) => nodeOf(cluster, id);
  await writeTo(node(1), given.history, given.endOffset);
  if (startOffset > 0) {
    await cluster.run(managerOf(node(2)).save());
    await cluster.run(node(2).partition.log.deleteRecordsTo(startOffset));
  }
  const host = cluster.crash(2, "all");
  cluster.change({ isr: [1] });
  await finishAndGiveUp(node(1), given);
  await meanwhile(node(1));
  await cluster.boot(2, host.restart());
  await cluster.until(() => cluster.record().isr.length === 2);
  return node(2);
}

/** Two replicas that have each gone on alone from `endOffset`. The second is then as if it had copied only that much of its own log. */
async function twoHistories(given: Case, isr = [1]) {
  const cluster = await ReplicationCluster.start(2);
  await cluster.createTopic([{ replicas: [1, 2] }], { "min.insync.replicas": "1" });
  await writeTo(nodeOf(cluster, 1), given.history, given.endOffset);
  await cluster.clock.advance(100);
  const leaderHost = cluster.crash(1, "all");
  cluster.elect(2, [2]);
  await cluster.until(() => cluster.partition(2).leader !== null);
  const second = nodeOf(cluster, 2);
  await finishAndGiveUp(second, { ...withLateMarkers(given), damaged: given.copyDamaged ?? [] });
  await cluster.run(managerOf(second).reloadAfter(0, () => second.partition.log.truncateTo(given.endOffset)));
  const host = cluster.crash(2, "all");
  await cluster.boot(1, leaderHost.restart());
  cluster.elect(1, isr);
  await cluster.until(() => cluster.partition(1).leader !== null);
  return { cluster, bootFollower: () => cluster.boot(2, host.restart()) };
}

/** @param firstUploadTo where an earlier upload ends */
async function remoteLog(given: Case, firstUploadTo = 0, objectBytes = 1 << 20) {
  const rig = await uploading(objectBytes, { "segment.bytes": "1000000" });
  const errors: string[] = [];
  Object.assign(rig.environment, { logger: { ...silentLogger, error: (_: unknown, message: string) => errors.push(message) } });
  for (const until of [firstUploadTo, given.endOffset]) {
    await writeTo(rig, given.history, until);
    await rig.upload();
  }
  await finishAndGiveUp(rig, given);
  rig.partition.lead(recordOf({ leaderEpoch: 4 }));
  await rig.host.clock.advance(10);
  return { ...rig, errors };
}

/** A leader whose remote log was uploaded from another log. Small objects give it many extents, and pages. */
async function inheritedRemoteLog(given: Case) {
  const first = await remoteLog({ ...withLateMarkers(given), damaged: given.copyDamaged ?? [], endOffset: 0 }, 0, 256);
  const second = await remoteLog({ ...given, endOffset: 0 }, 0, 256);
  while ((first.state.remote?.upload?.endOffset ?? 0) < given.endOffset)
    expect(await first.round(true, { ...first.goal(true), endOffset: given.endOffset })).toEqual([]);
  for (const key of first.bucket.keys()) second.bucket.put(key, first.bucket.get(key)!);
  second.state.remote = first.state.remote;
  // Both machines draw the same names for their objects.
  for (let count = 0; count < 1_000; count++) second.host.random.below(2);
  // An upload that would end within a gap passes it.
  return { ...second, truth: { ...withLateMarkers(given), endOffset: first.state.remote?.upload?.endOffset ?? 0 } };
}

async function refill({ partition, run }: Leading, given: Case): Promise<void> {
  const source = await remoteLog({ ...given, endOffset: 0 });
  await source.upload();
  const read: BlobReader = async (blob) =>
    (blob && source.bucket.get(blob.key)?.subarray(blob.position, blob.position + blob.length)) ?? new Uint8Array(0);
  const [remote, { signal }] = [source.state.remote!, new AbortController()];
  await run(refillLog(partition.requireLeader().replica, remote, { ...remote, read, downloads: new Downloads(), signal }));
}

/** @returns a function that undoes the damage */
async function damageExtent(rig: Awaited<ReturnType<typeof remoteLog>>, offset = rig.state.remote!.upload!.endOffset - 1) {
  const found = await rig.run(extentsFrom(rig.read, (await rig.manifest()).log.extents, offset).next());
  const { blob, baseOffset: from, endOffset: until } = found.value!;
  const flip = () => void (blob!.length > 0 && (rig.bucket.get(blob!.key)![blob!.position]! ^= 1));
  flip();
  rig.state.remote = { ...rig.state.remote!, damage: { suspect: [{ from, until }], lost: [], givenUp: [] } };
  return flip;
}

/** The outcome that each record gets from the markers after it. */
function outcomesIn(all: Iterable<{ header: BatchHeader; bytes: Uint8Array }>): Map<number, string> {
  const [outcomes, next] = [new Map<number, string>(), new Map<number, string>()];
  for (const { header, bytes } of [...all].toReversed())
    if (header.isControl) next.set(header.producerId, readEndMarker(header, bytes)?.committed ? "committed" : "aborted");
    else if (header.recordCount > 0)
      outcomes.set(header.baseOffset, header.isTransactional ? (next.get(header.producerId) ?? "open") : "committed");
  return outcomes;
}

/** Every record has its true outcome, and a committed one is missing only if it was given up. */
function expectTruth(outcomes: Map<number, string>, { history, damaged, endOffset, copyDamaged = [] }: Case): void {
  const isGivenUp = (offset: number) => damaged.includes(offset) || (offset < endOffset && copyDamaged.includes(offset));
  const records = history.split(" ").flatMap((word, offset) => ("s-".includes(word[0]!) && !isGivenUp(offset) ? offset : []));
  const needed = records.filter((offset) => trueOutcome(history, offset) === "committed");
  expect(outcomes).toEqual(new Map([...needed, ...outcomes.keys()].map((offset) => [offset, trueOutcome(history, offset)])));
}

/** A replica has the true outcomes by itself, or lists offsets as lost until its operator has given them up too. */
async function expectTrueReplica(replica: Leading, given: Case): Promise<void> {
  const log: Log = replica.partition.log;
  if (log.unreadableRanges.length > 0) await acceptLoss(replica, given.history);
  const all: { header: BatchHeader; bytes: Uint8Array }[] = [];
  await replica.run(walkLog(log, 0, { onGap() {}, onBatch: (header, bytes) => all.push({ header, bytes }) }));
  expectTruth(outcomesIn(all), given);
}

async function expectTrueRemoteLog({ manifest, read, run }: Awaited<ReturnType<typeof remoteLog>>, given: Case): Promise<void> {
  const { extents } = (await manifest()).log;
  const download = async () => {
    const all = [];
    for await (const { blob } of extentsFrom(read, extents, 0)) all.push(...batches(await read(blob)));
    return all;
  };
  expectTruth(outcomesIn(await run(download())), given);
}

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
    await expectTrueRemoteLog(rig, rig.truth);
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
      await expectTrueRemoteLog(rig, rig.truth);
    }
  },
  async "replica that is refilled from the store"(given: Case) {
    const stale = await openRig();
    await finishAndGiveUp(stale, { ...withLateMarkers(given), damaged: given.copyDamaged ?? [] });
    await stale.run(managerOf(stale).reloadAfter(0, () => stale.partition.log.truncateTo(given.endOffset)));
    await refill(stale, given);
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

  test("wherever it ends", { tags: "slow" }, () => fc.assert(fc.asyncProperty(drawnCase, check), { numRuns: 40 }));
});

test.each([0, 2, 3, 4])("a follower that ends at offset %i takes the leader's gaps and markers by itself", async (endOffset) => {
  const { log, producers } = (await follower({ history: TWO_PRODUCERS, damaged: [2, 3, 4], endOffset })).partition;
  const aborted = producers.abortedWithin(0, 9).map(({ firstOffset }) => firstOffset);
  expect([log.unreadableRanges, aborted.toSorted()]).toEqual([[], [0, 1]]);
});

test("a follower that has deleted the start of such a transaction starts anew", async () => {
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

  test("it leaves the ISR and fetches it again if the leader has its marker", async () => {
    expect(await attached("s1 c1 - s1 c1")).toEqual({ hasLeft: true, openSince: -1 });
  });

  test("it stays if the transaction is open in the leader's log too", async () => {
    expect(await attached("s1 - - s1 c1")).toEqual({ hasLeft: false, openSince: 0 });
  });
});

describe("the leader's damage hides a marker that the copy has given up", () => {
  const given = { history: "s1 c1 - s1 c1", damaged: [], copyDamaged: [1], endOffset: 3 };

  test("a follower does not pass those offsets as given up", async () => {
    const { cluster, bootFollower } = await twoHistories(given);
    await damage(nodeOf(cluster, 1), [1]);
    await cluster.run(cluster.partition(1).log.skipTo({ from: 3, until: 4, epochs: [], accepted: true }));
    await bootFollower();
    await cluster.until(() => cluster.partition(2).log.endOffset === 4 && cluster.record().isr.length === 2);
    expect(() => cluster.partition(2).knownOutcomesEnd(0, 3)).toThrow("Cannot tell which records");
  });

  test.each([
    [[1], ["its damaged offsets may hold the end of the transaction at offset 0; run ottla recover on its leader"]],
    [[], []],
  ])("a remote log waits for the operator only if it has given up offsets (%j)", async (copyDamaged, failures) => {
    const rig = await inheritedRemoteLog({ ...given, copyDamaged, history: copyDamaged.length > 0 ? given.history : "s1 - - s1 c1" });
    await damage(rig, [1]);
    await rig.run(rig.partition.log.skipTo({ from: 6, until: 7, epochs: [], accepted: true }));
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

test("a new replica takes gaps that adjoin as given up", async () => {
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
  await damage(rig, [1, 2]);
  await rig.run(log.skipTo({ from: 5, until: 6, epochs: [], accepted: true }));
  await rig.run(walkLog(log, 0, { onGap() {}, onBatch() {} }));
  const [repair, leader] = [new LogRepair(() => {}), rig.partition.requireLeader()];
  expect(repair.askForNext("orders", leader, 5)).toBe(true);
  await rig.run(
    repair.applyRecords("orders", leader, { fromOffset: 1, lackingFromOffset: 1, lackingBytes: 0 } as never, Buffer.concat(parts)),
  );
  expect(log.unreadableRanges).toMatchObject([{ from: 1, until: 2 }]);
});
