import { UNKNOWN_TRANSACTION_NUMBER } from "@ottla/metadata";
import { pb } from "@ottla/protocol";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { writeEvent } from "../cluster/events.ts";
import { changePartition } from "../partitions/partition-change.ts";
import { Rig } from "./transactions.test.kit.ts";

const {
  OUTCOME_UNKNOWN: UNKNOWN,
  OUTCOME_LATEST_ONGOING: LATEST_ONGOING,
  OUTCOME_ONGOING: ONGOING,
  OUTCOME_COMMITTED: COMMITTED,
  OUTCOME_ABORTED: ABORTED,
} = pb.FoundOutcome;

function outcome(rig: Rig, { producerId, producerEpoch }: pb.TransactionalProducer, lastEnded = 0, partition = 0): unknown {
  const transactions = [{ producerId, producerEpoch, lastEnded }];
  const reply = rig.ask("findOutcomes", { topicId: rig.decisions.topicId("t"), partition, transactions });
  return typeof reply === "string" ? reply : reply.found[0];
}

/** Gives the producer's pending marker the form that it had below metadata.version 15. */
function dropFencedNumber(rig: Rig, producer: pb.TransactionalProducer): void {
  const value = { ...rig.owed(producer)!, fencedNumber: undefined };
  rig.decisions.entry((entry) => entry.write({ case: "markers", value }));
}

/** Takes one partition out of the producer's pending marker, as old data may have it. */
function storeConfirmation(rig: Rig, producer: pb.TransactionalProducer, confirmed: number): void {
  const marker = rig.owed(producer)!;
  const partitions = marker.partitions.map((topic) => ({ ...topic, partitions: topic.partitions.filter((each) => each !== confirmed) }));
  rig.decisions.entry((entry) => entry.write({ case: "markers", value: { ...marker, partitions } }));
}

/** A new producer that has already reached this epoch. */
function beginIn(rig: Rig, producerEpoch: number): pb.TransactionalProducer {
  const producer = { ...rig.begin(), producerEpoch };
  const value = { ...rig.decisions.state.transactions.get("tx")!, producerEpoch };
  rig.decisions.entry((entry) => entry.write({ case: "transaction", value }));
  return producer;
}

/** Runs a whole transaction in partition 0.
 * @returns the producer for the next one */
function transact(rig: Rig, producer: pb.TransactionalProducer, commit: boolean, raiseEpoch: boolean): pb.TransactionalProducer {
  rig.join(producer, 0);
  const next = rig.end(producer, commit, raiseEpoch);
  if (typeof next === "string") throw new Error(next);
  rig.confirm(producer);
  return next;
}

