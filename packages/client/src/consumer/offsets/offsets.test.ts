import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { TopicInfo } from "../../connection/topics.ts";
import { hasOtherReader, NO_OFFSETS, type OffsetEvent, type Offsets, step } from "./offsets.ts";
import { Partition } from "../partitions/partition.ts";

const ACTIONS = [
  ...(["deliver", "deliver", "finish", "finish", "fail", "redeliver", "gap", "seek", "rewind", "release"] as const),
  ...(["commit", "autoCommit", "autoCommit", "addToTransaction", "endTransaction", "renew", "renew"] as const),
] as const;
/** What becomes of a request or a transaction. */
const FATES = ["succeeds", "succeeds", "is rejected", "succeeds without a response"] as const;
type Fate = (typeof FATES)[number];
const actions = fc.array(
  fc.record({ kind: fc.constantFrom(...ACTIONS), amount: fc.integer({ min: 1, max: 4 }), fate: fc.constantFrom(...FATES) }),
  { maxLength: 60, size: "max" },
);

const found = (offset: number, pending = false) => ({ offset, leaderEpoch: -1, pending, copied: false });

/** A reader, a log and a group that keep their own books. It checks each offset that is sent against them. */
class World {
  offsets: Offsets = NO_OFFSETS;
  /** Gets the same events, but saves up those for single records. */
  readonly partition = new Partition({ name: "t" } as TopicInfo, 0, null);
  groupOffset = 0;
  /** The offsets since the last seek that the reader has finished, or that have no record. */
  readonly done = new Set<number>();
  soughtTo = 0;
  hasSought = false;
  batch: { from: number; until: number } | null = null;
  transaction: { offset: number; beganAt: number } | null = null;
  isReleased = false;
  clock = 0;

  constructor() {
    this.apply({ kind: "lookedUp", found: found(0), askedAt: 0, nowMs: 0 });
    this.apply({ kind: "seek", offset: 0 });
  }

  apply(event: OffsetEvent): number | undefined {
    const { offsets, send } = step(Object.freeze(this.offsets), event);
    this.offsets = offsets;
    if (event.kind === "delivered") this.partition.onDelivered(event.lastOffset, event.nextOffset);
    else if (event.kind === "processed") this.partition.onProcessed(event.nextOffset);
    else expect(this.partition.apply(event)).toBe(send);
    if (this.isReleased) expect(send).toBeUndefined();
    return send;
  }

  act(kind: (typeof ACTIONS)[number], amount: number, fate: Fate): void {
    const { position, processed } = this.offsets;
    const { batch, transaction } = this;
    if (kind === "deliver" && batch === null) {
      this.batch = { from: position, until: position + amount };
      this.apply({ kind: "delivered", lastOffset: position + amount - 1, nextOffset: position + amount });
    } else if (kind === "gap" && batch === null) {
      this.markDone(position, position + amount);
      this.apply({ kind: "gap", from: position, until: position + amount });
    } else if (kind === "seek" && transaction === null) {
      this.batch = null;
      this.soughtTo = amount * 2;
      this.hasSought = true;
      this.done.clear();
      this.apply({ kind: "seek", offset: this.soughtTo });
    } else if (kind === "release" && amount === 1) {
      this.apply({ kind: "released" });
      this.isReleased = true;
    } else if (kind === "autoCommit") this.commit(this.apply({ kind: "autoCommit" }), fate);
    else if (kind === "commit" && transaction === null && processed >= this.groupOffset)
      this.commit(this.apply({ kind: "commit", offset: processed }), fate);
    else if (kind === "renew") {
      // A renewal never changes the group's offset, and never replaces that of a transaction.
      const send = this.apply({ kind: "renew", found: found(this.groupOffset, transaction !== null) });
      if (send !== undefined) expect({ send, transaction }).toEqual({ send: this.groupOffset, transaction: null });
    } else if (kind === "endTransaction" && transaction !== null) this.endTransaction(transaction, fate);
    else if (batch !== null && transaction === null) this.endBatch(kind, batch, amount);
  }

