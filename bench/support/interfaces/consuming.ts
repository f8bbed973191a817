import type { Consumer, ConsumerRecord, RunOptions } from "@ottla/client";
import { Kafka as DropIn, logLevel } from "@ottla/kafkajs";
import type { Kafka } from "kafkajs";
import { parseOrder, type TextRecord } from "./orders.ts";
import { type Entry, FIRST_TIMESTAMP, reads, type Side, type Trial } from "./trial.ts";

const COUNTS = [100, 50_000] as const;
const LOOP = "a loop over batches()";

export function member({ ottla, id, count }: Trial, topic: string): Consumer<ConsumerRecord> {
  return ottla.consumer({ group: id, topics: [topic], count });
}

function runs(options: (see: (value: unknown) => void) => RunOptions<ConsumerRecord>): Side {
  return reads((trial, topic, see) => member(trial, topic).run(options(see)));
}

const loop = reads(async (trial, topic, see) => {
  for await (const { records } of member(trial, topic).batches()) for (const { value } of records) see(value);
});

/** The time ends with the last record, because kafkajs waits for its open fetch when it disconnects. */
function eachMessage(client: (trial: Trial) => Kafka): Side {
  return reads(async (trial, topic, see) => {
    const consumer = await trial.connected(client(trial).consumer({ groupId: trial.id, maxWaitTimeInMs: 50 }));
    await consumer.subscribe({ topic, fromBeginning: true });
    const { promise, resolve } = Promise.withResolvers<void>();
    let left = trial.count;
    await consumer.run({
      async eachMessage({ message }) {
        see(message.value);
        if (--left === 0) resolve();
      },
    });
    await promise;
  });
}

/** Writes the results of each 5,000 records in one transaction, together with the offsets. */
export async function transactionalLoop(
  trial: Trial,
  from: string,
  to: string,
  change: (record: ConsumerRecord) => TextRecord | null,
): Promise<void> {
  await using consumer = trial.ottla.consumer({ group: trial.id, topics: [from], autoCommit: false });
  await using producer = trial.ottla.producer({ transactionalId: trial.id });
  const offsets = new Map<number, number>();
  let [results, left, uncommitted] = [[] as TextRecord[], trial.count, 0];
  for await (const { partition, records } of consumer.batches()) {
    for (const record of records) {
      const result = change(record);
      if (result !== null) results.push(result);
      offsets.set(partition, record.offset + 1);
    }
    left -= records.length;
    uncommitted += records.length;
    if (left > 0 && uncommitted < 5_000) continue;
    await producer.transaction(async (tx) => {
      await tx.sendAll(to, results);
      await tx.commitOffsets(
        consumer,
        [...offsets].map(([partition, offset]) => ({ topic: from, partition, offset })),
      );
    });
    if (left === 0) return;
    [results, uncommitted] = [[], 0];
    offsets.clear();
  }
}

function copies(work: (trial: Trial, from: string, to: string) => Promise<unknown>): Side {
  return async (trial) => {
    const [from, to] = [await trial.input(), await trial.topic()];
    await trial.time(() => work(trial, from, to));
    return trial.stored(to);
  };
}

function copyOf({ key, value }: ConsumerRecord): TextRecord {
  return { key: String(key), value: String(value) };
}

function failsForSome({ value }: ConsumerRecord): void {
  if (parseOrder(value).id % 100 === 0) throw new Error("This order cannot be shipped");
}

/** A side that reads the newer half of a topic. */
function rewinds(start: (trial: Trial, topic: string, timestamp: number, count: number) => Promise<Consumer<ConsumerRecord>>): Side {
  return async (trial) => {
    const [topic, skipped] = [await trial.timedInput(), trial.count >> 1];
    const records = await trial.time(async () =>
      Array.fromAsync(await start(trial, topic, FIRST_TIMESTAMP + skipped, trial.count - skipped)),
    );
    return records.map(({ value }) => String(value));
  };
}

/** Writes a topic, and reads the latest value of each key. The benchmark `compaction` times the work in the background. */
function latestValues(policy: string): Side {
  return async (trial) => {
    const [topic, records] = [await trial.topic({ "cleanup.policy": policy }), trial.records()];
    const current = new Map<string, unknown>();
    await trial.time(async () => {
      await trial.ottla.producer().sendAll(topic, records);
      for await (const { key, value } of trial.ottla.consumer({ assign: [topic], until: "end" })) current.set(String(key), value);
    });
    return [...current.values()].map(String);
  };
}

const kafkajs = eachMessage((trial) => trial.kafkajs());
const eachRecord = runs((see) => ({ eachRecord: async ({ value }) => see(value) }));