describe("the outcome of a transaction that a leader finds open in its log", () => {
  test.each([true, false])("is known until the producer begins the second transaction after it (epoch raised: %s)", (raiseEpoch) => {
    const rig = new Rig();
    const producer = rig.begin();
    rig.join(producer, 0, 1);
    expect(outcome(rig, producer)).toBe(ONGOING);
    const next = rig.end(producer, true, raiseEpoch);
    expect(outcome(rig, producer)).toBe(ONGOING);
    storeConfirmation(rig, producer, 0);
    expect([outcome(rig, producer), outcome(rig, producer, 0, 1)]).toEqual([COMMITTED, ONGOING]);
    rig.confirm(producer);
    expect(outcome(rig, producer)).toBe(COMMITTED);
    if (typeof next === "string") throw new Error(next);
    rig.join(next, 0);
    expect(outcome(rig, producer)).toBe(COMMITTED);
    const last = rig.end(next, false, raiseEpoch);
    if (typeof last === "string") throw new Error(last);
    rig.confirm(next);
    rig.join(last, 1);
    expect(outcome(rig, producer)).toBe(UNKNOWN);
  });

  test("is not taken from the producer's next transaction, whether that is open or its marker is pending", () => {
    const rig = new Rig();
    const producer = rig.begin();
    rig.join(producer, 0);
    rig.end(producer, false, false);
    rig.confirm(producer);
    rig.join(producer, 0);
    expect([outcome(rig, producer), outcome(rig, producer, 1)]).toEqual([ABORTED, ONGOING]);
    rig.end(producer, true, false);
    expect([outcome(rig, producer), outcome(rig, producer, 1)]).toEqual([ABORTED, ONGOING]);
  });

  test("is not taken from a transaction of a later epoch whose marker is pending", () => {
    const rig = new Rig();
    const producer = rig.begin();
    rig.join(producer, 0);
    const next = rig.end(producer, false, true);
    if (typeof next === "string") throw new Error(next);
    rig.confirm(producer);
    rig.join(next, 0);
    rig.end(next, true, true);
    expect([outcome(rig, producer), outcome(rig, next)]).toEqual([ABORTED, ONGOING]);
  });

  test("is not taken from a transaction that a new producer with the same transactional id commits", () => {
    const rig = new Rig();
    const producer = rig.begin();
    rig.join(producer, 0);
    rig.end(producer, false, false);
    rig.confirm(producer);
    const next = rig.begin();
    rig.join(next, 0);
    rig.end(next, true, false);
    expect([outcome(rig, producer), outcome(rig, next)]).toEqual([UNKNOWN, ONGOING]);
  });

  test.each([
    [true, 0],
    [false, 0],
    [true, 32_766],
  ])("is not taken from an operator's abort of the producer's next transaction (committed: %s, epoch %i)", (committed, producerEpoch) => {
    const rig = new Rig();
    const producer = beginIn(rig, producerEpoch);
    for (const commit of [false, committed]) {
      rig.join(producer, 0);
      rig.end(producer, commit, false);
      rig.confirm(producer);
    }
    rig.join(producer, 0, 1);
    rig.ask("abortTransaction", { transactionalId: "tx" });
    storeConfirmation(rig, producer, 1);
    expect([0, 1, 2].map((lastEnded) => outcome(rig, producer, lastEnded))).toEqual([UNKNOWN, committed ? COMMITTED : ABORTED, ONGOING]);
  });

  test.each([
    { isNumbered: false, commit: false, expected: [LATEST_ONGOING, UNKNOWN] },
    { isNumbered: false, commit: true, expected: [ONGOING, COMMITTED] },
    { isNumbered: true, commit: false, expected: [ONGOING, ABORTED] },
  ])(
    "is unproven only if the pending marker is an abort without a transaction number (numbered: $isNumbered, commit: $commit)",
    ({ isNumbered, commit, expected }) => {
      const rig = new Rig();
      const producer = rig.begin();
      rig.join(producer, 0, 1);
      rig.end(producer, commit, true);
      if (!isNumbered) dropFencedNumber(rig, producer);
      storeConfirmation(rig, producer, 1);
      expect([outcome(rig, producer, 0, 0), outcome(rig, producer, 0, 1)]).toEqual(expected);
    },
  );

  test("is the latest ongoing one despite a lower number in the log, if the latest transaction began before the upgrade to numbered markers", () => {
    const rig = new Rig();
    const producer = rig.begin();
    rig.join(producer, 1);
    rig.end(producer, true, false);
    rig.confirm(producer);
    rig.join(producer, 0);
    const { transactions } = rig.decisions.state;
    const before = { ...transactions.get("tx")!, formerState: pb.TransactionState.NO_TRANSACTION };
    rig.decisions.entry((entry) => entry.write({ case: "transaction", value: before }));
    expect([outcome(rig, producer), outcome(rig, producer, 1)]).toEqual([LATEST_ONGOING, ONGOING]);
  });

  test("is ABORTED if it was aborted, even after a later commit, and unknown if the producer is", () => {
    const rig = new Rig();
    const producer = rig.begin();
    for (const commit of [false, true]) {
      rig.join(producer, 0);
      rig.end(producer, commit, false);
      rig.confirm(producer);
      expect(outcome(rig, producer)).toBe(ABORTED);
    }
    expect(outcome(rig, producer, 1)).toBe(COMMITTED);
    expect(outcome(rig, { ...producer, producerId: 999 })).toBe(UNKNOWN);
  });
});

