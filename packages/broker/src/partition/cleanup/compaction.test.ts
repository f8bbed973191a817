import { Pace } from "@ottla/log";
import { batches, decodeBatchSync, encodeBatchSync, errors, kafka } from "@ottla/protocol";
import { expect, test } from "vitest";
import { kafkaRig, produceOf } from "../../clients/kafka/apis/kafka-client.test.kit.ts";
import { endTransaction, openRig, type Rig, transactional } from "../partition.test.kit.ts";

const compacted = { "cleanup.policy": "compact", "segment.bytes": "1024", "delete.retention.ms": "1000" };
const text = (value: string): Buffer => Buffer.from(value);

test("a topic with cleanup.policy=compact is compacted, and Kafka's clients get the remaining records, up to the end", async () => {
  const rig = await kafkaRig({ configs: compacted });
  const { fetch, produce } = kafka.apis;
  const send = async (key: string | null, value: string): Promise<number | undefined> => {
    const records = encodeBatchSync([{ key: key === null ? null : text(key), value: text(value), timestamp: rig.host.clock.wallMs() }]);
    const { responses } = await rig.kafkaClient.ask(produce, 9, produceOf([{ index: 0, records }]));
    return responses[0]?.partitionResponses[0]?.errorCode;
  };
  for (let n = 0; n < 60; n++) expect(await send(`k${n % 3}`, `${n}`.padEnd(30, "."))).toBe(0);
  expect(await send(null, "no key")).toBe(errors.INVALID_RECORD.code);
  await rig.host.clock.advance(16_000);
  const offsets: number[] = [];
  let requests = 0;
  for (let fetchOffset = 0; fetchOffset < 60; requests++) {
    const partitions = [{ partition: 0, fetchOffset, partitionMaxBytes: 300, currentLeaderEpoch: -1 }];
    const topics = [{ topic: "orders", partitions }];
    const { responses } = await rig.kafkaClient.ask(fetch, 11, {
      maxWaitMs: 100,
      minBytes: 1,
      maxBytes: 1000,
      topics,
      forgottenTopicsData: [],
    });
    const records = responses[0]?.partitions[0]?.records;
    for (const { header, bytes } of batches(records instanceof Uint8Array ? records : new Uint8Array(0))) {
      expect(header.recordCount).toBeGreaterThan(0);
      for (const { offset } of decodeBatchSync(bytes)) offsets.push(offset);
      fetchOffset = header.lastOffset + 1;
    }
  }
  const [first = 0] = offsets;
  expect(first).toBeGreaterThan(40);
  expect(offsets).toEqual(Array.from({ length: 60 - first }, (_, at) => first + at));
  expect(requests).toBeLessThan(20);
  expect(rig.broker.samples()).toContainEqual(
    expect.objectContaining({ name: "ottla_broker_compactions_total", values: [{ labels: {}, value: 1 }] }),
  );
});

/** Produces a transaction of one record, and ends it. */
async function transact(rig: Rig, number: number, key: string, committed: boolean, valueBytes = 60): Promise<void> {
  const { partition, host } = rig;
  const nowMs = host.clock.wallMs();
  const batch = encodeBatchSync([{ key: text(key), value: text(`${number}`.padEnd(valueBytes, ".")), timestamp: nowMs }], {
    ...transactional,
    baseSequence: number - 1,
    isTransactional: true,
  });
  partition.produce(batch, { acks: -1, timeoutMs: 1_000, nowMs, transaction: number });
  await endTransaction(rig, number, committed);
}

async function compact({ partition, host, run }: Rig): Promise<void> {
  const { clock, codecs } = host;
  await run(
    partition.compact(clock.wallMs(), { mapBytes: 1 << 20, secret: new Uint8Array(8), codecs, pace: new Pace(clock, () => Infinity) }),
  );
}

