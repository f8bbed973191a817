import { pb } from "@ottla/protocol";
import { expect, test } from "vitest";
import { transactionTimeLimits } from "./time-limits.ts";
import { Rig } from "./transactions.test.kit.ts";

const { ONGOING, COMMITTING, ABORTING, COMMITTED, ABORTED } = pb.TransactionState;

test("a transaction completes once all its partitions have confirmed the marker, and the next one has a new epoch", () => {
  const rig = new Rig();
  const producer = rig.begin();
  expect([rig.join(producer, 0), rig.join(producer, 2)]).toEqual([1, 1]);
  const next = rig.end(producer, true);
  expect(next).toEqual({ ...producer, producerEpoch: producer.producerEpoch + 1 });
  expect(rig.owed(producer)).toMatchObject({ committed: true, producerEpoch: 1, number: 0, partitions: [{ partitions: [0, 2] }] });
  if (typeof next === "string") throw new Error(next);
  expect(rig.join(next, 0)).toBe("CONCURRENT_TRANSACTIONS");
  rig.confirm(producer, 2);
  expect(rig.stateOf("tx")).toBe(COMMITTING);
  rig.confirm(producer, 0);
  expect([rig.stateOf("tx"), rig.owed(producer)]).toEqual([COMMITTED, undefined]);
  expect(rig.join(next, 0)).toBe(1);
});

test("the controllers store nothing until every partition has confirmed its transaction marker, and then notify the waiting broker", () => {
  const rig = new Rig();
  const { decisions } = rig;
  const producer = rig.begin();
  rig.join(producer, 0, 1);
  const next = rig.end(producer, true) as pb.TransactionalProducer;
  rig.confirm(producer, 0);
  expect([decisions.entries.at(-1)?.records, decisions.endedProducers]).toEqual([[], []]);
  rig.confirm(producer, 1);
  expect([rig.stateOf("tx"), rig.owed(producer), decisions.endedProducers]).toEqual([COMMITTED, undefined, [[1, producer.producerId]]]);
  // A new active controller does not know which partitions have confirmed to the previous one.
  rig.join(next, 0, 1);
  rig.end(next, true);
  rig.confirm(next, 0);
  decisions.ending.clear();
  rig.confirm(next, 1);
  expect(rig.stateOf("tx")).toBe(COMMITTING);
  rig.confirm(next, 0);
  expect(rig.stateOf("tx")).toBe(COMMITTED);
});

test("with transactions v1, the epoch stays the same and each transaction gets the next number", () => {
  const rig = new Rig();
  const producer = rig.begin();
  for (const number of [1, 2]) {
    expect(rig.join(producer, 0)).toBe(number);
    expect(rig.end(producer, true, false)).toEqual(producer);
    expect(rig.owed(producer)).toMatchObject({ producerEpoch: 0, number });
    rig.confirm(producer);
  }
  expect([rig.end(producer, true, false), rig.end(producer, false, false)]).toEqual([producer, "INVALID_TXN_STATE"]);
});

test("a new producer with the same transactional id fences the previous producer, and aborts its open transaction", () => {
  const rig = new Rig();
  const former = rig.begin();
  rig.join(former, 1);
  expect(rig.ask("initProducer", { transactionalId: "tx", timeoutMs: 1000, former: undefined })).toMatchObject({ ending: true });
  expect(rig.owed(former)).toMatchObject({ committed: false, producerEpoch: 1, number: 0 });
  expect(rig.ask("initProducer", { transactionalId: "tx", timeoutMs: 1000, former: undefined })).toBe("CONCURRENT_TRANSACTIONS");
  rig.confirm(former);
  const successor = rig.begin();
  expect(successor).toEqual({ ...former, producerEpoch: 2 });
  expect([rig.join(former, 0), rig.end(former, true), rig.commitOffset(1, former)]).toEqual(Array(3).fill("PRODUCER_FENCED"));
  expect(rig.join(successor, 0)).toBe(1);
});

