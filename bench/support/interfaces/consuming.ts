import type { Consumer, ConsumerRecord, RunOptions } from "@ottla/client";
import { Kafka as DropIn, logLevel } from "@ottla/kafkajs";
import type { Kafka } from "kafkajs";
import { parseOrder, type TextRecord } from "./orders.ts";
import { type Entry, reads, type Side, type Trial } from "./trial.ts";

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
