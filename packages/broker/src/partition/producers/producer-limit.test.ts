import { memoryHost } from "@ottla/host";
import { ProtocolError } from "@ottla/protocol";
import { describe, expect, test } from "vitest";
import { batchOf, type BatchOptions, beginTransaction, endTransaction, openRig, type Rig, transactional } from "../partition.test.kit.ts";
import { RETRY_WINDOW_MS } from "./dropped-producers.ts";
import { SHARE_MAX } from "./producers.ts";
import { RefusedBatches } from "./refused-batches.ts";

const REJECTED = "NOT_ENOUGH_REPLICAS";
const limitOf = (producerStateMaxCount: number) => ({ config: { producerStateMaxCount } });

/** Sends a batch and says how it ended: its offset, or the name of the error. */
function send(
  { host, partition: first }: Rig,
  options: BatchOptions,
  { partition = first, refused = new RefusedBatches(host.clock), transaction = null as number | null } = {},
) {
  const batch = batchOf(host, options);
  const refusedBefore = refused.lookupFor("orders", partition.index);
  try {
    return partition.produce(batch, { acks: -1, timeoutMs: 60_000, nowMs: host.clock.wallMs(), refusedBefore, transaction }).baseOffset;
  } catch (error) {
    if (!(error instanceof ProtocolError)) throw error;
    refused.add("orders", partition.index, batch);
    return error.error;
  }
}

/** Each of `count` producers, with ids from 100 on, sends one batch. */
function flood(rig: Rig, count: number, options: BatchOptions = {}): (number | string)[] {
  return Array.from({ length: count }, (_, at) => send(rig, { producerId: 100 + at, ...options }));
}

describe("a leader at the limit", () => {
  test("rejects a new producer and logs why, while known producers continue and their duplicates are recognized", async () => {
    const warnings: string[] = [];
    const { logger } = (await openRig()).environment;
    const rig = await openRig(memoryHost(), { ...limitOf(20), logger: { ...logger, warn: (_, text) => void warnings.push(text) } });
    expect(flood(rig, 22).slice(19)).toEqual([19, REJECTED, REJECTED]);
    expect(warnings).toEqual([expect.stringMatching(/producer 120 .* holds 20 producer states.* producer.state.max.count is 20/)]);
    expect([send(rig, { producerId: 100 }), send(rig, { producerId: 100, sequence: 1 }), send(rig, {})]).toEqual([0, 20, 21]);
  });

  test("drops the producers that have been idle longest once they no longer retry, except one with an open transaction", async () => {
    const rig = await openRig(memoryHost(), limitOf(20));
    await beginTransaction(rig, 1);
    flood(rig, 19);
    await rig.host.clock.advance(RETRY_WINDOW_MS - 1000);
    expect([send(rig, { producerId: 1 }), send(rig, { producerId: 100, sequence: 1 })]).toEqual([REJECTED, 20]);
    await rig.host.clock.advance(1000);
    expect(send(rig, { producerId: 1 })).toBe(21);
    const ids = [...rig.partition.producers.entries()].map(([id]) => id);
    expect(ids).toEqual([transactional.producerId, 111, 112, 113, 114, 115, 116, 117, 118, 100, 1]);
  });

  test("accepts a few producers in another partition", async () => {
    const rig = await openRig(memoryHost(), limitOf(20));
    flood(rig, 21);
    const partition = await rig.openPartition(1);
    expect([1, 2, 3].map((producerId) => send(rig, { producerId }, { partition }))).toEqual([0, 1, REJECTED]);
  });

  test("has room again when a partition is deleted", async () => {
    const rig = await openRig(memoryHost(), limitOf(20));
    const partition = await rig.openPartition(1);
    flood(rig, 20);
    rig.partition.close(new ProtocolError("UNKNOWN_TOPIC_ID", "deleted"));
    await rig.host.clock.advance(1000);
    expect(Array.from({ length: 21 }, (_, producerId) => send(rig, { producerId }, { partition })).slice(19)).toEqual([19, REJECTED]);
  });

  test.each([
    { first: 0, isRemembered: true },
    { first: 0, isRemembered: false },
    { first: 7, isRemembered: true },
    { first: 7, isRemembered: false },
  ])("lets no batch overtake a rejected one when room appears (%o)", async ({ first, isRemembered }) => {
    const rig = await openRig(memoryHost(), limitOf(20));
    const refused = new RefusedBatches(rig.host.clock);
    const attempt = (sequence: number) => send(rig, { producerId: 1, sequence }, { refused });
    flood(rig, 20);
    await rig.host.clock.advance(RETRY_WINDOW_MS - 1000);
    expect(attempt(first)).toBe(REJECTED);
    if (!isRemembered) refused.forgetTopic("orders");
    await rig.host.clock.advance(1000);
    expect(attempt(first + 1)).toBe(REJECTED);
    const retried = attempt(first);
    expect([retried === REJECTED ? attempt(first) : retried, attempt(first + 1)]).toEqual([20, 21]);
  });
});