/** The keys of the records that are not marked as parts of a transaction. */
async function plainKeys({ partition, run }: Rig): Promise<string[]> {
  const { log } = partition;
  const keys: string[] = [];
  for (let from = 0; from < log.endOffset;) {
    const { parts, nextOffset } = await run(log.read({ from, until: log.endOffset, maxBytes: 1 << 20 }));
    for (const { header, bytes } of parts.flatMap((part) => [...batches(part)]))
      if (!header.isTransactional) keys.push(...decodeBatchSync(bytes).map(({ key }) => Buffer.from(key ?? []).toString()));
    from = nextOffset;
  }
  return keys;
}

test("compaction removes aborted records and keeps committed ones, and forgets the transactions with their end markers", async () => {
  let rig = await openRig(undefined, { overrides: compacted });
  for (let number = 1; number <= 20; number++) await transact(rig, number, `k${number % 4}`, number % 2 === 1);
  const { highWatermark } = rig.partition;
  expect(highWatermark).toBe(40);
  expect(rig.partition.producers.abortedWithin(0, highWatermark)).toHaveLength(10);
  await compact(rig);
  expect((await plainKeys(rig)).sort()).toEqual(["k1", "k3"]);
  expect(rig.partition.producers.abortedWithin(0, highWatermark)).toHaveLength(10);
  await rig.host.clock.advance(2_000);
  for (let number = 21; number <= 40; number++) await transact(rig, number, `k${number % 4}`, number % 2 === 1);
  await compact(rig);
  const { tombstonesRemovedTo } = rig.partition.log;
  expect(tombstonesRemovedTo).toBeGreaterThan(20);
  expect(rig.partition.producers.abortedWithin(0, 80)).toEqual(rig.partition.producers.abortedWithin(tombstonesRemovedTo, 80));
  await rig.close();
  rig.host.crash({ keep: "all" });
  rig = await openRig(rig.host.restart(), { overrides: compacted });
  await rig.run(rig.partition.log.flush());
  await rig.host.clock.advance(10);
  expect(rig.partition.requireReadable(-1).lastStableOffset).toBe(80);
  // The sequence of the producer goes on.
  await transact(rig, 41, "k1", true);
  expect(rig.partition.requireReadable(-1).lastStableOffset).toBe(82);
});

test("compaction keeps the records of a transaction whose marker is damaged in a later segment", async () => {
  const intact = await openRig(undefined, { overrides: compacted });
  await transact(intact, 1, "first", true, 940);
  for (let number = 2; number <= 20; number++) await transact(intact, number, "filler", false);
  await intact.run(intact.directory.close());
  const host = intact.host.restart();
  const flip = ({ disk } = host) => disk.flipBit(`${intact.partition.log.directory}/00000000000000000001.log`, 70);
  flip();
  const damaged = await openRig(host, { overrides: compacted });
  await host.clock.advance(10);
  await compact(damaged);
  await damaged.close();
  const again = host.restart();
  flip(again);
  const restored = await openRig(again, { overrides: compacted });
  await again.clock.advance(10);
  await compact(restored);
  expect(await plainKeys(restored)).toEqual(["first"]);
});

test.each([true, false])(
  "a replica that is added after compaction needs no marker that was given up (committed: %s)",
  async (committed) => {
    const damaged = await openRig(undefined, { overrides: compacted });
    await transact(damaged, 1, "first", committed);
    const markerEnd = damaged.partition.log.sizeBytes;
    await transact(damaged, 2, "second", !committed);
    for (let number = 3; number <= 20; number++) await transact(damaged, number, "filler", false);
    await damaged.close();
    const host = damaged.host.restart();
    host.disk.flipBit(`${damaged.partition.log.directory}/00000000000000000000.log`, markerEnd - 1);
    const leader = await openRig(host, { overrides: compacted });
    await expect(plainKeys(leader)).rejects.toThrow("damaged");
    expect(await leader.run(leader.partition.log.acceptLoss())).toMatchObject([{ from: 1, until: 2 }]);
    await host.clock.advance(10);
    await compact(leader);

    const added = await openRig(undefined, { overrides: compacted });
    const { log, producers } = added.partition.requireLeader().replica;
    while (log.endOffset < 40) {
      const { parts } = await leader.run(leader.partition.log.read({ from: log.endOffset, until: 40, maxBytes: 1 << 20 }));
      for (const { header, bytes } of batches(Buffer.concat(parts))) {
        log.replicate(bytes, header);
        producers.replay(header, bytes, 0);
      }
    }
    await added.run(log.flush());
    expect(await plainKeys(added)).toEqual([committed ? "first" : "second"]);
    expect(producers.abortedWithin(0, 4)).toEqual([]);
  },
);

