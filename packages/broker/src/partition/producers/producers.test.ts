import type { BatchHeader } from "@ottla/protocol";
import { memoryHost } from "@ottla/host";
import { ProtocolError } from "@ottla/protocol";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { batchOf, type BatchOptions, endTransaction, openRig, recordOf, type Rig, transactional, valuesOf } from "../partition.test.kit.ts";
import { decodeProducerSnapshot, encodeProducerSnapshot } from "./producer-snapshot.ts";
import { newState, Producers } from "./producers.ts";

const LARGEST = 2_147_483_647;

type Outcome = number | string;

/** Sends a batch and says how it ended: its offset, or the name of the error. */
function send(rig: Rig, batch: BatchOptions): Outcome {
  try {
    return rig.partition.produce(batchOf(rig.host, batch), { acks: -1, timeoutMs: 60_000, nowMs: rig.host.clock.wallMs() }).baseOffset;
  } catch (error) {
    if (error instanceof ProtocolError) return error.error;
    throw error;
  }
}

/** Sends batches with the sequences 0 to 39, each when the last one is acknowledged. */
async function sendForty({ partition, host, run }: Rig): Promise<void> {
  for (let sequence = 0; sequence < 40; sequence++) {
    const options = { acks: -1, timeoutMs: 1000, nowMs: host.clock.wallMs() };
    await run(partition.produce(batchOf(host, { producerId: 1, sequence }), options).acknowledged);
  }
}

