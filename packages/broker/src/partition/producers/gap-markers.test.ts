import { memoryHost, withFile } from "@ottla/host";
import { batches, readEndMarker } from "@ottla/protocol";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { FetchBuffers } from "../../operations/records/fetch-buffers.ts";
import { type PartitionsRead, readPartitions } from "../../operations/records/read-partitions.ts";
import { ShareRecordReader } from "../../share-groups/reading/record-reading.ts";
import { skipLostOffsets } from "../follower/realign.ts";
import {
  batchOf,
  type BatchOptions,
  beginTransaction,
  endTransaction,
  openRig,
  recordOf,
  type Rig,
  topicId,
  transactional,
} from "../partition.test.kit.ts";
import type { Isolation } from "../reading/readable.ts";
import { GapMarkers } from "./gap-markers.ts";
import { walkLog } from "./walk-log.ts";

const PRODUCERS = [1, 2, 3];
/** The others keep their epoch, as classic clients do. */
const RAISES_EPOCH = 3;
const LAST_EPOCH = 1_000;
const options = { record: { leaderEpoch: LAST_EPOCH } };

const producer = fc.constantFrom(...PRODUCERS);
const step = fc.oneof(
  { weight: 8, arbitrary: fc.record({ kind: fc.constant("send" as const), producer }) },
  { weight: 6, arbitrary: fc.record({ kind: fc.constantFrom("commit" as const, "abort" as const), producer }) },
  { weight: 3, arbitrary: fc.record({ kind: fc.constantFrom("plain" as const, "roll" as const, "elect" as const, "snapshot" as const) }) },
);
const incident = fc.record({
  damaged: fc.array(fc.record({ at: fc.nat(), batches: fc.integer({ min: 1, max: 3 }) }), { minLength: 1, maxLength: 3 }),
  /** Whether the node runs and saves a snapshot with the damage, or a new replica takes over. */
  meanwhile: fc.constantFrom("nothing", "runs", "replica"),
  isRestored: fc.boolean(),
  powerFailsAt: fc.nat(60),
});
type Drawn<T> = T extends fc.Arbitrary<infer Value> ? Value : never;

/** @returns the offset of the record */
async function send({ partition, host, run }: Rig, batch: BatchOptions, transaction: number | null = null): Promise<number> {
  const appended = partition.produce(batchOf(host, batch), { acks: -1, timeoutMs: 1_000, nowMs: host.clock.wallMs(), transaction });
  await run(appended.acknowledged);
  return appended.baseOffset;
}

/** @returns for the offset of each record, whether it is committed */
async function write(rig: Rig, steps: Drawn<typeof step>[]): Promise<Map<number, boolean>> {
  const { partition, host, run } = rig;
  const outcomes = new Map<number, boolean>();
  const states = new Map(PRODUCERS.map((id) => [id, { epoch: 0, sequence: 0, number: 1, offsets: [] as number[] }]));
  for (const each of [{ kind: "plain" } as const, ...steps, ...PRODUCERS.map((id) => ({ kind: "abort", producer: id }) as const)]) {
    if (each.kind === "plain") outcomes.set(await send(rig, {}), true);
    else if (each.kind === "roll") await run(partition.log.roll());
    else if (each.kind === "elect") partition.lead(recordOf({ leaderEpoch: partition.leaderEpoch + 1 }));
    else if (each.kind === "snapshot") await run(partition.requireLeader().replica.producers.save());
    if (!("producer" in each)) continue;
    const { producer: producerId, kind } = each;
    const state = states.get(producerId)!;
    if (kind === "send") {
      const batch = { producerId, epoch: state.epoch, sequence: state.sequence++, isTransactional: true };
      state.offsets.push(await send(rig, batch, state.number));
    } else if (state.offsets.length > 0) {
      if (producerId === RAISES_EPOCH) Object.assign(state, { epoch: state.epoch + 1, sequence: 0, number: 0 });
      const marker = { producerId, producerEpoch: state.epoch, number: state.number++, committed: kind === "commit" };
      await run(partition.requireLeader().endTransaction(marker, 1_000, host.clock.wallMs()));
      for (const offset of state.offsets.splice(0)) outcomes.set(offset, marker.committed);
    }
  }
  return outcomes;
}

