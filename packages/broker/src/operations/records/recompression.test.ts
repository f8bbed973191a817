import { CodecUnavailableError, type Codecs, memoryHost } from "@ottla/host";
import { batches, decodeBatch, encodeBatch, errors, kafka, readBatchHeader, type RecordToEncode } from "@ottla/protocol";
import { expect, test } from "vitest";
import { type KafkaRig, kafkaRig, produceOf } from "../../clients/kafka/apis/kafka-client.test.kit.ts";

const { produce } = kafka.apis;
const { codecs: real } = memoryHost();
type Codec = "none" | "gzip" | "snappy" | "lz4";

async function batch(rig: KafkaRig, codec: Codec, sequence: number, value = "value ".repeat(50)): Promise<Uint8Array> {
  const record: RecordToEncode = {
    key: null,
    value: Buffer.from(`${sequence} ${value}`),
    timestamp: rig.host.clock.wallMs() - 1000 + sequence,
  };
  return encodeBatch([record, record], { codec, codecs: real, producerId: 7, producerEpoch: 1, baseSequence: 2 * sequence });
}

async function send(rig: KafkaRig, records: Uint8Array) {
  const { responses } = await rig.kafkaClient.ask(produce, 9, produceOf([{ index: 0, records }]));
  return responses[0]?.partitionResponses[0];
}

async function stored(rig: KafkaRig) {
  const { partitions } = await rig.client().fetch([{ topicId: rig.topicId, partition: 0, from: 0 }]);
  return partitions[0]?.records ?? new Uint8Array(0);
}

test.each([
  ["uncompressed", "none"],
  ["gzip", "gzip"],
  ["snappy", "snappy"],
  ["lz4", "lz4"],
])("with compression.type=%s batches of every codec are stored so, with their sequences and times", async (type, codec) => {
  const rig = await kafkaRig({ configs: { "compression.type": type, "compression.gzip.level": "1" } });
  const sent = await Promise.all((["none", "gzip", "snappy", "lz4"] as const).map((each, sequence) => batch(rig, each, sequence)));
  for (const [at, records] of sent.entries()) expect(await send(rig, records.slice())).toMatchObject({ errorCode: 0, baseOffset: 2 * at });
  expect(await send(rig, await batch(rig, "gzip", 1))).toMatchObject({ errorCode: 0, baseOffset: 2 });
  const log = await stored(rig);
  const found = [...batches(log)];
  expect(found.map(({ header }) => header.codec)).toEqual([codec, codec, codec, codec]);
  for (const [at, { header }] of found.entries()) {
    const original = readBatchHeader(sent[at] ?? new Uint8Array(0));
    const { producerId, producerEpoch, baseSequence, baseTimestamp, maxTimestamp, recordCount } = original;
    expect(header).toMatchObject({ producerId, producerEpoch, baseSequence, baseTimestamp, maxTimestamp, recordCount });
  }
  const [first] = await decodeBatch(log, 0, real);
  expect(Buffer.from(first?.value ?? []).toString()).toMatch(/^0 value value/);
});

test("the level of the topic is used", async () => {
  const sizes = await Promise.all(
    ["1", "9"].map(async (level) => {
      const rig = await kafkaRig({ configs: { "compression.type": "gzip", "compression.gzip.level": level } });
      const text = Array.from({ length: 3000 }, (_, n) => (n * n) % 997).join(" ");
      await send(rig, await batch(rig, "none", 0, text));
      return (await stored(rig)).length;
    }),
  );
  expect(sizes[0]).toBeGreaterThan(sizes[1] ?? Infinity);
});

test("later batches wait for one that is being recompressed", async () => {
  const rig = await kafkaRig({ configs: { "compression.type": "gzip" } });
  for (const [sequence, codec] of (["lz4", "gzip", "none", "gzip"] as const).entries())
    await rig.kafkaClient.send(produce, 9, produceOf([{ index: 0, records: await batch(rig, codec, sequence) }]));
  for (let at = 0; at < 4; at++) {
    const { responses } = await rig.kafkaClient.next(produce, 9);
    expect(responses[0]?.partitionResponses[0]).toMatchObject({ errorCode: 0, baseOffset: 2 * at });
  }
});

test("a batch that is larger than the topic takes once it is recompressed is refused, and so is one that cannot be decompressed", async () => {
  const rig = await kafkaRig({ configs: { "compression.type": "uncompressed", "max.message.bytes": "1000" } });
  expect((await send(rig, await batch(rig, "gzip", 0, "x".repeat(5000))))?.errorCode).toBe(errors.MESSAGE_TOO_LARGE.code);
  const bomb = await batch(rig, "gzip", 0);
  const empty = await encodeBatch([{ key: null, value: null, timestamp: 1 }], {
    codec: "gzip",
    codecs: { ...real, compress: async () => bomb.subarray(0, 40) },
  });
  expect((await send(rig, empty))?.errorCode).toBe(errors.INVALID_RECORD.code);
});

test("a compacted topic refuses records without a key, in compressed batches too, and says which", async () => {
  const rig = await kafkaRig({ configs: { "cleanup.policy": "compact,delete" } });
  const record = { key: Buffer.from("k"), value: null, timestamp: rig.host.clock.wallMs() };
  for (const codec of ["none", "gzip", "lz4"] as const) {
    const good = await encodeBatch([record, record], { codec, codecs: real });
    expect(await send(rig, good)).toMatchObject({ errorCode: 0 });
    const bad = await encodeBatch([record, { ...record, key: null }], { codec, codecs: real });
    expect(await send(rig, bad)).toMatchObject({
      errorCode: errors.INVALID_RECORD.code,
      errorMessage: expect.stringContaining("without a key"),
      recordErrors: [{ batchIndex: 1, batchIndexErrorMessage: null }],
    });
  }
});

test("compression.type is rejected with an install hint if its codec is missing, and a leader without the codec stores batches unchanged", async () => {
  const codecs: Codecs = {
    ...real,
    compress: (codec, data, level) =>
      codec === "lz4" ? Promise.reject(new CodecUnavailableError("lz4", "lz4-napi")) : real.compress(codec, data, level),
  };
  const rig = await kafkaRig({ host: { ...memoryHost(), codecs }, configs: { "compression.type": "lz4" } });
  const changes = [{ name: "compression.type", operation: 0, value: "lz4" }];
  const refused = rig
    .client()
    .call("alterConfigs", { resources: [{ type: 2, name: "orders", replace: false, changes }], validateOnly: false });
  expect(await refused).toMatchObject({
    errorCode: errors.INVALID_CONFIG.code,
    errorMessage: expect.stringContaining("npm install lz4-napi"),
  });
  expect(await send(rig, await batch(rig, "gzip", 0))).toMatchObject({ errorCode: 0 });
  expect(readBatchHeader(await stored(rig)).codec).toBe("gzip");
});