test("a producer that calls InitProducerId again gets the next epoch, unless another producer has taken over its transactional id", () => {
  const rig = new Rig();
  const first = rig.begin();
  const second = rig.begin("tx", first);
  expect(second.producerEpoch).toBe(1);
  // The response was lost, so the producer repeats the request.
  expect(rig.begin("tx", first)).toEqual(second);
  const other = rig.begin();
  expect(() => rig.begin("tx", second)).toThrow("PRODUCER_FENCED");
  expect(rig.join(other, 0)).toBe(1);
});

test("a producer may repeat EndTxn after a lost response, although the first request has raised its epoch", () => {
  const rig = new Rig();
  const producer = rig.begin();
  rig.join(producer, 0);
  const next = rig.end(producer, true);
  expect(rig.end(producer, true)).toEqual(next);
  rig.confirm(producer);
  expect([rig.end(producer, true), rig.end(producer, false)]).toEqual([next, "PRODUCER_FENCED"]);
});

test("a commit in an epoch without a transaction is rejected, although the previous transaction was committed", () => {
  const rig = new Rig();
  const producer = rig.begin();
  rig.join(producer, 0);
  const next = rig.end(producer, true) as pb.TransactionalProducer;
  expect([rig.stateOf("tx"), rig.end(next, true)]).toEqual([COMMITTING, "INVALID_TXN_STATE"]);
  rig.confirm(producer);
  expect([rig.stateOf("tx"), rig.end(next, true)]).toEqual([COMMITTED, "INVALID_TXN_STATE"]);
});

test("after an operator's abort, a producer's own abort is fenced with transactions v1, and gets the next epoch with v2", () => {
  const rig = new Rig();
  const producer = rig.begin();
  rig.commitOffset(1, producer);
  rig.ask("abortTransaction", { transactionalId: "tx" });
  expect(rig.end(producer, false, false)).toBe("PRODUCER_FENCED");
  expect(rig.end(producer, false, true)).toEqual({ ...producer, producerEpoch: 1 });
});

test.each([
  ["v1", false],
  ["v2", true],
])("with transactions %s, an operator's abort of one transaction does not end the next, begun in the same millisecond", (_, raiseEpoch) => {
  const rig = new Rig();
  const describe = (): pb.TransactionDescription | undefined => {
    const answer = rig.ask("describeTransactions", { transactionalIds: ["tx"], onlyUnfinished: false });
    return typeof answer === "string" ? undefined : answer.transactions[0];
  };
  const abort = (only: pb.TransactionDescription | undefined): unknown => rig.ask("abortTransaction", { transactionalId: "tx", only });
  const producer = rig.begin();
  rig.commitOffset(1, producer);
  const first = describe();
  const next = rig.end(producer, true, raiseEpoch) as pb.TransactionalProducer;
  expect(abort(first)).toBe("INVALID_TXN_STATE");
  rig.commitOffset(2, next);
  expect(describe()?.startedMs).toBe(first?.startedMs);
  expect([abort(first), rig.stateOf("tx")]).toEqual(["INVALID_TXN_STATE", ONGOING]);
  expect([abort(describe()), rig.stateOf("tx")]).toEqual([{}, ABORTED]);
});

test("a late request to end a transaction does not end the next one", () => {
  const rig = new Rig();
  const producer = rig.begin();
  rig.commitOffset(1, producer);
  const next = rig.end(producer, true) as pb.TransactionalProducer;
  rig.commitOffset(2, next);
  expect([rig.end(producer, true), rig.stateOf("tx")]).toEqual(["PRODUCER_FENCED", ONGOING]);
});

test("an abort before any batch has arrived still raises the epoch, so that a late batch cannot join the next transaction", () => {
  const rig = new Rig();
  let producer = rig.begin();
  for (const commit of [null, true, false]) {
    if (commit !== null) {
      rig.commitOffset(1, producer);
      producer = rig.end(producer, commit) as pb.TransactionalProducer;
    }
    const next = { ...producer, producerEpoch: producer.producerEpoch + 1 };
    expect([rig.end(producer, false), rig.end(producer, false)]).toEqual([next, next]);
    producer = next;
  }
});

