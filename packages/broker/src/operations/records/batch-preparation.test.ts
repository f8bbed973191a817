import { setImmediate } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { gzipSync } from "node:zlib";
import { CodecUnavailableError, type Codecs, memoryHost } from "@ottla/host";
import { BATCH_HEADER_BYTES, batches, DELIVER_AT, encodeBatch, errorName, kafka, limits, MAX_DECOMPRESSED_BYTES } from "@ottla/protocol";
import { expect, test } from "vitest";
import { type KafkaRig, kafkaRig, produceOf } from "../../clients/kafka/apis/kafka-client.test.kit.ts";
import { corruptBatch, oversizedBatch, rawBatch, rawRecords } from "../../partition/raw-batches.test.kit.ts";

const { produce } = kafka.apis;
const { codecs: real, clock } = memoryHost();
const timestamp = clock.wallMs();
/** Too many records to be checked on the event loop. */
const MANY = 30_000;

async function nextResult(rig: KafkaRig): Promise<string | number> {
  const { errorCode = -1, baseOffset = -1 } = (await rig.kafkaClient.next(produce, 9)).responses[0]?.partitionResponses[0] ?? {};
  return errorCode === 0 ? baseOffset : errorName(errorCode);
}

/** Sends all batches before it reads a response. Returns the base offset or the error of each. */
async function sendAll(rig: KafkaRig, ...all: Uint8Array[]): Promise<(string | number)[]> {
  for (const records of all) await rig.kafkaClient.send(produce, 9, produceOf([{ index: 0, records }]));
  const results: (string | number)[] = [];
  while (results.length < all.length) results.push(await nextResult(rig));
  return results;
}

function uncheckedCount({ broker }: KafkaRig): number | undefined {
  const metric = broker.samples().find(({ name }) => name === "ottla_unchecked_batches_total");
  return metric?.type === "counter" ? metric.values[0]?.value : undefined;
}

/** A broker whose decompressions off the event loop wait until the test lets them go. */
async function pausedRig(partitions = 1) {
  const waiting: (() => void)[] = [];
  let isPaused = true;
  const codecs: Codecs = {
    ...real,
    async decompress(codec, data, maxOutputBytes) {
      if (isPaused) await new Promise<void>((resolve) => waiting.push(resolve));
      return real.decompress(codec, data, maxOutputBytes);
    },
  };
  const resume = (): void => {
    isPaused = false;
    for (const next of waiting) next();
  };
  return { rig: await kafkaRig({ host: { ...memoryHost(), codecs }, partitions }), waiting, resume };
}

const gzipped = (count: number, options: { producerId?: number; producerEpoch?: number; baseSequence?: number } = {}): Uint8Array =>
  rawBatch(gzipSync(rawRecords({ count })), { timestamp, count, ...options });

test.each((["gzip", "snappy", "lz4"] as const).flatMap((codec) => [3, MANY].map((count) => ({ codec, count }))))(
  "$count records in $codec are stored byte for byte if they are valid, and rejected if not",
  { tags: "slow" },
  async ({ codec, count }) => {
    const rig = await kafkaRig();
    const records = rawRecords({ count });
    const packed = await real.compress(codec, records);
    const valid = rawBatch(packed, { timestamp, count, codec });
    const invalid = [
      rawBatch(packed.subarray(0, packed.length >> 1), { timestamp, count, codec }),
      rawBatch(await real.compress(codec, packed), { timestamp, count, codec }),
      rawBatch(await real.compress(codec, records.subarray(0, -1)), { timestamp, count, codec }),
      rawBatch(packed, { timestamp, count: count + 1, codec }),
      rawBatch(packed, { timestamp, count: count - 1, codec }),
    ];
    expect(await sendAll(rig, ...invalid, valid.slice())).toEqual([...invalid.map(() => "INVALID_RECORD"), 0]);
    const { partitions } = await rig.client().fetch([{ topicId: rig.topicId, partition: 0, from: 0 }]);
    const crcAt = 17;
    expect(
      [...batches(partitions[0]?.records ?? new Uint8Array(0))].map(({ bytes }) =>
        Buffer.compare(bytes.subarray(crcAt), valid.subarray(crcAt)),
      ),
    ).toEqual([0]);
    expect(uncheckedCount(rig)).toBe(0);
  },
);