test("a commit that raised the epoch is still known when the next transaction has committed too", () => {
  const rig = new Rig();
  const producer = rig.begin();
  transact(rig, transact(rig, producer, true, true), true, true);
  expect([outcome(rig, producer), outcome(rig, producer, UNKNOWN_TRANSACTION_NUMBER)]).toEqual([COMMITTED, COMMITTED]);
});

test("a commit that used up the epochs of its producer id is still known while the next transaction is open", () => {
  const rig = new Rig();
  const producer = beginIn(rig, 32_766);
  const next = transact(rig, producer, true, true);
  expect(next.producerId).not.toBe(producer.producerId);
  expect(outcome(rig, producer)).toBe(COMMITTED);
  rig.join(next, 0);
  expect([outcome(rig, producer), outcome(rig, next), outcome(rig, { ...producer, producerEpoch: 0 })]).toEqual([
    COMMITTED,
    ONGOING,
    UNKNOWN,
  ]);
});

test.each([
  { commits: [true], opensIn: null, expected: COMMITTED },
  { commits: [true, true], opensIn: null, expected: COMMITTED },
  { commits: [true], opensIn: 1, expected: COMMITTED },
  { commits: [true], opensIn: 0, expected: LATEST_ONGOING },
  { commits: [], opensIn: 1, expected: UNKNOWN },
  { commits: [true, false], opensIn: null, expected: UNKNOWN },
  { commits: [false, true], opensIn: null, expected: UNKNOWN },
  { commits: [false, true, true], opensIn: null, expected: UNKNOWN },
])(
  "a transaction whose number is unknown counts as committed only if every transaction that it could be was committed ($commits, next in $opensIn)",
  ({ commits, opensIn, expected }) => {
    const rig = new Rig();
    const producer = rig.begin();
    for (const commit of commits) transact(rig, producer, commit, false);
    if (opensIn !== null) rig.join(producer, opensIn);
    expect(outcome(rig, producer, UNKNOWN_TRANSACTION_NUMBER)).toBe(expected);
  },
);

test("the transactional id is found through the pending marker, even if another id has claimed the same previous producer id", () => {
  const rig = new Rig();
  const producer = beginIn(rig, 32_766);
  transact(rig, producer, true, false);
  rig.join(producer, 0);
  rig.ask("abortTransaction", { transactionalId: "tx" });
  rig.begin("other", producer);
  expect(outcome(rig, producer)).toBe(COMMITTED);
});

test.each([true, false])(
  "a commit under a previous producer id stays known if another transactional id claims that id (claimed first: %s)",
  (isNamedFirst) => {
    const rig = new Rig();
    const producer = beginIn(rig, 32_766);
    const early = isNamedFirst ? rig.begin("other", producer) : undefined;
    transact(rig, producer, true, true);
    const other = early ?? rig.begin("other", producer);
    expect(outcome(rig, producer)).toBe(COMMITTED);
    rig.join(other, 0);
    expect(outcome(rig, producer)).toBe(COMMITTED);
    rig.end(other, false);
    expect(outcome(rig, producer)).toBe(COMMITTED);
  },
);

test.each([true, false])("the outcome of a transaction is unknown once two more have begun (committed: %s)", (committed) => {
  for (const raiseEpoch of [true, false]) {
    const rig = new Rig();
    const producer = rig.begin();
    const next = transact(rig, transact(rig, producer, committed, raiseEpoch), true, raiseEpoch);
    expect(outcome(rig, producer, 0)).toBe(committed ? COMMITTED : ABORTED);
    rig.join(next, 1);
    expect([outcome(rig, producer, 0), outcome(rig, { ...producer, producerId: 999 }, 0)]).toEqual([UNKNOWN, UNKNOWN]);
  }
});