test("a partition with very many producers recognizes duplicates of all, until they no longer retry", { tags: "slow" }, async () => {
  const rig = await openRig();
  flood(rig, SHARE_MAX + 1);
  await rig.host.clock.advance(1000);
  await rig.run(rig.partition.applyRetention(rig.host.clock.wallMs()));
  expect(send(rig, { producerId: 100 })).toBe(0);
  await rig.host.clock.advance(RETRY_WINDOW_MS);
  await rig.run(rig.partition.applyRetention(rig.host.clock.wallMs()));
  expect(rig.environment.producerLimit.states).toBe(SHARE_MAX);
});

describe.each(["a snapshot", "a replay"])("a log with more producers than the limit, read from %s,", (source) => {
  async function reopenedAfter(downMs: number): Promise<Rig> {
    const rig = await openRig();
    await beginTransaction(rig, 1);
    flood(rig, 200);
    await rig.host.clock.advance(downMs);
    if (source === "a snapshot") await rig.close();
    return await openRig(rig.host.restart(), limitOf(20));
  }

  test("keeps its open transaction and its newest producers, and has room for new ones", async () => {
    const rig = await reopenedAfter(RETRY_WINDOW_MS);
    expect(rig.environment.producerLimit.states).toBe(11);
    expect([send(rig, { producerId: 299 }), send(rig, { producerId: 1 })]).toEqual([200, 201]);
    expect(rig.partition.producers.get(transactional.producerId)?.batches).toMatchObject([{ baseOffset: 0 }]);
    await endTransaction(rig, 1, false);
    expect(rig.partition.producers.abortedWithin(0, 1)).toMatchObject([{ firstOffset: 0 }]);
  });

  test("does not append a duplicate of a recent producer that it had to drop", async () => {
    const rig = await reopenedAfter(1000);
    expect(rig.environment.producerLimit.states).toBeLessThanOrEqual(25);
    expect([send(rig, { producerId: 100 }), send(rig, { producerId: 299 })]).toEqual([REJECTED, 200]);
  });
});

test("a producer with old timestamps that seemed idle in a replay cannot store a batch twice, and other records are accepted", async () => {
  const before = await openRig();
  const old = { timestamp: before.host.clock.wallMs() - 2 * RETRY_WINDOW_MS };
  flood(before, 15, old);
  await before.host.clock.advance(1000);
  const rig = await openRig(before.host.restart(), limitOf(20));
  expect(send(rig, { producerId: 100, ...old })).toBe(REJECTED);
  const refused = new RefusedBatches(rig.host.clock);
  const attempt = () => send(rig, { producerId: 101, sequence: 1 }, { refused });
  expect([attempt(), attempt(), send(rig, { producerId: 200, ...old })]).toEqual([REJECTED, 15, 16]);
});