export const consuming: Entry[] = [
  { name: "consumer: eachRecord", beside: "kafkajs", counts: COUNTS, ours: eachRecord, plain: kafkajs },
  {
    name: "consumer: eachBatch",
    beside: LOOP,
    counts: COUNTS,
    ours: runs((see) => ({ eachBatch: ({ records }) => records.forEach(({ value }) => see(value)) })),
    plain: loop,
  },
  {
    name: "consumer: for await",
    beside: LOOP,
    counts: COUNTS,
    ours: reads(async (trial, topic, see) => {
      for await (const { value } of member(trial, topic)) see(value);
    }),
    plain: loop,
  },
  {
    name: "consumer: filled batches",
    beside: LOOP,
    counts: COUNTS,
    ours: runs((see) => ({
      batch: { records: 10_000, waitMs: 5_000 },
      eachBatch: ({ records }) => records.forEach(({ value }) => see(value)),
    })),
    plain: loop,
  },
  {
    name: "consumer: concurrency by key",
    beside: LOOP,
    counts: COUNTS,
    ours: runs((see) => ({ concurrency: 8, order: "key", eachRecord: async ({ value }) => see(value) })),
    plain: loop,
  },
  {
    name: "consumer: without a group, to the end",
    beside: "kafkajs",
    counts: COUNTS,
    ours: reads(async ({ ottla }, topic, see) => {
      for await (const { value } of ottla.consumer({ assign: [topic], until: "end" })) see(value);
    }),
    plain: kafkajs,
  },
  {
    name: "consumer: redeliver after 100 records",
    beside: LOOP,
    counts: [100, 20_000],
    ours: reads(async ({ ottla, id, count }, topic, see) => {
      const consumer = ottla.consumer({ group: id, topics: [topic] });
      let left = count;
      for await (const { records } of consumer.batches()) {
        for (const { value } of records.slice(0, 100)) see(value);
        left -= Math.min(100, records.length);
        if (left === 0) break;
        if (records[100] !== undefined) consumer.redeliver(records[100]);
      }
    }),
    plain: loop,
  },
  {
    name: "consumer: seek to a time",
    beside: "listOffsets and a new consumer",
    counts: [100, 20_000],
    ours: rewinds(async (trial, topic, timestamp, count) => {
      const consumer = trial.ottla.consumer({ assign: [topic], count });
      await Promise.all(trial.partitionsOf(topic).map((partition) => consumer.seek(partition, { timestamp })));
      return consumer;
    }),
    plain: rewinds(async (trial, topic, timestamp, count) => {
      const starts = await trial.ottla.admin().listOffsets(trial.partitionsOf(topic).map((each) => ({ ...each, at: timestamp })));
      return trial.ottla.consumer({
        assign: starts.filter(({ offset }) => offset >= 0).map(({ partition, offset }) => ({ topic, partition, offset })),
        count,
      });
    }),
  },
  {
    name: "consumer: a compacted topic, written and read",
    beside: "a topic that is not compacted",
    counts: [100, 20_000],
    ours: latestValues("compact"),
    plain: latestValues("delete"),
  },
  {
    name: "consumer: 1% dead letters",
    beside: "a loop that sends what fails",
    counts: [100, 10_000],
    ours: copies((trial, from, deadLetterTopic) =>
      member(trial, from).run({ retry: { attempts: 1 }, deadLetterTopic, eachRecord: failsForSome }),
    ),
    plain: copies(async (trial, from, to) => {
      const producer = trial.ottla.producer();
      for await (const record of member(trial, from))
        try {
          failsForSome(record);
        } catch {
          await producer.send(to, copyOf(record));
        }
    }),
  },
  {
    name: "consumer: runExactlyOnce",
    beside: "a loop of transactions",
    counts: [100, 20_000],
    ours: copies((trial, from, to) => member(trial, from).runExactlyOnce({ eachRecord: (record, tx) => void tx.send(to, copyOf(record)) })),
    plain: copies((trial, from, to) => transactionalLoop(trial, from, to, copyOf)),
  },
  {
    name: "consumer: runExactlyOnce, sends returned",
    beside: "a loop of transactions",
    counts: [100, 1_000],
    ours: copies((trial, from, to) => member(trial, from).runExactlyOnce({ eachRecord: (record, tx) => tx.send(to, copyOf(record)) })),
    plain: copies((trial, from, to) => transactionalLoop(trial, from, to, copyOf)),
  },
  {
    name: "drop-in: eachMessage",
    beside: "kafkajs",
    counts: COUNTS,
    ours: eachMessage((trial) => new DropIn({ brokers: trial.node.kafkaBootstrap, logLevel: logLevel.NOTHING })),
    plain: kafkajs,
  },
];