describe("idempotence", () => {
  test("a resend of any of the last five batches gets the original offset, an older one is out of order", async () => {
    const rig = await openRig();
    for (let i = 0; i < 6; i++) expect(send(rig, { producerId: 1, sequence: 2 * i, count: 2 })).toBe(2 * i);
    for (let i = 1; i < 6; i++) expect(send(rig, { producerId: 1, sequence: 2 * i, count: 2 })).toBe(2 * i);
    expect(send(rig, { producerId: 1, sequence: 0, count: 2 })).toBe("OUT_OF_ORDER_SEQUENCE_NUMBER");
    expect(rig.partition.log.endOffset).toBe(12);
  });

  test("a late resend of one of the last five batches of an earlier leader epoch gets the original offset, also after a replay", async () => {
    const host = memoryHost();
    const rig = await openRig(host);
    const timestamp = host.clock.wallMs();
    const batches = Array.from({ length: 60 }, (_, sequence) => ({ producerId: 1, sequence, timestamp }));
    for (const [at, batch] of batches.entries()) {
      if (at % 10 === 0) rig.partition.lead(recordOf({ leaderEpoch: 4 + at, partitionEpoch: 1 + at }));
      await rig.run(rig.partition.produce(batchOf(host, batch), { acks: -1, timeoutMs: 1000, nowMs: timestamp }).acknowledged);
    }
    const recognized = (at: Rig) => batches.map((batch) => send(at, batch)).filter(Number.isInteger);
    // Those of the current epoch and of four earlier ones.
    const expected = [15, 25, 35, 45, 55].flatMap((first) => [first, first + 1, first + 2, first + 3, first + 4]);
    expect(recognized(rig)).toEqual(expected);
    expect(rig.partition.log.endOffset).toBe(60);
    expect(recognized(await openRig(host.restart(), { record: { leaderEpoch: 99 } }))).toEqual(expected);
  });

  test("other records with the sequences of a batch of an earlier leader epoch are refused", async () => {
    const rig = await openRig();
    const first = { producerId: 1, sequence: 0, timestamp: rig.host.clock.wallMs() };
    await rig.run(rig.partition.produce(batchOf(rig.host, first), { acks: -1, timeoutMs: 1000, nowMs: first.timestamp }).acknowledged);
    rig.partition.lead(recordOf({ leaderEpoch: 4, partitionEpoch: 1 }));
    for (let sequence = 1; sequence <= 5; sequence++) send(rig, { producerId: 1, sequence });
    expect(send(rig, first)).toBe(0);
    expect(send(rig, { ...first, value: "other" })).toBe("OUT_OF_ORDER_SEQUENCE_NUMBER");
  });

  test("a late resend in a transaction is stored once, and does not open the transaction again after its commit", async () => {
    const rig = await openRig();
    const timestamp = rig.host.clock.wallMs();
    const produce = async (sequence: number) => {
      const batch = batchOf(rig.host, { producerId: transactional.producerId, sequence, timestamp, isTransactional: true });
      const appended = rig.partition.produce(batch, { acks: -1, timeoutMs: 1000, nowMs: timestamp, transaction: 1 });
      await rig.run(appended.acknowledged);
      return appended.baseOffset;
    };
    await produce(0);
    rig.partition.lead(recordOf({ leaderEpoch: 4, partitionEpoch: 1 }));
    for (let sequence = 1; sequence <= 5; sequence++) await produce(sequence);
    expect(await produce(0)).toBe(0);
    expect(rig.partition.lastStableOffset).toBe(0);
    await endTransaction(rig, 1, true);
    expect(await produce(0)).toBe(0);
    // Six records and the marker.
    expect([rig.partition.lastStableOffset, rig.partition.log.endOffset]).toEqual([7, 7]);
  });

  test("a refusal says whether records are missing or the batch may be stored", async () => {
    const rig = await openRig();
    const options = { acks: -1, timeoutMs: 1000, nowMs: rig.host.clock.wallMs() } as const;
    const produce = (sequence: number) => () => rig.partition.produce(batchOf(rig.host, { producerId: 1, sequence }), options);
    for (let sequence = 0; sequence <= 5; sequence++) send(rig, { producerId: 1, sequence });
    expect(produce(7)).toThrow(/sequence 7 .* 6 was expected: earlier records are missing/);
    expect(produce(0)).toThrow(/sequence 0 .* 6 was expected: .* may be stored already/);
  });

  test("a batch of an earlier leader epoch is no duplicate of one whose sequences have come round again", () => {
    const producers = new Producers();
    const headerOf = (baseSequence: number, lastSequence: number, leaderEpoch = 1) =>
      ({
        producerId: 1,
        producerEpoch: 0,
        baseSequence,
        lastSequence,
        lastOffsetDelta: lastSequence - baseSequence,
        crc: 7,
        leaderEpoch,
      }) as BatchHeader;
    producers.record(headerOf(0, 0, 0), 0, 0, -1);
    for (let sequence = 1; sequence <= 5; sequence++) producers.record(headerOf(sequence, sequence), sequence, 0, -1);
    expect(producers.checkSequence(headerOf(0, 0), 6, () => null)).toMatchObject({ baseOffset: 0 });
    producers.record(headerOf(6, LARGEST), 6, 0, -1);
    expect(producers.checkSequence(headerOf(0, 0), LARGEST + 1, () => null)).toBeNull();
  });

  test("a resend waits for the high watermark like the original", async () => {
    const rig = await openRig();
    const now = rig.host.clock.wallMs();
    const original = rig.partition.produce(batchOf(rig.host, { producerId: 1, sequence: 0 }), { acks: -1, timeoutMs: 1000, nowMs: now });
    const resend = rig.partition.produce(batchOf(rig.host, { producerId: 1, sequence: 0 }), { acks: -1, timeoutMs: 1000, nowMs: now });
    let answered = false;
    void resend.acknowledged.then(() => (answered = true));
    await Promise.resolve();
    expect(answered).toBe(false);
    expect(await rig.run(Promise.all([original.acknowledged, resend.acknowledged]))).toEqual([null, null]);
    expect(rig.partition.highWatermark).toBe(1);
  });

  test.each<[what: string, steps: [batch: { producerId: number; epoch?: number; sequence: number; count?: number }, outcome: Outcome][]]>([
    [
      "a gap is refused",
      [
        [{ producerId: 1, sequence: 0 }, 0],
        [{ producerId: 1, sequence: 2 }, "OUT_OF_ORDER_SEQUENCE_NUMBER"],
        [{ producerId: 1, sequence: 1 }, 1],
      ],
    ],
    [
      "a resend of another length is refused",
      [
        [{ producerId: 1, sequence: 0, count: 2 }, 0],
        [{ producerId: 1, sequence: 0, count: 3 }, "OUT_OF_ORDER_SEQUENCE_NUMBER"],
      ],
    ],
    [
      "an older epoch is refused",
      [
        [{ producerId: 1, epoch: 1, sequence: 0 }, 0],
        [{ producerId: 1, epoch: 0, sequence: 1 }, "INVALID_PRODUCER_EPOCH"],
      ],
    ],
    [
      "a new epoch begins at 0",
      [
        [{ producerId: 1, sequence: 0 }, 0],
        [{ producerId: 1, epoch: 1, sequence: 1 }, "OUT_OF_ORDER_SEQUENCE_NUMBER"],
        [{ producerId: 1, epoch: 1, sequence: 0 }, 1],
      ],
    ],
    [
      "an unknown producer begins anywhere, also in an empty partition",
      [
        [{ producerId: 1, sequence: 7 }, 0],
        [{ producerId: 2, sequence: 7 }, 1],
        [{ producerId: 2, sequence: 9 }, "OUT_OF_ORDER_SEQUENCE_NUMBER"],
      ],
    ],
    [
      "after the largest sequence comes 0",
      [
        [{ producerId: 9, sequence: 0 }, 0],
        [{ producerId: 1, sequence: LARGEST }, 1],
        [{ producerId: 1, sequence: 0 }, 2],
        [{ producerId: 1, sequence: LARGEST }, 1],
      ],
    ],
    [
      "a batch may straddle the largest sequence",
      [
        [{ producerId: 9, sequence: 0 }, 0],
        [{ producerId: 1, sequence: LARGEST - 1, count: 4 }, 1],
        [{ producerId: 1, sequence: 2 }, 5],
        [{ producerId: 1, sequence: LARGEST - 1, count: 4 }, 1],
      ],
    ],
  ])("%s", async (_what, steps) => {
    const rig = await openRig();
    for (const [batch, outcome] of steps) expect(send(rig, batch)).toBe(outcome);
  });

  test.each(["a clean stop", "a power failure"])("after %s resends are still recognised and gaps still refused", async (end) => {
    const host = memoryHost();
    const rig = await openRig(host);
    await sendForty(rig);
    if (end === "a clean stop") await rig.close();
    const again = await openRig(host.restart());
    for (let i = 35; i < 40; i++) expect(send(again, { producerId: 1, sequence: i })).toBe(i);
    expect(send(again, { producerId: 1, sequence: 34 })).toBe("OUT_OF_ORDER_SEQUENCE_NUMBER");
    expect(send(again, { producerId: 1, sequence: 41 })).toBe("OUT_OF_ORDER_SEQUENCE_NUMBER");
    expect(send(again, { producerId: 1, sequence: 40 })).toBe(40);
  });

  test("a snapshot that covers batches lost in a power failure is removed for good", async () => {
    const host = memoryHost();
    const os = { overrides: { "flush.policy": "os" } };
    const rig = await openRig(host, os);
    for (let i = 0; i < 40; i++) send(rig, { producerId: 1, sequence: i });
    await rig.run(rig.partition.saveProducers());
    const after = await openRig(host.restart(), os);
    const kept = after.partition.log.endOffset;
    expect(kept).toBeLessThan(40);
    for (let i = 0; i < 40; i++) expect(send(after, { producerId: 2, sequence: i })).toBe(kept + i);
    await after.close();
    const last = await openRig(after.host.restart(), os);
    expect(send(last, { producerId: 2, sequence: 39 })).toBe(kept + 39);
    expect(send(last, { producerId: 1, sequence: 39 })).toBe(kept === 0 ? 40 : "OUT_OF_ORDER_SEQUENCE_NUMBER");
  });

  test("a damaged snapshot is not used: the log is read instead", async () => {
    const host = memoryHost();
    const rig = await openRig(host);
    await sendForty(rig);
    await rig.close();
    const { directory } = rig.partition.log;
    const name = (await rig.run(host.disk.list(directory))).find((each) => each.endsWith(".snapshot"));
    const file = await rig.run(host.disk.open(`${directory}/${name}`, "write"));
    await rig.run(file.write([new Uint8Array([0xff])], 30));
    await rig.run(file.sync());
    await rig.run(file.close());
    const again = await openRig(host.restart());
    expect(send(again, { producerId: 1, sequence: 39 })).toBe(39);
    expect(send(again, { producerId: 1, sequence: 40 })).toBe(40);
  });

  test("a producer that was silent for producer.id.expiration.ms is forgotten, an active one is kept", async () => {
    const rig = await openRig(memoryHost(), { config: { producerIdExpirationMs: 1000 } });
    expect(send(rig, { producerId: 1, sequence: 0 })).toBe(0);
    await rig.host.clock.advance(600);
    expect(send(rig, { producerId: 2, sequence: 0 })).toBe(1);
    await rig.host.clock.advance(600);
    await rig.run(rig.partition.applyRetention(rig.host.clock.wallMs()));
    expect(send(rig, { producerId: 2, sequence: 5 })).toBe("OUT_OF_ORDER_SEQUENCE_NUMBER");
    expect(send(rig, { producerId: 1, sequence: 5 })).toBe(2);
  });
});

