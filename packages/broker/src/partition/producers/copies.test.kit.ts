// Logs with a given history of transactions, and their copies on followers and in the object store.
import { silentLogger } from "@ottla/host";
import type { Log } from "@ottla/log";
import { type BatchHeader, batches, encodeBatchSync, readEndMarker } from "@ottla/protocol";
import { type BlobReader, Downloads, extentsFrom } from "@ottla/remote";
import { expect } from "vitest";
import { refillLog } from "../../remote/refill-log.ts";
import { uploading } from "../../remote/uploader.test.kit.ts";
import { ReplicationCluster } from "../../replication/replication.test.kit.ts";
import { recordOf, type Rig } from "../partition.test.kit.ts";
import { GapMarkers } from "./gap-markers.ts";
import type { ProducerStateManager } from "./producer-state-manager.ts";
import { walkLog } from "./walk-log.ts";

export type Leading = Pick<Rig, "host" | "partition" | "run">;

type Uploading = Awaited<ReturnType<typeof uploading>>;

export interface Case {
  /** One word for each offset: "s1" is a record of producer 1, "c1" and "a1" its commit and abort, "-" a record without a transaction. */
  readonly history: string;
  readonly damaged: readonly number[];
  /** Where the copy ends when they are given up. */
  readonly endOffset: number;
  /** The offsets that were given up in the log from which the copy was made. */
  readonly copyDamaged?: readonly number[];
}

/**
 * The history as it really was, at worst. Where the leader has given up all records of a transaction, its marker after the copy's end may
 * be one that it wrote late, for an earlier transaction.
 */
export function withLateMarkers(given: Case): Case {
  const hasRecords = new Set<string | undefined>();
  const words = given.history.split(" ").map(([kind, id], offset) => {
    if (kind === "s" && !given.damaged.includes(offset)) hasRecords.add(id);
    const isLate = "ca".includes(kind!) && !hasRecords.delete(id) && offset >= given.endOffset;
    return `${isLate ? (kind === "c" ? "a" : "c") : kind}${id ?? ""}`;
  });
  return { ...given, history: words.join(" ") };
}

export async function writeTo({ host, partition, run }: Leading, history: string, until = Infinity): Promise<void> {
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
    const batch = encodeBatchSync([{ key: `k${offset}`, value: "v", timestamp: nowMs }], transactional);
    await run(partition.produce(batch, { acks: -1, timeoutMs: 1_000, nowMs, transaction: kind === "s" ? number : null }).acknowledged);
  }
}

function trueOutcome(history: string, offset: number): "committed" | "aborted" {
  const words = history.split(" ");
  return words.slice(offset).find((word) => word[1] === words[offset]![1] && word[0] !== "s")?.[0] === "a" ? "aborted" : "committed";
}

/** What `ottla recover --accept-loss` does, with an operator who knows the truth. */
export async function acceptLoss({ host, partition: { log }, run }: Leading, history: string): Promise<void> {
  const markers = await run(GapMarkers.find(log, host.disk));
  const given = new Map([...markers.states().keys()].map((part) => [part, trueOutcome(history, part.firstOffset)]));
  await run(markers.plan(given, host.clock.wallMs())());
}

export async function damage({ host, partition: { log }, run }: Leading, offsets: readonly number[]): Promise<void> {
  await run(log.flush());
  const files = (await run(host.disk.list(log.directory))).filter((name) => name.endsWith(".log")).toSorted();
  const ends = [];
  for (const offset of offsets) {
    const file = files.findLast((name) => parseInt(name) <= offset)!;
    ends.push({ file, end: (await run(log.read({ from: parseInt(file), until: offset + 1, maxBytes: 1 << 20 }))).bytes });
  }
  for (const { file, end } of ends) host.disk.flipBit(`${log.directory}/${file}`, end - 1);
}

/** A gap of one offset at the log's end empties the cache. */
export async function damageUncached(leader: Leading, offsets: readonly number[]): Promise<void> {
  const { log } = leader.partition;
  await damage(leader, offsets);
  await leader.run(log.skipTo({ from: log.endOffset, until: log.endOffset + 1, epochs: [], accepted: true }));
}

export async function finishAndGiveUp(leader: Leading, { history, damaged }: Case): Promise<void> {
  await writeTo(leader, history);
  await damageUncached(leader, damaged);
  await acceptLoss(leader, history);
}

export function nodeOf(cluster: ReplicationCluster, nodeId: number): Leading {
  return { host: cluster.node(nodeId).host, partition: cluster.partition(nodeId), run: (job) => cluster.run(job) };
}

export function managerOf({ partition }: Leading): ProducerStateManager {
  return partition.producers as ProducerStateManager;
}

export async function follower(given: Case, meanwhile = async (_leader: Leading) => {}, startOffset = 0): Promise<Leading> {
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
export async function twoHistories(given: Case, isr = [1]) {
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
export async function remoteLog(given: Case, firstUploadTo = 0, objectBytes = 1 << 20): Promise<Uploading & { errors: string[] }> {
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

/** Gives a leader the remote log of another. */
export function inherit(heir: Uploading, { bucket, state }: Uploading): void {
  for (const key of bucket.keys()) heir.bucket.put(key, bucket.get(key)!);
  heir.state.remote = state.remote;
  // Both machines draw the same names for their objects.
  for (let count = 0; count < 1_000; count++) heir.host.random.below(2);
}

/** A leader whose remote log was uploaded from another log. Small objects give it many extents, and pages. */
export async function inheritedRemoteLog(given: Case): Promise<Uploading> {
  const first = await remoteLog({ ...withLateMarkers(given), damaged: given.copyDamaged ?? [], endOffset: 0 }, 0, 256);
  const second = await remoteLog({ ...given, endOffset: 0 }, 0, 256);
  while ((first.state.remote?.upload?.endOffset ?? 0) < given.endOffset)
    expect(await first.round(true, { ...first.goal(true), endOffset: given.endOffset })).toEqual([]);
  inherit(second, first);
  return second;
}

export async function refill({ partition, run }: Leading, source: Uploading): Promise<void> {
  await source.upload();
  const read: BlobReader = async (blob) =>
    (blob && source.bucket.get(blob.key)?.subarray(blob.position, blob.position + blob.length)) ?? new Uint8Array(0);
  const [remote, { signal }] = [source.state.remote!, new AbortController()];
  await run(refillLog(partition.requireLeader().replica, remote, { ...remote, read, downloads: new Downloads(), signal }));
}

/** @returns a function that undoes the damage */
export async function damageExtent(rig: Uploading, offset = rig.state.remote!.upload!.endOffset - 1) {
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
export async function expectTrueReplica(replica: Leading, given: Case): Promise<void> {
  const log: Log = replica.partition.log;
  if (log.unreadableRanges.length > 0) await acceptLoss(replica, given.history);
  const all: { header: BatchHeader; bytes: Uint8Array }[] = [];
  await replica.run(walkLog(log, 0, { onGap() {}, onBatch: (header, bytes) => all.push({ header, bytes }) }));
  expectTruth(outcomesIn(all), given);
}

export async function expectTrueRemoteLog({ manifest, read, run }: Uploading, given: Case): Promise<void> {
  const { extents } = (await manifest()).log;
  const download = async () => {
    const all = [];
    for await (const { blob } of extentsFrom(read, extents, 0)) all.push(...batches(await read(blob)));
    return all;
  };
  expectTruth(outcomesIn(await run(download())), given);
}