test.each([3, MANY])("a batch of %i records that was damaged in transit gets an error that producers retry", async (count) => {
  const damaged = gzipped(count).fill(0, BATCH_HEADER_BYTES + 12, BATCH_HEADER_BYTES + 20);
  expect(await sendAll(await kafkaRig(), damaged)).toEqual(["CORRUPT_MESSAGE"]);
});

test.each(["none", "gzip"] as const)("a record may have as many headers as the limit, and not one more (%s)", async (codec) => {
  const all = [limits.recordHeaders, limits.recordHeaders + 1, 400_000].map((headers) => {
    const records = rawRecords({ headers });
    return rawBatch(codec === "none" ? records : gzipSync(records), { timestamp, codec });
  });
  expect(await sendAll(await kafkaRig(), ...all)).toEqual([0, "INVALID_RECORD", "INVALID_RECORD"]);
});

test(
  "a batch that expands to the limit is checked; a larger one is stored and counted, except in a compacted topic",
  { tags: "slow" },
  async () => {
    const rig = await kafkaRig();
    const atLimit = rawBatch(gzipSync(Buffer.alloc(MAX_DECOMPRESSED_BYTES)), { timestamp });
    expect(await sendAll(rig, atLimit, oversizedBatch(timestamp))).toEqual(["INVALID_RECORD", 0]);
    expect(uncheckedCount(rig)).toBe(1);
    expect(await sendAll(await kafkaRig({ configs: { "cleanup.policy": "compact" } }), oversizedBatch(timestamp))).toEqual([
      "INVALID_RECORD",
    ]);
  },
);

test("with 256 MB of memory, a batch is checked only if it expands to at most 16 MiB", async () => {
  const rig = await kafkaRig({ config: { nodeMemoryBytes: 256 << 20 } });
  const ofZeros = (bytes: number) => rawBatch(gzipSync(Buffer.alloc(bytes), { level: 1 }), { timestamp });
  expect(await sendAll(rig, ofZeros(16 << 20), ofZeros((16 << 20) + 1))).toEqual(["INVALID_RECORD", 0]);
  expect(uncheckedCount(rig)).toBe(1);
});

test("a batch whose codec is missing is stored and counted", async () => {
  const missing = (): never => {
    throw new CodecUnavailableError("gzip", "zlib");
  };
  const rig = await kafkaRig({
    host: { ...memoryHost(), codecs: { ...real, decompress: async () => missing(), decompressSync: missing } },
  });
  expect(await sendAll(rig, gzipped(1), gzipped(1))).toEqual([0, 1]);
  expect(uncheckedCount(rig)).toBe(2);
});

test("with compression.validation.enable=false a corrupt batch is stored and counted, except in a compacted topic", async () => {
  const configs = { "compression.validation.enable": "false" };
  const rig = await kafkaRig({ configs });
  expect(await sendAll(rig, corruptBatch({ timestamp }))).toEqual([0]);
  expect(uncheckedCount(rig)).toBe(1);
  const compacted = await kafkaRig({ configs: { ...configs, "cleanup.policy": "compact" } });
  expect(await sendAll(compacted, corruptBatch({ timestamp }))).toEqual(["INVALID_RECORD"]);
});

test("the topic's rules for times apply to every record of a compressed batch", async () => {
  const rig = await kafkaRig({ configs: { "message.timestamp.before.max.ms": "60000", "retention.ms": "3600000" } });
  const record = { key: null, value: "v", timestamp };
  const dueIn = (ms: number) => ({ ...record, headers: [{ key: DELIVER_AT, value: Buffer.from(String(timestamp + ms)) }] });
  const all = [{ ...record, timestamp: timestamp - 120_000 }, dueIn(7_200_000), dueIn(60_000)].map((second) =>
    encodeBatch([record, second], { codec: "gzip", codecs: real }),
  );
  expect(await sendAll(rig, ...(await Promise.all(all)))).toEqual(["INVALID_TIMESTAMP", "INVALID_TIMESTAMP", 0]);
});