  endBatch(kind: (typeof ACTIONS)[number], { from, until }: { from: number; until: number }, amount: number): void {
    if (kind === "addToTransaction" && until >= this.groupOffset) {
      const transaction = { offset: until, beganAt: ++this.clock };
      this.apply({ kind: "addedToTransaction", ...transaction });
      if (this.apply({ kind: "commit", offset: until }) !== undefined) this.transaction = transaction;
    } else if (kind === "fail" || kind === "rewind") {
      this.batch = null;
      this.apply({ kind: kind === "fail" ? "failed" : "rewind", offset: from });
    } else if (kind === "finish" || (kind === "redeliver" && from >= this.offsets.processed)) {
      const nextOffset = kind === "finish" ? until : Math.min(from + amount, until) - 1;
      this.batch = null;
      this.markDone(from, nextOffset);
      if (kind === "redeliver") this.apply({ kind, offset: nextOffset });
      this.apply({ kind: "processed", nextOffset });
    }
  }

  endTransaction({ offset, beganAt }: { offset: number; beganAt: number }, fate: Fate): void {
    const outcome = ({ succeeds: "committed", "is rejected": "aborted", "succeeds without a response": "unknown" } as const)[fate];
    const from = this.batch?.from ?? offset;
    this.transaction = null;
    this.batch = null;
    if (outcome !== "aborted") this.groupOffset = offset;
    this.apply({ kind: "transactionEnded", outcome, beganAt, committed: { offset, leaderEpoch: -1 } });
    if (outcome === "committed") return this.markDone(from, offset);
    this.apply({ kind: "failed", offset: from });
    if (outcome === "aborted") return;
    // Not even an automatic commit may undo the transaction, until the consumer has continued at the group's offset.
    this.commit(this.apply({ kind: "autoCommit" }), "succeeds");
    expect(this.groupOffset).toBeGreaterThanOrEqual(offset);
    this.markDone(from, offset);
    this.apply({ kind: "lookedUp", found: found(this.groupOffset), askedAt: this.clock, nowMs: 0 });
    this.apply({ kind: "seek", offset: this.groupOffset });
  }

  commit(offset: number | undefined, fate: Fate): void {
    if (offset === undefined) return;
    // No commit skips an unfinished record, undoes an open transaction, or goes back unless the application has sought.
    for (let each = this.soughtTo; each < offset; each++) expect(this.done).toContain(each);
    expect(offset).toBeGreaterThanOrEqual(this.transaction?.offset ?? 0);
    if (!this.hasSought) expect(offset).toBeGreaterThanOrEqual(this.groupOffset);
    if (fate !== "is rejected") this.groupOffset = offset;
    if (fate === "succeeds") this.apply({ kind: "commitAnswered", committed: { offset, leaderEpoch: -1 } });
  }

  markDone(from: number, until: number): void {
    for (let each = from; each < until; each++) this.done.add(each);
  }
}

test(
  "whatever happens to records and requests, a commit neither skips an unfinished record nor undoes a later commit",
  { tags: "slow" },
  async () => {
    await fc.assert(
      fc.property(actions, (all) => {
        const world = new World();
        for (const { kind, amount, fate } of all) {
          world.act(kind, amount, fate);
          const { position, processed, gap, lowest } = world.offsets;
          expect([world.partition.position, world.partition.processed]).toEqual([position, processed]);
          expect([position, processed].filter((offset) => offset >= gap.from && offset < gap.until)).toEqual([]);
          expect(lowest).toBeLessThanOrEqual(world.groupOffset);
        }
        expect(world.partition.offsets).toEqual(world.offsets);
        // Once nothing is in progress, an automatic commit leaves no finished record behind.
        if (world.isReleased || world.batch !== null) return;
        world.commit(world.apply({ kind: "autoCommit" }), "succeeds");
        expect(world.done).not.toContain(world.offsets.committed.offset);
      }),
      { numRuns: 300 },
    );
  },
);

test.each([
  { group: "is where the consumer has started", seeksTo: 3, groupOffset: 3, isOther: false },
  { group: "has advanced", seeksTo: 3, groupOffset: 4, isOther: true },
  { group: "has advanced, and the consumer has followed", seeksTo: 4, groupOffset: 4, isOther: false },
  { group: "is unchanged, and the consumer replays older records", seeksTo: 0, groupOffset: 3, isOther: false },
  { group: "was reset", seeksTo: 3, groupOffset: 0, isOther: false },
])("if the group's offset $group, another reader is assumed: $isOther", ({ seeksTo, groupOffset, isOther }) => {
  const lookedUp = step(NO_OFFSETS, { kind: "lookedUp", found: found(3), askedAt: 0, nowMs: 0 }).offsets;
  expect(hasOtherReader(step(lookedUp, { kind: "seek", offset: seeksTo }).offsets, groupOffset)).toBe(isOther);
});
