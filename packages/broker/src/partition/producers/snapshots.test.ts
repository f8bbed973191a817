import { DiskError, memoryHost } from "@ottla/host";
import { ProtocolError, readBatchHeader } from "@ottla/protocol";
import { describe, expect, test } from "vitest";
import { batchOf, openRig, type Rig } from "../partition.test.kit.ts";
import { decodeProducerSnapshot, encodeProducerSnapshot } from "./producer-snapshot.ts";
import { Producers } from "./producers.ts";

const DAY_MS = 86_400_000;

function send(rig: Rig, sequence: number): { baseOffset: number; acknowledged: Promise<ProtocolError | null> } {
  const { host, partition } = rig;
  return partition.produce(batchOf(host, { producerId: 1, sequence }), { acks: -1, timeoutMs: 1000, nowMs: host.clock.wallMs() });
}

async function acknowledge(rig: Rig, ...sequences: number[]): Promise<void> {
  for (const sequence of sequences) expect(await rig.run(send(rig, sequence).acknowledged)).toBeNull();
}

function refusal(run: () => unknown): string {
  try {
    run();
  } catch (error) {
    if (error instanceof ProtocolError) return error.error;
    throw error;
  }
  return "NONE";
}

describe("the state of producers survives the deletion of their batches", () => {
  test("when the power fails while retention deletes them", async () => {
    const rig = await openRig(memoryHost(), { overrides: { "retention.ms": "1000" } });
    await acknowledge(rig, 0, 1, 2);
    await rig.host.clock.advance(DAY_MS);
    rig.host.disk.fault = (_operation, path) => (path.includes(".snapshot") ? "crash" : undefined);
    await rig.run(rig.partition.applyRetention(rig.host.clock.wallMs())).catch(() => {});
    const again = await openRig(rig.host.restart());
    expect(refusal(() => send(again, 7))).toBe("OUT_OF_ORDER_SEQUENCE_NUMBER");
    expect(send(again, 2).baseOffset).toBe(2);
  });

  test("when retention deletes them all, and when it runs again", async () => {
    const rig = await openRig(memoryHost(), { overrides: { "retention.ms": "1000" } });
    await acknowledge(rig, 0, 1, 2);
    await rig.host.clock.advance(DAY_MS);
    expect(await rig.run(rig.partition.applyRetention(rig.host.clock.wallMs()))).toBe(1);
    expect(await rig.run(rig.partition.applyRetention(rig.host.clock.wallMs()))).toBe(0);
    rig.host.crash();
    const again = await openRig(rig.host.restart());
    expect(again.partition.log.startOffset).toBe(3);
    expect(send(again, 2).baseOffset).toBe(2);
  });

  test("when their records are deleted while an older snapshot is still being written", async () => {
    const rig = await openRig(memoryHost(), { overrides: { "flush.policy": "os" } });
    await acknowledge(rig, 0, 1);
    const earlier = rig.partition.deleteRecords(1, 10_000);
    const { acknowledged } = send(rig, 2);
    expect(await rig.run(acknowledged)).toBeNull();
    expect(await rig.run(rig.partition.deleteRecords(-1, 10_000))).toBe(3);
    await rig.run(earlier);
    await rig.close();
    const again = await openRig(rig.host.restart());
    expect(send(again, 2).baseOffset).toBe(2);
    expect(send(again, 3).baseOffset).toBe(3);
  });
});

describe("a batch that was lost with a failed log is not a duplicate when it is sent again", () => {
  async function withLostBatch(): Promise<Rig> {
    const rig = await openRig();
    await acknowledge(rig, 0);
    rig.host.disk.fault = (operation, path) =>
      operation === "write" && path.endsWith(".log") ? new DiskError("write", path, "ENOSPC") : undefined;
    expect((await rig.run(send(rig, 1).acknowledged))?.error).toBe("KAFKA_STORAGE_ERROR");
    rig.host.disk.fault = null;
    return rig;
  }

  test("when the state of producers cannot be read again at the first try", async () => {
    const rig = await withLostBatch();
    rig.host.disk.fault = (operation, path) => (operation === "list" ? new DiskError("list", path, "EIO") : undefined);
    await expect(rig.run(rig.partition.reopen())).rejects.toThrow("EIO");
    rig.host.disk.fault = null;
    expect(rig.partition.failed).toBe(true);
    expect(refusal(() => send(rig, 1))).toBe("KAFKA_STORAGE_ERROR");
    await rig.run(rig.partition.reopen());
    await acknowledge(rig, 1);
    expect(rig.partition.log.endOffset).toBe(2);
  });

  test("when records are deleted in between", async () => {
    const rig = await withLostBatch();
    await rig.run(rig.partition.deleteRecords(-1, 10_000)).catch(() => {});
    await rig.run(rig.partition.reopen());
    await acknowledge(rig, 1);
    expect(rig.partition.log.endOffset).toBe(2);
  });
});

