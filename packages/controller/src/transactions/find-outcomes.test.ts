import { UNKNOWN_TRANSACTION_NUMBER } from "@ottla/metadata";
import { pb } from "@ottla/protocol";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { writeEvent } from "../cluster/events.ts";
import { changePartition } from "../partitions/partition-change.ts";
import { Rig } from "./transactions.test.kit.ts";

const { ONGOING, COMMITTED, ABORTED } = pb.TransactionState;

function outcome(rig: Rig, { producerId, producerEpoch }: pb.TransactionalProducer, lastEnded = 0, partition = 0): unknown {
  const transactions = [{ producerId, producerEpoch, lastEnded }];
  const reply = rig.ask("findOutcomes", { topicId: rig.decisions.topicId("t"), partition, transactions });
  return typeof reply === "string" ? reply : reply.outcomes[0];
}

/** Like `outcome`, but returns "unknown" if the reply marks the outcome as unproven. */
function provenOutcome(rig: Rig, { producerId, producerEpoch }: pb.TransactionalProducer, lastEnded: number): unknown {
  const transactions = [{ producerId, producerEpoch, lastEnded }];
  const reply = rig.ask("findOutcomes", { topicId: rig.decisions.topicId("t"), partition: 0, transactions });
  if (typeof reply === "string") throw new Error(reply);
  return reply.unknownIndexes.includes(0) ? "unknown" : reply.outcomes[0];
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
    rig.confirm(producer, 0);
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
    expect(outcome(rig, producer)).toBe(ABORTED);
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
    expect([outcome(rig, producer), outcome(rig, next)]).toEqual([ABORTED, ONGOING]);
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
    rig.confirm(producer, 1);
    expect([0, 1, 2].map((lastEnded) => outcome(rig, producer, lastEnded))).toEqual([ABORTED, committed ? COMMITTED : ABORTED, ONGOING]);
  });

  test.each([
    { level: 14, commit: false, isUnproven: true },
    { level: 14, commit: true, isUnproven: false },
    { level: 15, commit: false, isUnproven: false },
  ])(
    "is unproven only if the pending marker is an abort without a transaction number (level $level, commit: $commit)",
    ({ level, commit, isUnproven }) => {
      const rig = new Rig({}, level);
      const producer = rig.begin();
      const { producerId, producerEpoch } = producer;
      rig.join(producer, 0, 1);
      rig.end(producer, commit, true);
      rig.confirm(producer, 1);
      const ask = (partition: number): unknown =>
        rig.ask("findOutcomes", {
          topicId: rig.decisions.topicId("t"),
          partition,
          transactions: [{ producerId, producerEpoch, lastEnded: 0 }],
        });
      expect(ask(0)).toEqual({ outcomes: [ONGOING], doubtfulProducerIds: isUnproven ? [producerId] : [], unknownIndexes: [] });
      expect(ask(1)).toEqual({ outcomes: [commit ? COMMITTED : ABORTED], doubtfulProducerIds: [], unknownIndexes: isUnproven ? [0] : [] });
    },
  );

  test("is ONGOING despite a lower number in the log, if the latest transaction began before the upgrade to numbered markers", () => {
    const rig = new Rig();
    const producer = rig.begin();
    rig.join(producer, 1);
    rig.end(producer, true, false);
    rig.confirm(producer);
    rig.join(producer, 0);
    const { transactions } = rig.decisions.state;
    const before = { ...transactions.get("tx")!, formerState: pb.TransactionState.NO_TRANSACTION };
    rig.decisions.entry((entry) => entry.write({ case: "transaction", value: before }));
    expect(outcome(rig, producer)).toBe(ONGOING);
  });

  test("is ABORTED if it was aborted, even after a later commit, and if the producer is unknown", () => {
    const rig = new Rig();
    const producer = rig.begin();
    for (const commit of [false, true]) {
      rig.join(producer, 0);
      rig.end(producer, commit, false);
      rig.confirm(producer);
      expect(outcome(rig, producer)).toBe(ABORTED);
    }
    expect(outcome(rig, producer, 1)).toBe(COMMITTED);
    expect(outcome(rig, { ...producer, producerId: 999 })).toBe(ABORTED);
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
    ABORTED,
  ]);
});