/** One response, filtered as Kafka's consumers do: a listed producer's records are skipped until its next abort marker. */
async function fetchCommitted({ partition, run }: Rig, fetchOffset: number) {
  const wanted = { topicId, partition: 0, fetchOffset, maxBytes: 1 << 20, leaderEpoch: -1, lastFetchedEpoch: -1 };
  const view = { partition, error: null, diverging: null, isolation: "read_committed", readableEndOffset: partition.lastStableOffset };
  const limit = { maxBytes: 1 << 20, isSetByBroker: false, shareBytes: Infinity, reservedBytes: 1 << 20 };
  const read = await run(readPartitions({} as never, [wanted], [view as never], limit, 0, new FetchBuffers()));
  const { error, records, aborted } = (read as PartitionsRead).fetched[0]!;
  const pending = new Set(aborted);
  const skipped = new Set<number>();
  const result = { error, offsets: [] as number[], next: fetchOffset + 1 };
  for (const { header, bytes } of batches(Buffer.concat(records))) {
    for (const each of pending) if (each.firstOffset <= header.lastOffset && pending.delete(each)) skipped.add(each.producerId);
    if (header.isControl && readEndMarker(header, bytes)?.committed === false) skipped.delete(header.producerId);
    if (!header.isControl && header.recordCount > 0 && !skipped.has(header.producerId)) result.offsets.push(header.baseOffset);
    result.next = header.lastOffset + 1;
  }
  return result;
}

/** Reads up to the last stable offset, and goes on with the next offset after an error. */
async function consume(rig: Rig): Promise<{ offsets: number[]; failed: number[] }> {
  const result = { offsets: [] as number[], failed: [] as number[] };
  for (let from = 0; from < rig.partition.lastStableOffset;) {
    const { error, offsets, next } = await fetchCommitted(rig, from);
    if (error !== null) result.failed.push(from);
    result.offsets.push(...offsets);
    from = next;
  }
  return result;
}

/** The places of the batches in their files. */
async function placesOf({ host: { disk }, partition: { log }, run }: Rig) {
  const places: { offset: number; path: string; position: number }[] = [];
  const readable = new Set<number>();
  await run(walkLog(log, 0, { onGap() {}, onBatch: ({ baseOffset }) => void readable.add(baseOffset) }));
  if (readable.size === 0) return places;
  for (const name of (await run(disk.list(log.directory))).filter((each) => each.endsWith(".log")).toSorted()) {
    const path = `${log.directory}/${name}`;
    const bytes = Buffer.alloc(1 << 16);
    await run(withFile(disk, path, "read", (file) => file.read(bytes, 0)));
    for (const offset of readable) {
      const { parts } = await run(log.read({ from: offset, until: offset + 1, maxBytes: 1 }));
      const at = bytes.indexOf(parts[0]!);
      if (at >= 0) places.push({ offset, path, position: at + parts[0]!.length - 2 });
    }
  }
  return places;
}

async function restart(rig: Rig, change: (disk: Rig["host"]["disk"]) => unknown = () => {}): Promise<Rig> {
  await rig.run(rig.directory.close());
  const host = rig.host.restart();
  await host.clock.run(Promise.resolve(change(host.disk)));
  const restarted = await openRig(host, options);
  await host.clock.advance(10);
  return restarted;
}

async function newReplicaOf({ partition: { log }, run }: Rig): Promise<Rig> {
  const steps: ((rig: Rig) => unknown)[] = [];
  await run(
    walkLog(log, 0, {
      onBatch: (header, bytes) => steps.push(({ partition }) => partition.log.replicate(bytes, header)),
      onGap: ({ from, until }) =>
        steps.push(async (rig) => {
          const { replica } = rig.partition.requireLeader();
          const following = { leader: 2, epoch: 3, topicId: new Uint8Array(16) };
          while (replica.log.endOffset < until)
            await rig.run(skipLostOffsets(replica, log.gapAt(Math.max(from, replica.log.endOffset))!, following));
        }),
    }),
  );
  const rig = await openRig(memoryHost(), { record: { leaderEpoch: 0 } });
  for (const each of steps) await each(rig);
  return await restart(rig);
}

const inDoubtOf = (markers: GapMarkers) => [...markers.states()].flatMap(([part, state]) => (state === "in doubt" ? part : []));

/** What `ottla recover --accept-loss` does, with an operator who knows the truth. */
async function acceptLoss({ partition: { log }, host }: Rig, outcomes: Map<number, boolean>): Promise<void> {
  const markers = await GapMarkers.find(log, host.disk);
  const given = inDoubtOf(markers).map((part) => [part, outcomes.get(part.firstOffset) ? "committed" : "aborted"] as const);
  await markers.plan(new Map(given), host.clock.wallMs())();
}