test("the incomplete file of a snapshot that a power failure interrupted is removed", async () => {
  const rig = await openRig();
  await acknowledge(rig, 0);
  rig.host.disk.fault = (operation, path) => (operation === "rename" && path.endsWith(".snapshot.tmp") ? "crash" : undefined);
  await rig.run(rig.partition.deleteRecords(-1, 10_000)).catch(() => {});
  const again = await openRig(rig.host.restart());
  expect((await again.run(again.host.disk.list(again.partition.log.directory))).filter((name) => name.endsWith(".tmp"))).toEqual([]);
});

test("saving a snapshot ends although a failure moves the log's end back meanwhile", async () => {
  const rig = await openRig();
  const { partition, host } = rig;
  const now = host.clock.wallMs();
  partition.produce(batchOf(host, { producerId: 1, sequence: 0, count: 3 }), { acks: -1, timeoutMs: 60_000, nowMs: now });
  await rig.run(partition.log.whenDurable(3));
  partition.produce(batchOf(host, { producerId: 1, sequence: 3, count: 3 }), { acks: -1, timeoutMs: 60_000, nowMs: now });
  const deleted = rig.run(partition.deleteRecords(2, 10_000));
  host.disk.failNext("write", "ENOSPC");
  await deleted.catch(() => {});
  await rig.run(partition.reopen());
  expect(await rig.run(partition.deleteRecords(3, 10_000))).toBe(3);
  await rig.close();
});

test("retention does not touch the disk while only a part of the oldest segment has expired", async () => {
  const rig = await openRig(memoryHost(), { overrides: { "retention.ms": "60000" } });
  await acknowledge(rig, 0);
  await rig.host.clock.advance(61_000);
  await acknowledge(rig, 1);
  await rig.host.clock.advance(1_000);
  const touched: string[] = [];
  rig.host.disk.fault = (operation, path) => void touched.push(`${operation} ${path}`);
  expect(await rig.run(rig.partition.applyRetention(rig.host.clock.wallMs()))).toBe(0);
  expect(touched).toEqual([]);
});

test(
  "a snapshot that is due waits while other partitions write theirs, and records are acknowledged meanwhile",
  { tags: "slow" },
  async () => {
    const rig = await openRig();
    let finishOther = (): void => {};
    void rig.snapshotSlots.run(() => new Promise<void>((resolve) => (finishOther = resolve)));
    const sent = Array.from({ length: 20_001 }, (_, sequence) => send(rig, sequence).acknowledged);
    expect(await rig.run(Promise.all(sent))).not.toContainEqual(expect.any(ProtocolError));
    const snapshots = async (): Promise<string[]> =>
      (await rig.run(rig.host.disk.list(rig.partition.log.directory))).filter((name) => name.endsWith(".snapshot"));
    await rig.host.clock.advance(1_000);
    expect(await snapshots()).toEqual([]);
    finishOther();
    await rig.host.clock.advance(1_000);
    expect(await snapshots()).toHaveLength(1);
  },
);

test("a stored snapshot of version 3 keeps its unseen gap", () => {
  const producers = new Producers();
  producers.record(readBatchHeader(batchOf(memoryHost(), { producerId: 5, isTransactional: true })), 1, 1_000, -1);
  producers.passGap({ from: 2, until: 4, accepted: false });
  const stored =
    "4f50525300030000000000000000000400000001000000000000000500000000000003e80000010000000000000000000000" +
    "000000000001ffffffffffffffffffffffffffffffffffffffff000000010000000000000000000000050000000000000001" +
    "ffffffffffffffff000000010000000000000002000000000000000400000000000000019d0ecf39";
  expect(Buffer.from(encodeProducerSnapshot(4, producers)).toString("hex")).toBe(stored);
  const read = decodeProducerSnapshot(Buffer.from(stored, "hex")).producers;
  expect([read.unseenGaps, read.transactions.openSince(5)]).toEqual([[{ from: 2, until: 4, openFrom: 1 }], 1]);
});

test("a stored snapshot keeps what it knows of dropped producers, after the bytes that earlier brokers read", () => {
  const producers = new Producers();
  for (const producerId of [5, 6]) producers.record(readBatchHeader(batchOf(memoryHost(), { producerId })), producerId, 1_000, -1);
  producers.dropOldest(1, 2_000);
  const stored =
    "4f50525300010000000000000000000700000001000000000000000600000000000003e80000010000000000000000000000" +
    "000000000006ffffffffffffffff000000000000000500000000000003e8001fffffffffffffcdbe9a1d";
  expect(Buffer.from(encodeProducerSnapshot(7, producers)).toString("hex")).toBe(stored);
  const { dropped } = decodeProducerSnapshot(Buffer.from(stored, "hex")).producers;
  expect(dropped).toEqual({ producerId: 5, lastActiveMs: 1_000, timestamp: Number.MAX_SAFE_INTEGER });
});