test("offsets in a transaction take effect when it commits, and are dropped when it aborts", () => {
  const rig = new Rig();
  let producer = rig.begin();
  rig.commitOffset(1);
  expect(rig.commitOffset(5, producer)).toBe("NONE");
  expect(rig.committedOffset).toEqual([1, true]);
  producer = rig.end(producer, false) as pb.TransactionalProducer;
  expect([rig.stateOf("tx"), rig.committedOffset]).toEqual([ABORTED, [1, false]]);
  rig.commitOffset(6, producer);
  rig.end(producer, true);
  expect([rig.stateOf("tx"), rig.committedOffset]).toEqual([COMMITTED, [6, false]]);
});

test("an older offset does not replace a newer one when its transaction is committed late", () => {
  const rig = new Rig();
  const [slow, quick] = [rig.begin("slow"), rig.begin("quick")];
  rig.commitOffset(5, slow);
  rig.commitOffset(9, quick);
  rig.end(quick, true);
  expect(rig.committedOffset).toEqual([9, false]);
  rig.end(slow, true);
  expect(rig.committedOffset).toEqual([9, false]);
  const again = rig.begin("slow");
  rig.commitOffset(10, again);
  rig.commitOffset(12);
  rig.end(again, true);
  expect(rig.committedOffset).toEqual([12, false]);
});

test("an offset that is deleted does not come back with a transaction that is committed late", () => {
  const rig = new Rig();
  const producer = rig.begin();
  rig.commitOffset(1);
  rig.commitOffset(5, producer);
  rig.ask("deleteOffsets", { group: "g", partitions: [{ topicId: rig.decisions.topicId("t"), partition: 0 }] });
  rig.end(producer, true);
  expect(rig.committedOffset).toEqual([-1, false]);
});

test("a group whose only offsets are in an open transaction can be deleted, and the commit does not bring them back", () => {
  const rig = new Rig();
  let producer = rig.begin();
  const offsets = { group: "g", partitions: [{ topicId: rig.decisions.topicId("t"), partition: 0 }] };
  for (const remove of [() => rig.ask("deleteGroups", { groups: ["g"] }), () => rig.ask("deleteOffsets", offsets)]) {
    rig.commitOffset(5, producer);
    remove();
    producer = rig.end(producer, true) as pb.TransactionalProducer;
    expect(rig.committedOffset).toEqual([-1, false]);
  }
});

test("a transaction does not wait for the partitions of a deleted topic", () => {
  const rig = new Rig();
  const producer = rig.begin();
  rig.join(producer, 0, 1);
  rig.commitOffset(3, producer);
  rig.end(producer, true);
  rig.decisions.command(1, { case: "deleteTopics", value: { names: ["t"], topicIds: [] } });
  expect([rig.stateOf("tx"), rig.owed(producer)]).toEqual([COMMITTED, undefined]);
  expect([...rig.decisions.state.pendingOffsets.all()]).toEqual([]);
});

test("a transaction that times out is aborted and its producer fenced, and an unused transactional id expires", () => {
  const rig = new Rig();
  const producer = rig.begin();
  rig.join(producer, 0);
  const endAll = (): void => {
    for (const limit of transactionTimeLimits(rig.decisions.state, rig.decisions.config))
      rig.decisions.entry((entry) => void limit.decide(entry));
  };
  expect([...transactionTimeLimits(rig.decisions.state, rig.decisions.config)].map(({ ms }) => ms)).toContain(1000);
  endAll();
  expect([rig.stateOf("tx"), rig.join(producer, 0)]).toEqual([ABORTING, "PRODUCER_FENCED"]);
  rig.confirm(producer);
  rig.decisions.nowMs += rig.decisions.config.transactionalIdExpirationMs + 1;
  endAll();
  expect([rig.stateOf("tx"), rig.join(producer, 0)]).toEqual([undefined, "INVALID_PRODUCER_ID_MAPPING"]);
});