/** Ends each producer's last transaction if its marker is lost, as the controllers would. */
async function endOpenTransactions({ partition, host, run }: Rig, outcomes: Map<number, boolean>): Promise<void> {
  const leader = partition.requireLeader();
  for (const open of leader.replica.producers.transactionsOpenBefore(Infinity)) {
    const marker = { ...open, number: open.lastEnded + 1, committed: outcomes.get(open.lastOffset)! };
    await run(leader.endTransaction(marker, 1_000, host.clock.wallMs()));
  }
}

test(
  "whatever is damaged, a consumer gets exactly the committed records that are left, or an error until an operator has acted",
  { tags: "slow" },
  async () => {
    const property = fc.property(
      fc.array(step, { minLength: 5, maxLength: 40, size: "max" }),
      fc.array(incident, { minLength: 1, maxLength: 2 }),
      async (steps, incidents) => {
        let rig = await openRig();
        const outcomes = await write(rig, steps);
        const committed = new Set([...outcomes.keys()].filter((offset) => outcomes.get(offset)).toSorted((one, other) => one - other));
        for (const { damaged, meanwhile, isRestored, powerFailsAt } of incidents) {
          rig = await restart(rig);
          const all = await placesOf(rig);
          const places = new Set(damaged.flatMap(({ at, batches: count }) => all.slice(at % all.length).slice(0, count)));
          const flip = (disk: Rig["host"]["disk"]) => places.forEach(({ path, position }) => disk.flipBit(path, position));
          rig = await restart(rig, flip);
          await placesOf(rig);
          if (meanwhile === "replica") rig = await newReplicaOf(rig);
          if (meanwhile === "runs") await rig.run(rig.partition.requireLeader().replica.producers.save());
          rig = await restart(rig);
          const { offsets, failed } = await consume(rig);
          expect(offsets).toEqual([...committed].filter((offset) => offset < rig.partition.lastStableOffset && !failed.includes(offset)));

          if (isRestored && meanwhile !== "replica") rig = await restart(rig, flip);
          else for (const { offset } of places) committed.delete(offset);
          // New damage takes in the offsets beside it that were given up before.
          if (rig.partition.log.unreadableRanges.length > 0) {
            let operations = 0;
            rig.host.disk.fault = () => (operations++ === powerFailsAt ? "crash" : undefined);
            void acceptLoss(rig, outcomes).catch(() => {});
            await rig.host.clock.advance(1_000);
            rig = await openRig(rig.host.restart(), options);
            await placesOf(rig);
            await rig.run(acceptLoss(rig, outcomes)).catch(async (error) => {
              expect(error.message).toContain("start the node until it has ended");
              await endOpenTransactions(rig, outcomes);
              await rig.run(acceptLoss(rig, outcomes));
            });
            rig = await restart(rig);
            expect(inDoubtOf(await rig.run(GapMarkers.find(rig.partition.log, rig.host.disk)))).toEqual([]);
          }
          await endOpenTransactions(rig, outcomes);
          expect(await consume(rig)).toEqual({ offsets: [...committed], failed: [] });
          // The log says the same without a snapshot.
          expect(await consume(await newReplicaOf(rig))).toEqual({ offsets: [...committed], failed: [] });
        }
      },
    );
    await fc.assert(property, { numRuns: 40 });
  },
);

/** A restarted leader whose log has a record, an aborted transaction at offset 1 with its marker at 2, and a committed one at 3. */
async function withDamage(offsets: number[], { hasSnapshot = false, endsFirst = true } = {}) {
  const intact = await openRig();
  await write(intact, []);
  await beginTransaction(intact, 1);
  if (endsFirst) {
    await endTransaction(intact, 1, false);
    await beginTransaction(intact, 2);
    await endTransaction(intact, 2, true);
  }
  if (hasSnapshot) await intact.run(intact.partition.requireLeader().replica.producers.save());
  return await damage(intact, offsets);
}

/** @returns the restarted leader, and a function that undoes the damage */
async function damage(intact: Rig, offsets: number[]) {
  const places = (await placesOf(intact)).filter(({ offset }) => offsets.includes(offset));
  const flip = (disk: Rig["host"]["disk"]) => places.forEach(({ path, position }) => disk.flipBit(path, position));
  const rig = await restart(intact, flip);
  await placesOf(rig);
  return { rig, flip };
}