test("when a topic is no longer compacted, a running compaction stops and the old records stay", async () => {
  const rig = await openRig(undefined, { overrides: { ...compacted, "segment.bytes": "200000" } });
  const { partition, host } = rig;
  const { clock, codecs } = host;
  for (let number = 0; number < 100; number++) {
    const value = text(`${number}`.padEnd(5_000, "."));
    const nowMs = clock.wallMs();
    partition.produce(encodeBatchSync([{ key: text("k"), value, timestamp: nowMs }]), { acks: 1, timeoutMs: 1_000, nowMs });
  }
  await rig.run(partition.log.flush());
  await clock.advance(10);
  // At this rate it would take minutes.
  const resources = { mapBytes: 1 << 20, secret: new Uint8Array(8), codecs, pace: new Pace(clock, () => 100) };
  const running = partition.compact(clock.wallMs(), resources).catch((error: Error) => error.name);
  await clock.advance(1_000);
  partition.configure("orders", { ...partition.settings, cleanupPolicy: ["delete"] }, partition.metrics);
  expect(await rig.run(running)).toBe("CompactionStoppedError");
  expect(await plainKeys(rig)).toHaveLength(100);
});

const LIVE_BYTES = 10_000;

function put({ partition, host }: Rig, key: string, value: string | null): void {
  const nowMs = host.clock.wallMs();
  const batch = encodeBatchSync([{ key: text(key), value: value === null ? null : text(value), timestamp: nowMs }]);
  partition.produce(batch, { acks: 1, timeoutMs: 1_000, nowMs });
}

test.each([
  ["tombstones", async (rig: Rig, number: number) => put(rig, `gone-${number}`, null)],
  ["end markers", (rig: Rig, number: number) => transact(rig, number, "k", true, 1)],
])("a steady flow of %s does not make a compacted log grow, even across restarts", { tags: "slow" }, async (_, write) => {
  let rig = await openRig(undefined, { overrides: compacted });
  for (let key = 0; key < 10; key++) put(rig, `live-${key}`, ".".repeat(LIVE_BYTES / 10));
  let largestBytes = 0;
  for (let number = 1; number <= 1_000; number++) {
    await write(rig, number);
    await rig.run(rig.partition.log.flush());
    await rig.host.clock.advance(200);
    largestBytes = Math.max(largestBytes, rig.partition.log.sizeBytes);
    if (rig.partition.dirtyRatio(rig.host.clock.wallMs()) === null) continue;
    await compact(rig);
    await rig.close();
    rig.host.crash({ keep: "all" });
    rig = await openRig(rig.host.restart(), { overrides: compacted });
  }
  expect(largestBytes).toBeLessThan(4 * LIVE_BYTES);
});

test("tombstones do not cause a compaction before they expire", async () => {
  const rig = await openRig(undefined, { overrides: { ...compacted, "delete.retention.ms": "60000" } });
  const deleteKeys = async (from: number, until: number): Promise<void> => {
    for (let key = from; key < until; key++) put(rig, `gone-${key}`, null);
    await rig.run(rig.partition.log.flush());
    await rig.host.clock.advance(200);
  };
  await deleteKeys(0, 200);
  await compact(rig);
  await deleteKeys(200, 240);
  expect(rig.partition.dirtyRatio(rig.host.clock.wallMs())).toBeNull();
  await rig.host.clock.advance(60_000);
  expect(rig.partition.dirtyRatio(rig.host.clock.wallMs())).toBe(1);
  await compact(rig);
  expect(await plainKeys(rig)).not.toContain("gone-0");
});