test.each([
  { commits: [true], opensIn: null, expected: COMMITTED },
  { commits: [true, true], opensIn: null, expected: COMMITTED },
  { commits: [true], opensIn: 1, expected: COMMITTED },
  { commits: [true], opensIn: 0, expected: ONGOING },
  { commits: [], opensIn: 1, expected: ABORTED },
  { commits: [true, false], opensIn: null, expected: ABORTED },
  { commits: [false, true], opensIn: null, expected: ABORTED },
  { commits: [false, true, true], opensIn: null, expected: ABORTED },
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

test("below metadata.version 5, ONGOING is unproven if the log's open transaction may be an earlier one", () => {
  const rig = new Rig({}, 4);
  const producer = transact(rig, rig.begin(), false, false);
  rig.join(producer, 0);
  const ask = (lastEnded: number): unknown =>
    rig.ask("findOutcomes", { topicId: rig.decisions.topicId("t"), partition: 0, transactions: [{ ...producer, lastEnded }] });
  expect(ask(0)).toEqual({ outcomes: [ONGOING], doubtfulProducerIds: [producer.producerId], unknownIndexes: [] });
  expect(ask(1)).toEqual({ outcomes: [ONGOING], doubtfulProducerIds: [], unknownIndexes: [] });
});

test.each([true, false])("the outcome of a transaction is unknown once two more have begun (committed: %s)", (committed) => {
  for (const raiseEpoch of [true, false]) {
    const rig = new Rig();
    const producer = rig.begin();
    const next = transact(rig, transact(rig, producer, committed, raiseEpoch), true, raiseEpoch);
    expect(provenOutcome(rig, producer, 0)).toBe(committed ? COMMITTED : ABORTED);
    rig.join(next, 1);
    expect([provenOutcome(rig, producer, 0), provenOutcome(rig, { ...producer, producerId: 999 }, 0)]).toEqual(["unknown", "unknown"]);
  }
});

test("whatever a producer does, a transaction is never reported with the opposite outcome", { tags: "slow" }, async () => {
  const step = fc.constantFrom("commit", "commit", "abort", "fence", "abort nothing", "restart with v1", "restart with v2");
  const history = fc.array(step, { maxLength: 10, size: "max" });
  const property = fc.property(fc.constantFrom(0, 32_764), fc.constantFrom(14, 15), fc.boolean(), history, (epoch, level, isV2, steps) => {
    const rig = new Rig({}, level);
    let [producer, raiseEpoch] = [beginIn(rig, epoch), isV2];
    let begun: { producer: pb.TransactionalProducer; number: number; opposite: pb.TransactionState }[] = [];
    const check = (): void => {
      for (const each of begun)
        for (const lastEnded of [each.number - 1, UNKNOWN_TRANSACTION_NUMBER])
          expect(provenOutcome(rig, each.producer, lastEnded)).not.toBe(each.opposite);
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
        rig.confirm(producer, 0);
        check();
        rig.confirm(producer);
        expect(outcome(rig, producer, number - 1)).toBe(each === "commit" ? COMMITTED : ABORTED);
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
  { level: 16, begun: 2, reply: { doubtfulProducerIds: [], unknownIndexes: [0] } },
  { level: 16, begun: 1, reply: { doubtfulProducerIds: [], unknownIndexes: [] } },
])(
  "if the log lacks the number, ONGOING is proven only for an epoch's first transaction (level $level, begun: $begun)",
  ({ level, begun, reply }) => {
    const rig = new Rig({}, level);
    const producer = rig.begin();
    const { decisions } = rig;
    const [partition] = decisions.partitions("t");
    decisions.entry((entry) => void changePartition(entry, decisions.environment, partition!, { addingRate: 1 }));
    if (begun > 1) transact(rig, producer, true, false);
    rig.join(producer, 0);
    const transactions = [{ ...producer, lastEnded: UNKNOWN_TRANSACTION_NUMBER }];
    expect(rig.ask("findOutcomes", { topicId: rig.decisions.topicId("t"), partition: 0, transactions })).toEqual({
      outcomes: [ONGOING],
      ...reply,
    });
  },
);

test("controllers that have lost log entries report an unknown outcome for a transaction that is newer than any they know", () => {
  const rig = new Rig();
  const producer = transact(rig, rig.begin(), true, false);
  rig.join(producer, 0);
  expect([1, 3].map((lastEnded) => provenOutcome(rig, producer, lastEnded))).toEqual([ONGOING, "unknown"]);
});

describe("below metadata.version 16, when the event history has overflowed", () => {
  function secondTransaction({ isUnclean }: { isUnclean: boolean }) {
    const rig = new Rig({}, 15);
    const { decisions } = rig;
    const producer = transact(rig, rig.begin(), true, false);
    rig.join(producer, 0);
    const partition = () => decisions.partitions("t")[0]!;
    const write = (kind: "unclean" | "isr", count: number) =>
      decisions.entry((entry) => {
        for (let each = 0; each < count; each++) writeEvent(entry, kind, { partition: partition() }, "it happened");
      });
    if (isUnclean) {
      decisions.entry((entry) => entry.write({ case: "partition", value: { ...partition(), leaderEpoch: 1 } }));
      write("unclean", 1_001);
    }
    write("isr", 2_500);
    const transactions = [{ ...producer, lastEnded: UNKNOWN_TRANSACTION_NUMBER }];
    const ask = () => rig.ask("findOutcomes", { topicId: decisions.topicId("t"), partition: 0, transactions });
    const reminders = () => [...decisions.state.events.after(0)].filter(({ kind }) => kind !== "isr").length;
    return { decisions, partition, write, ask, reminders };
  }

  test.each([true, false])(
    "a transaction without a number is reported as unknown only after an unclean election (unclean: %s)",
    (isUnclean) => {
      const { ask, reminders } = secondTransaction({ isUnclean });
      expect(ask()).toMatchObject({ unknownIndexes: isUnclean ? [0] : [], doubtfulProducerIds: [expect.any(Number)] });
      expect(reminders()).toBe(isUnclean ? 1 : 0);
    },
  );

  test("the events keep a reminder of an unclean election after the upgrade, until the partition's record has completeSinceEpoch", () => {
    const { decisions, partition, write, reminders } = secondTransaction({ isUnclean: true });
    decisions.entry((entry) => entry.write({ case: "feature", value: { name: "metadata.version", level: 16 } }));
    write("isr", 1_000);
    decisions.entry((entry) => void changePartition(entry, decisions.environment, partition(), { addingRate: 1 }));
    expect(partition()).toMatchObject({ leaderEpoch: 1, completeSinceEpoch: 1 });
    write("isr", 1_000);
    expect(reminders()).toBe(0);
  });
});

test("once an unclean election has left the event history, the reply for an unknown outcome also lists its producer", () => {
  const rig = new Rig({}, 15);
  const producer = transact(rig, transact(rig, transact(rig, rig.begin(), true, false), true, false), true, false);
  const transactions = [{ ...producer, lastEnded: UNKNOWN_TRANSACTION_NUMBER }];
  const ask = () => rig.ask("findOutcomes", { topicId: rig.decisions.topicId("t"), partition: 0, transactions });
  expect(ask()).toMatchObject({ unknownIndexes: [0], doubtfulProducerIds: [] });
  rig.decisions.entry((entry) => writeEvent(entry, "forgotten", {}, "it has left"));
  expect(ask()).toMatchObject({ unknownIndexes: [0], doubtfulProducerIds: [producer.producerId] });
});