test(
  "random streams of batches, resends and gaps are judged as by a simple model, also across restarts (P17)",
  { tags: "slow" },
  async () => {
    const step = fc.oneof(
      {
        weight: 6,
        arbitrary: fc.record({ kind: fc.constant("next" as const), producer: fc.nat(2), count: fc.integer({ min: 1, max: 3 }) }),
      },
      { weight: 3, arbitrary: fc.record({ kind: fc.constant("resend" as const), producer: fc.nat(2), back: fc.nat(7) }) },
      { weight: 2, arbitrary: fc.record({ kind: fc.constant("gap" as const), producer: fc.nat(2), by: fc.integer({ min: 1, max: 4 }) }) },
      { weight: 1, arbitrary: fc.record({ kind: fc.constant("epoch" as const), producer: fc.nat(2) }) },
      { weight: 1, arbitrary: fc.record({ kind: fc.constantFrom("restart" as const, "crash" as const) }) },
    );
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 40 }), async (steps) => {
        let rig = await openRig(memoryHost());
        const log: { producer: number; epoch: number; sequence: number; count: number; offset: number }[] = [];
        const twins = [0, 1, 2].map(() => ({ epoch: 0, next: 0, known: false, since: 0 }));
        let end = 0;
        for (const each of steps) {
          if (!("producer" in each)) {
            // Only what was acknowledged has to survive.
            await rig.host.clock.advance(100);
            if (each.kind === "restart") await rig.close();
            rig = await openRig(rig.host.restart());
            continue;
          }
          const twin = twins[each.producer] ?? { epoch: 0, next: 0, known: false, since: 0 };
          const own = log.filter(({ producer, epoch }) => producer === each.producer && epoch === twin.epoch);
          if (each.kind === "resend") {
            const original = own.at(-1 - each.back);
            if (original === undefined) continue;
            expect(send(rig, { producerId: each.producer, epoch: twin.epoch, sequence: original.sequence, count: original.count })).toBe(
              each.back < 5 ? original.offset : "OUT_OF_ORDER_SEQUENCE_NUMBER",
            );
            continue;
          }
          if (each.kind === "epoch") {
            twin.epoch++;
            twin.next = 0;
          }
          const sequence = each.kind === "gap" ? twin.next + each.by : twin.next;
          const count = each.kind === "next" ? each.count : 1;
          const accepted = each.kind !== "gap" || !twin.known;
          expect(send(rig, { producerId: each.producer, epoch: twin.epoch, sequence, count })).toBe(
            accepted ? end : "OUT_OF_ORDER_SEQUENCE_NUMBER",
          );
          if (!accepted) continue;
          log.push({ producer: each.producer, epoch: twin.epoch, sequence, count, offset: end });
          Object.assign(twin, { next: sequence + count, known: true });
          end += count;
        }
        await rig.host.clock.advance(100);
        expect((await valuesOf(rig)).map(({ offset }) => offset)).toEqual(Array.from({ length: end }, (_, i) => i));
      }),
      { numRuns: 60 },
    );
  },
);