test("at the limit of transactional ids, the longest idle id is evicted, but never an id with an open transaction", () => {
  const rig = new Rig({ transactionalIdMaxCount: 2 });
  const open = rig.begin("open");
  rig.join(open, 0);
  const ids = ["1", "2", "3"];
  for (const id of ids) {
    rig.decisions.nowMs += 1;
    rig.begin(id);
  }
  expect(["open", ...ids].filter((id) => rig.decisions.state.transactions.get(id))).toEqual(["open", "3"]);
  rig.join(rig.begin("3"), 0);
  expect(rig.ask("initProducer", { transactionalId: "4", timeoutMs: 1000, former: undefined })).toBe("POLICY_VIOLATION");
});

test("once its epochs are used up, a producer continues with a new producer id", () => {
  const rig = new Rig();
  let producer = rig.begin();
  const known = rig.decisions.state.transactions.get("tx");
  if (!known) throw new Error("the producer is not known");
  rig.decisions.entry((entry) => entry.write({ case: "transaction", value: { ...known, producerEpoch: 32_766 } }));
  producer = { ...producer, producerEpoch: 32_766 };
  rig.join(producer, 0);
  const next = rig.end(producer, true);
  expect(next).toMatchObject({ producerEpoch: 0 });
  expect(next).not.toMatchObject({ producerId: producer.producerId });
  // The marker fences late batches with the previous id and its last epoch.
  expect(rig.owed(producer)).toMatchObject({ producerId: producer.producerId, producerEpoch: 32_767 });
  rig.confirm(producer);
  expect(rig.join(next as pb.TransactionalProducer, 0)).toBe(1);
});

test("invalid requests are rejected and change nothing", () => {
  const rig = new Rig();
  const init = (transactionalId: string, timeoutMs: number) => rig.ask("initProducer", { transactionalId, timeoutMs, former: undefined });
  expect([init("", 1000), init("x".repeat(1001), 1000)]).toEqual(["INVALID_REQUEST", "INVALID_REQUEST"]);
  expect([init("tx", 0), init("tx", 900_001), init("tx", 900_000)]).toMatchObject([
    "INVALID_TRANSACTION_TIMEOUT",
    "INVALID_TRANSACTION_TIMEOUT",
    { ending: false },
  ]);
  const producer = rig.begin();
  const unknown = { ...producer, transactionalId: "nobody" };
  expect([rig.join(unknown, 0), rig.end(producer, true), rig.join(producer, 3)]).toEqual([
    "INVALID_PRODUCER_ID_MAPPING",
    "INVALID_TXN_STATE",
    "UNKNOWN_TOPIC_OR_PARTITION",
  ]);
  const checked = (...partitions: number[]) =>
    rig.ask("joinTransaction", {
      producer,
      group: "",
      onlyCheck: true,
      expectedNumber: 0,
      partitions: [{ topicId: rig.decisions.topicId("t"), partitions }],
    });
  expect(checked(0)).toBe("INVALID_TXN_STATE");
  rig.join(producer, 0);
  expect([checked(0), checked(1)]).toEqual([{ number: 1, isStale: false }, "INVALID_TXN_STATE"]);
  expect(rig.stateOf("tx")).toBe(ONGOING);
  expect([rig.ask("abortTransaction", { transactionalId: "nobody" }), rig.ask("abortTransaction", { transactionalId: "tx" })]).toEqual([
    "TRANSACTIONAL_ID_NOT_FOUND",
    {},
  ]);
});

test("unfinished transactions can be listed without the others, because all transactional ids may not fit into one response", () => {
  const rig = new Rig();
  const [open, ending, over] = ["open", "ending", "over", "unused"].map((id) => rig.begin(id));
  if (!open || !ending || !over) throw new Error("four producers");
  for (const producer of [open, ending, over]) rig.join(producer, 0);
  for (const producer of [ending, over]) rig.end(producer, true);
  rig.confirm(over);
  const listed = (onlyUnfinished: boolean): string[] => {
    const reply = rig.ask("describeTransactions", { transactionalIds: [], onlyUnfinished });
    return typeof reply === "string" ? [reply] : reply.transactions.map(({ transactionalId }) => transactionalId);
  };
  expect(listed(false)).toEqual(["open", "ending", "over", "unused"]);
  expect(listed(true)).toEqual(["open", "ending"]);
});