test("a share group stops before a transaction whose marker may be damaged", async () => {
  const { rig } = await withDamage([2]);
  const find = (isolation: Isolation, from: number) =>
    rig.run(new ShareRecordReader(rig.host, 1 << 20).find("g", rig.partition, isolation, from, 5));
  expect(await find("read_committed", 0)).toMatchObject({ records: [{ offset: 0 }], until: 1 });
  await expect(find("read_committed", 1)).rejects.toMatchObject({ details: { damagedOffsets: { fromOffset: 1, untilOffset: 3 } } });
  expect(await find("read_uncommitted", 1)).toMatchObject({ records: [{ offset: 1 }] });
});

test("a transaction whose records are all damaged when it aborts stays aborted when they are back", async () => {
  const { rig, flip } = await withDamage([1], { endsFirst: false });
  await endTransaction(rig, 1, false);
  expect(await consume(await restart(rig, flip))).toEqual({ offsets: [0], failed: [] });
});

test("a transaction that goes on while its first batch is damaged keeps one outcome", async () => {
  const intact = await openRig();
  await write(intact, []);
  await send(intact, { ...transactional, isTransactional: true }, 2);
  const { rig, flip } = await damage(intact, [1, 2]);
  await send(rig, { ...transactional, sequence: 1, isTransactional: true }, 2);
  await endTransaction(rig, 2, false);
  expect(await consume(await restart(rig, flip))).toEqual({ offsets: [0], failed: [] });
});

test("a repair does not bring back a producers' state from before deleted records", async () => {
  const intact = await openRig();
  await beginTransaction(intact, 1);
  await send(intact, { producerId: 9 });
  await intact.run(intact.partition.requireLeader().replica.producers.save());
  await endTransaction(intact, 1, true);
  await send(intact, { producerId: 9, sequence: 1 });
  for (let count = 0; count < 3; count++) await send(intact, {});
  const { rig, flip } = await damage(intact, [5]);
  await rig.run(rig.partition.deleteRecords(4, 1_000));
  const restored = await restart(rig, flip);
  expect([restored.partition.lastStableOffset, await send(restored, { producerId: 9, sequence: 2 })]).toEqual([7, 7]);
});

test("an operator can correct a transaction's outcome in a gap that was given up under an earlier release", async () => {
  const damaged = await withDamage([2]);
  await damaged.rig.run(damaged.rig.partition.log.acceptLoss());
  const rig = await restart(damaged.rig);
  await rig.run(rig.partition.requireLeader().replica.producers.save());
  const markers = await rig.run(GapMarkers.find(rig.partition.log, rig.host.disk));
  await rig.run(markers.plan(new Map([...markers.states().keys()].map((part) => [part, "aborted"])), 0)());
  expect(await consume(await restart(rig))).toEqual({ offsets: [0, 3], failed: [] });
});

test("if an earlier release accepted the loss of offsets with an end marker, later records stay readable and the marker can still be added", async () => {
  const { rig } = await withDamage([2], { hasSnapshot: true });
  await rig.run(rig.partition.log.acceptLoss());
  expect(await consume(rig)).toEqual({ offsets: [0, 3], failed: [] });
  await rig.run(acceptLoss(rig, new Map([[1, true]])));
  expect(await consume(await newReplicaOf(rig))).toEqual({ offsets: [0, 3], failed: [] });
});

test("outcomes that need more markers than the gap has offsets are refused", async () => {
  const intact = await openRig();
  const [sends, commits] = (["send", "commit"] as const).map((kind) => [1, 2].map((id) => ({ kind, producer: id })));
  await write(intact, [...sends!, { kind: "plain" }, ...commits!]);
  const { path, position } = (await placesOf(intact))[3]!;
  const rig = await restart(intact, (disk) => disk.flipBit(path, position));
  await expect(rig.run(acceptLoss(rig, new Map()))).rejects.toThrow("than it has offsets");
  expect(rig.partition.log.unreadableRanges).toMatchObject([{ from: 3, until: 4 }]);
});

test("a snapshot from within a gap does not hide the marker that the gap gets", async () => {
  const intact = await openRig();
  const [one, other] = [{ producer: 1 }, { producer: 2 }];
  // The abort at offset 3 lies between two snapshots. The operator's outcome for offset 4 removes the later one.
  const steps = [
    { kind: "send", ...one },
    { kind: "plain" },
    { kind: "snapshot" },
    { kind: "abort", ...one },
    { kind: "send", ...other },
    { kind: "snapshot" },
    { kind: "send", ...one },
    { kind: "commit", ...one },
    { kind: "plain" },
  ] as const;
  const outcomes = await write(intact, [...steps]);
  const { rig } = await damage(intact, [2, 3, 7]);
  await rig.run(acceptLoss(rig, outcomes));
  expect(await consume(await restart(rig))).toEqual({ offsets: [0, 5], failed: [] });
});