test("the second batch of a transaction is not appended while the first one is refused for a temporary reason", () => {
  const producers = new Producers();
  const batch = (baseSequence: number, isTransactional: boolean): BatchHeader =>
    ({ producerId: 1, producerEpoch: 0, baseSequence, lastSequence: baseSequence, isTransactional }) as BatchHeader;
  const refusedBefore = ({ baseSequence }: { baseSequence: number }) => (baseSequence > 0 ? batch(0, true) : null);
  expect(() => producers.checkSequence(batch(1, true), 5, refusedBefore)).toThrow("but 0 was expected");
  expect(producers.checkSequence(batch(0, true), 5, refusedBefore)).toBeNull();
  // An idempotent producer may go on in the middle of its sequence: the partition may have forgotten it.
  expect(producers.checkSequence(batch(1, false), 5, refusedBefore)).toBeNull();
});

test("a snapshot decodes to what was encoded, and any flipped bit is detected", async () => {
  await fc.assert(
    fc.property(
      fc.array(
        fc.record({
          id: fc.maxSafeNat(),
          epoch: fc.nat(32_767),
          activeMs: fc.maxSafeNat(),
          sequences: fc.array(fc.nat(1000), { minLength: 1, maxLength: 5 }),
        }),
        { maxLength: 5 },
      ),
      fc.maxSafeNat(),
      fc.nat(),
      (producers, offset, flip) => {
        const written = new Producers();
        for (const { id, epoch, activeMs, sequences } of producers) {
          const batches = sequences.map((baseSequence, i) => ({
            baseSequence,
            lastSequence: baseSequence + i,
            baseOffset: 10 * i,
            lastOffset: 11 * i,
            appendTimeMs: i % 2 === 0 ? -1 : activeMs,
            crc: null,
          }));
          written.restore(id, newState(epoch, activeMs, batches));
        }
        const bytes = encodeProducerSnapshot(offset, written);
        const read = decodeProducerSnapshot(bytes);
        expect(read.offset).toBe(offset);
        expect([...read.producers.entries()]).toEqual([...written.entries()]);
        const bit = flip % (bytes.length * 8);
        bytes[bit >> 3] = (bytes[bit >> 3] ?? 0) ^ (1 << (bit & 7));
        expect(() => decodeProducerSnapshot(bytes)).toThrow();
        expect(() => decodeProducerSnapshot(bytes.subarray(0, flip % bytes.length))).toThrow();
      },
    ),
  );
});