test("the pipelined batches of an idempotent producer keep their order, however each is checked", async () => {
  const rig = await kafkaRig();
  const producer = (baseSequence: number) => ({ producerId: 7, producerEpoch: 0, baseSequence });
  const plain = rawBatch(rawRecords({}), { timestamp, codec: "none", ...producer(MANY + 2) });
  const [large, small] = [gzipped(MANY, producer(0)), gzipped(2, producer(MANY))];
  const corrupt = corruptBatch({ timestamp, ...producer(MANY + 3) });
  expect(await sendAll(rig, large, small, plain, large.slice(), corrupt, gzipped(1, producer(MANY + 4)))).toEqual([
    ...[0, MANY, MANY + 2, 0],
    ...["INVALID_RECORD", "OUT_OF_ORDER_SEQUENCE_NUMBER"],
  ]);
});

test("only two large batches are decompressed at a time, and small batches of other partitions do not wait for them", async () => {
  const { rig, waiting, resume } = await pausedRig(6);
  const large = gzipped(MANY);
  await rig.kafkaClient.send(produce, 9, produceOf([0, 1, 2, 3, 4].map((index) => ({ index, records: large }))));
  await rig.host.clock.advance(10);
  expect(await rig.client().produce([{ topicId: rig.topicId, partition: 5, records: gzipped(1) }])).toMatchObject([{ errorCode: 0 }]);
  expect(waiting).toHaveLength(2);
  resume();
  const { responses } = await rig.kafkaClient.next(produce, 9);
  expect(responses[0]?.partitionResponses.map(({ errorCode }) => errorCode)).toEqual([0, 0, 0, 0, 0]);
});

test("batches are not appended if the leadership has ended during their check, even if this broker leads again", async () => {
  const { rig, resume } = await pausedRig();
  const { controller, topicId } = rig;
  for (const records of [gzipped(MANY), gzipped(1)]) await rig.kafkaClient.send(produce, 9, produceOf([{ index: 0, records }]));
  for (const [step, leader] of [-1, 1].entries()) {
    await rig.host.clock.advance(50);
    const changes = { leader, leaderEpoch: controller.brokerEpoch + step + 1, partitionEpoch: step + 1 };
    controller.commit({ case: "partition", value: controller.partition(topicId, 0, changes) });
  }
  await rig.host.clock.advance(50);
  resume();
  expect([await nextResult(rig), await nextResult(rig)]).toEqual(["NOT_LEADER_OR_FOLLOWER", "NOT_LEADER_OR_FOLLOWER"]);
  expect(await sendAll(rig, gzipped(1))).toEqual([0]);
});

test("the records of a rejected batch are freed while other batches of its request are still being checked", { tags: "slow" }, async () => {
  const expanded: WeakRef<Uint8Array>[] = [];
  let resume = (): void => {};
  const codecs: Codecs = {
    ...real,
    async decompress(codec, data, maxOutputBytes) {
      if (data.length !== invalid.length - BATCH_HEADER_BYTES) await new Promise<void>((resolve) => (resume = resolve));
      const bytes = await real.decompress(codec, data, maxOutputBytes);
      expanded.push(new WeakRef(bytes));
      return bytes;
    },
  };
  const invalid = rawBatch(gzipSync(Buffer.alloc(1 << 20)), { timestamp, count: 1 });
  const host = { ...memoryHost(), codecs };
  const rig = await kafkaRig({ host, partitions: 2 });
  await rig.kafkaClient.send(produce, 9, produceOf([invalid, gzipped(MANY)].map((records, index) => ({ index, records }))));
  await host.clock.advance(10);
  // The target of a WeakRef lives until the end of the turn in which it was created.
  await setImmediate();
  setFlagsFromString("--expose-gc");
  runInNewContext("gc()");
  expect(expanded.map((each) => each.deref() === undefined)).toEqual([true]);
  resume();
  expect(await nextResult(rig)).toBe("INVALID_RECORD");
});