test("whatever a producer does, a transaction is never reported with the opposite outcome", { tags: "slow" }, async () => {
  const step = fc.constantFrom("commit", "commit", "abort", "fence", "abort nothing", "restart with v1", "restart with v2");
  const history = fc.array(step, { maxLength: 10, size: "max" });
  const property = fc.property(fc.constantFrom(0, 32_764), fc.boolean(), fc.boolean(), history, (epoch, isOld, isV2, steps) => {
    const rig = new Rig();
    let [producer, raiseEpoch] = [beginIn(rig, epoch), isV2];
    let begun: { producer: pb.TransactionalProducer; number: number; opposite: pb.FoundOutcome }[] = [];
    const check = (): void => {
      for (const each of begun)
        for (const lastEnded of [each.number - 1, UNKNOWN_TRANSACTION_NUMBER])
          expect(outcome(rig, each.producer, lastEnded)).not.toBe(each.opposite);
    };
    for (const each of steps) {
      let next: pb.TransactionalProducer | string;
      if (each === "restart with v1" || each === "restart with v2") {
        raiseEpoch = each === "restart with v2";
        next = rig.begin("tx", producer);
      } else if (each === "abort nothing") next = raiseEpoch ? rig.end(producer, false) : producer;
      else {
        const number = Number(rig.join(producer, 0, 1));
        begun.push({ producer, number, opposite: each === "commit" ? ABORTED : COMMITTED });
        check();
        next = rig.end(producer, each === "commit", raiseEpoch || each === "fence");
        if (isOld) dropFencedNumber(rig, producer);
        storeConfirmation(rig, producer, 0);
        check();
        rig.confirm(producer);
        // An abort that raises the epoch is forgotten with its marker.
        const expected = each === "commit" ? COMMITTED : raiseEpoch || each === "fence" ? UNKNOWN : ABORTED;
        expect(outcome(rig, producer, number - 1)).toBe(expected);
        // No real client with transactions v1 continues in the raised epoch. If a client did, its commits might be reported as aborts, but
        // its aborts never as commits.
        if (each === "fence" && !raiseEpoch) begun = begun.filter(({ opposite }) => opposite === COMMITTED);
      }
      if (typeof next === "string") throw new Error(next);
      producer = next;
      check();
    }
  });
  await fc.assert(property, { numRuns: 200 });
});

test.each([
  { begun: 1, expected: ONGOING },
  { begun: 2, expected: LATEST_ONGOING },
])("if the log lacks the number, ONGOING is proven only for an epoch's first transaction (begun: $begun)", ({ begun, expected }) => {
  const rig = new Rig();
  const producer = rig.begin();
  if (begun > 1) transact(rig, producer, true, false);
  rig.join(producer, 0);
  expect(outcome(rig, producer, UNKNOWN_TRANSACTION_NUMBER)).toBe(expected);
});

test("controllers that have lost log entries report an unknown outcome for a transaction that is newer than any they know", () => {
  const rig = new Rig();
  const producer = transact(rig, rig.begin(), true, false);
  rig.join(producer, 0);
  expect([1, 3].map((lastEnded) => outcome(rig, producer, lastEnded))).toEqual([ONGOING, UNKNOWN]);
});

// A leader takes a transaction without a number for the producer's latest only if `completeSinceEpoch` shows no unclean election since.
describe.each([true, false])("a partition from below metadata.version 16 whose events have overflowed (unclean: %s)", (isUnclean) => {
  test("tells its next leader whether it may have lost a marker", () => {
    const { decisions } = new Rig();
    const partition = () => decisions.partitions("t")[0]!;
    const write = (kind: "unclean" | "isr", count: number) =>
      decisions.entry((entry) => {
        for (let each = 0; each < count; each++) writeEvent(entry, kind, { partition: partition() }, "it happened");
      });
    const reminders = () => [...decisions.state.events.after(0)].filter(({ kind }) => kind !== "isr").length;
    const value = { ...partition(), leaderEpoch: 1, completeSinceEpoch: undefined };
    decisions.entry((entry) => entry.write({ case: "partition", value }));
    if (isUnclean) write("unclean", 1_001);
    write("isr", 2_500);
    expect(reminders()).toBe(isUnclean ? 1 : 0);
    decisions.entry((entry) => void changePartition(entry, decisions.environment, partition(), { addingRate: 1 }));
    expect(partition()).toMatchObject({ leaderEpoch: 1, completeSinceEpoch: isUnclean ? 1 : 0 });
    write("isr", 1_000);
    expect(reminders()).toBe(0);
  });
});
