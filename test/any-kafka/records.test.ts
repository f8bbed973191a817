import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { Ottla, type ReceivedRecord } from "@ottla/client";
import { CompressionTypes, type KafkaMessage } from "kafkajs";
import { expect, test } from "vitest";
import { fetchKafka } from "../rigs/kafka/jars.ts";
import { SMALL_JVM } from "../rigs/kafka/kafka-process.ts";
import { bootstrap, createTopic, kafkajs, uniqueName, version } from "./rig/cluster.ts";
import { readAll } from "./rig/read.ts";
import { NEWEST_KAFKA } from "./rig/servers.ts";

const firstTimestamp = Date.now();

/** Records with tombstones, empty values, and enough bytes for several blocks of each codec. */
function samples(codec: string) {
  return Array.from({ length: 300 }, (_, n) => ({
    key: `${codec}-ключ-${n}`,
    value: n === 0 ? null : `${codec} ${n} `.repeat(n - 1),
    headers: { codec, n: `${n}` },
    timestamp: firstTimestamp - n,
  }));
}

function plain({ key, value, headers, timestamp }: ReceivedRecord) {
  const texts = Object.fromEntries(headers.map((header) => [header.key, String(header.value)]));
  return { key: String(key), value: value?.toString() ?? null, headers: texts, timestamp };
}

function byKey<T extends { key: string }>(records: readonly T[]): Map<string, T[]> {
  const map = new Map<string, T[]>();
  for (const record of records) map.set(record.key, [...(map.get(record.key) ?? []), record]);
  return map;
}

function partitionsByKey(records: readonly ReceivedRecord[]): Map<string, number> {
  return new Map(records.map(({ key, partition }) => [String(key), partition]));
}

test("Java's client reads what this one wrote in every codec, and the reverse, and both give a key the same partition", async () => {
  const codecs = ["none", "gzip", "snappy", "lz4", "zstd"] as const;
  const [ours, theirs] = await Promise.all([createTopic("to-java", 3), createTopic("from-java", 3)]);
  await using ottla = new Ottla({ bootstrap });
  for (const compression of codecs) await ottla.producer({ compression }).sendAll(ours, samples(compression));
  const sent = codecs.flatMap(samples);

  const exchange = fileURLToPath(new URL("rig/Exchange.java", import.meta.url));
  const args = [...SMALL_JVM, "-cp", `${fetchKafka(NEWEST_KAFKA)}/*`, exchange, bootstrap, ours, theirs, `${sent.length}`];
  await promisify(execFile)("java", args, { timeout: 200_000 });

  const copies = await readAll(ottla, theirs);
  expect(byKey(copies.map(plain))).toEqual(byKey(sent));
  expect(partitionsByKey(copies)).toEqual(partitionsByKey(await readAll(ottla, ours)));
});

// kafkajs has no other codecs.
test.each([
  ["none", CompressionTypes.None],
  ["gzip", CompressionTypes.GZIP],
] as const)("kafkajs reads what this client wrote with compression %s, and the reverse", async (codec, compression) => {
  const [ours, theirs] = await Promise.all([createTopic("to-kafkajs"), createTopic("from-kafkajs")]);
  const sent = samples(codec);
  await using ottla = new Ottla({ bootstrap });
  await ottla.producer({ compression: codec }).sendAll(ours, sent);

  const consumer = kafkajs.consumer({ groupId: uniqueName("kafkajs"), maxWaitTimeInMs: 100 });
  const producer = kafkajs.producer();
  try {
    const messages: KafkaMessage[] = [];
    await consumer.subscribe({ topic: ours, fromBeginning: true });
    await consumer.run({ eachMessage: async ({ message }) => void messages.push(message) });
    await expect.poll(() => messages.length).toBe(sent.length);
    await producer.connect();
    await producer.send({ topic: theirs, compression, messages });
  } finally {
    await Promise.all([consumer.disconnect(), producer.disconnect()]);
  }
  expect((await readAll(ottla, theirs)).map(plain)).toEqual(sent);
});

test("records have the time of their append if the topic says so", async ({ skip }) => {
  skip(version === "kfake", "kfake ignores message.timestamp.type");
  const topic = await createTopic("append-time", 1, { "message.timestamp.type": "LogAppendTime" });
  await using ottla = new Ottla({ bootstrap });
  const sent = await ottla.producer().sendAll(topic, samples("none").slice(1, 4));
  const timestamps = (await readAll(ottla, topic)).map(({ timestamp }) => timestamp);
  expect(timestamps).toEqual(sent.map(({ timestamp }) => timestamp));
  expect(Math.min(...timestamps)).toBeGreaterThanOrEqual(firstTimestamp);
});