test("a broker that has dropped recent producers rejects their batches after a restart too, until they no longer retry", async () => {
  const large = await openRig();
  flood(large, 200);
  await large.host.clock.advance(1000);
  const small = await openRig(large.host.restart(), limitOf(20));
  await small.close();
  const rig = await openRig(small.host.restart());
  expect(rig.environment.producerLimit.states).toBeLessThanOrEqual(25);
  expect([send(rig, { producerId: 100 }), send(rig, { producerId: 300 })]).toEqual([REJECTED, 200]);
  await rig.host.clock.advance(RETRY_WINDOW_MS);
  expect(send(rig, { producerId: 100, sequence: 1 })).toBe(201);
});

test("a batch with a new timestamp does not overtake an earlier one that was rejected as a possible retry", async () => {
  const before = await openRig();
  const old = { timestamp: before.host.clock.wallMs() - 2 * RETRY_WINDOW_MS };
  flood(before, 15, old);
  await before.host.clock.advance(1000);
  const rig = await openRig(before.host.restart(), limitOf(20));
  const refused = new RefusedBatches(rig.host.clock);
  expect(send(rig, { producerId: 100, ...old }, { refused })).toBe(REJECTED);
  expect(send(rig, { producerId: 100, sequence: 1 }, { refused })).toBe(REJECTED);
});

test.each([1, -1])("when the wall clock jumps by %i hour, the states of active producers stay for five minutes", async (hours) => {
  const rig = await openRig(memoryHost(), limitOf(20));
  flood(rig, 15);
  rig.host.clock.shiftWall(hours * 3_600_000);
  expect([send(rig, { producerId: 1 }), send(rig, { producerId: 100 })]).toEqual([15, 0]);
  await rig.host.clock.advance(RETRY_WINDOW_MS);
  send(rig, { producerId: 2 });
  expect(rig.environment.producerLimit.states).toBeLessThanOrEqual(11);
});

describe("a transactional producer whose idle state was dropped continues its sequence", () => {
  async function afterFirstTransaction(): Promise<Rig> {
    const rig = await openRig(memoryHost(), limitOf(20));
    await beginTransaction(rig, 1);
    await endTransaction(rig, 1, true);
    flood(rig, 15);
    return rig;
  }

  async function dropIdleStates(rig: Rig): Promise<void> {
    await rig.host.clock.advance(RETRY_WINDOW_MS);
    rig.environment.producerLimit.trimIfDue();
    expect(rig.partition.producers.get(transactional.producerId)).toBeUndefined();
  }

  const second = { ...transactional, sequence: 1, isTransactional: true };

  test("after a transaction that had no records in this partition", async () => {
    const rig = await afterFirstTransaction();
    await dropIdleStates(rig);
    await endTransaction(rig, 2, false);
    expect(send(rig, second, { transaction: 3 })).toBe(19);
  });

  test("at a broker that rejected an earlier batch of it long ago, while another broker was the leader", async () => {
    const rig = await afterFirstTransaction();
    const refused = new RefusedBatches(rig.host.clock);
    refused.add("orders", 0, batchOf(rig.host, { ...second, sequence: 0 }));
    await dropIdleStates(rig);
    expect(send(rig, second, { refused, transaction: 2 })).toBe(18);
  });
});

test("at the limit of aborted transactions, their partition accepts no new transaction until they are deleted", async () => {
  const rig = await openRig(memoryHost());
  Object.assign(rig.environment.producerLimit, { maxAborted: 2 });
  for (const number of [1, 2]) {
    await beginTransaction(rig, number);
    await endTransaction(rig, number, false);
  }
  await expect(beginTransaction(rig, 3)).rejects.toThrow(/remembers 2 aborted transactions.*ottla topic trim/);
  expect(send(rig, { producerId: 1 })).toBe(4);
  await rig.run(rig.partition.deleteRecords(2, 10_000));
  await rig.partition.applyRetention(rig.host.clock.wallMs());
  await beginTransaction(rig, 3);
  expect(rig.partition.highWatermark).toBe(6);
});
