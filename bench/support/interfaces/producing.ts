import { Kafka as DropIn, logLevel } from "@ottla/kafkajs";
import { CompressionTypes, Partitioners, type Producer, type ProducerConfig } from "kafkajs";
import { chunks } from "./orders.ts";
import { type Entry, type Side, type Trial, writes } from "./trial.ts";

/** kafkajs sends each call as one request, so a program must divide a large input itself. */
const BATCH = 2_000;
const TRANSACTION = 10;

function kafkajsProducer(trial: Trial, config: ProducerConfig = {}): Promise<Producer> {
  return trial.connected(trial.kafkajs().producer({ createPartitioner: Partitioners.DefaultPartitioner, ...config }));
}

function kafkajsSends(size: number, compression = CompressionTypes.None): Side {
  return writes(async (trial, topic, records) => {
    const producer = await kafkajsProducer(trial);
    return async () => {
      for (const messages of chunks(records, size)) await producer.send({ topic, messages, compression });
    };
  });
}

const sendAll = writes(
  ({ ottla }, topic, records) =>
    () =>
      ottla.producer().sendAll(topic, records),
);

export const producing: Entry[] = [
  {
    name: "producer: send, each awaited",
    beside: "kafkajs",
    counts: [10, 300],
    ours: writes(({ ottla }, topic, records) => async () => {
      const producer = ottla.producer();
      for (const record of records) await producer.send(topic, record);
    }),
    plain: kafkajsSends(1),
  },
  {
    name: "producer: send, all at once",
    beside: "sendAll",
    counts: [100, 20_000],
    ours: writes(({ ottla }, topic, records) => () => {
      const producer = ottla.producer();
      return Promise.all(records.map((record) => producer.send(topic, record)));
    }),
    plain: sendAll,
  },
  { name: "producer: sendAll", beside: "kafkajs", counts: [100, 20_000], ours: sendAll, plain: kafkajsSends(BATCH) },
  {
    name: "producer: sendAll with gzip",
    beside: "kafkajs",
    counts: [100, 20_000],
    ours: writes(
      ({ ottla }, topic, records) =>
        () =>
          ottla.producer({ compression: "gzip" }).sendAll(topic, records),
    ),
    plain: kafkajsSends(BATCH, CompressionTypes.GZIP),
  },
  {
    name: "producer: sendAll in Kafka's protocol",
    beside: "kafkajs",
    counts: [100, 20_000],
    ours: writes(async (trial, topic, records) => {
      const ottla = trial.client({ bootstrap: trial.node.kafkaBootstrap, protocol: "kafka" });
      await ottla.connect();
      return () => ottla.producer().sendAll(topic, records);
    }),
    plain: kafkajsSends(BATCH),
  },
  {
    name: "producer: transaction",
    beside: "kafkajs",
    counts: [TRANSACTION, 30 * TRANSACTION],
    ours: writes(({ ottla, id }, topic, records) => async () => {
      const producer = ottla.producer({ transactionalId: id });
      for (const some of chunks(records, TRANSACTION)) await producer.transaction((tx) => tx.sendAll(topic, some));
    }),
    plain: writes(async (trial, topic, records) => {
      const producer = await kafkajsProducer(trial, { transactionalId: trial.id, idempotent: true, maxInFlightRequests: 1 });
      return async () => {
        for (const messages of chunks(records, TRANSACTION)) {
          const tx = await producer.transaction();
          await tx.send({ topic, messages });
          await tx.commit();
        }
      };
    }),
  },
  {
    name: "drop-in: send",
    beside: "kafkajs",
    counts: [100, 20_000],
    ours: writes(async (trial, topic, records) => {
      const producer = await trial.connected(new DropIn({ brokers: trial.node.kafkaBootstrap, logLevel: logLevel.NOTHING }).producer());
      return async () => {
        for (const messages of chunks(records, BATCH)) await producer.send({ topic, messages });
      };
    }),
    plain: kafkajsSends(BATCH),
  },
];
