import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Ottla } from "@ottla/client";
import { type Logger, silentLogger } from "@ottla/host";
import { Node } from "@ottla/node";
import kafkajs from "kafkajs";
import { expect } from "vitest";
import { freePorts } from "../rigs/ports.ts";

const IDS = [1, 2, 3];
export const PARTITIONS = [0, 1, 2];

/** Three nodes, each of which leads a partition of `orders`, and a producer of the original kafkajs. */
export async function start(
  options: kafkajs.ProducerConfig = {},
  configs: Record<string, string> = {},
  clientOptions: Partial<kafkajs.KafkaConfig> = {},
) {
  const stack = new AsyncDisposableStack();
  const directory = await mkdtemp(join(tmpdir(), "ottla-cluster-"));
  stack.defer(() => rm(directory, { recursive: true, force: true }));
  const addresses = (await freePorts(6)).map((port) => `127.0.0.1:${port}`);
  const brokers = addresses.slice(3);
  const config = (id: number) => ({
    "node.id": id,
    "data.dir": join(directory, String(id)),
    "controller.quorum.voters": IDS.map((voter) => `${voter}@${addresses[voter - 1]}`).join(","),
    listeners: `PLAINTEXT://${brokers[id - 1]}`,
    "grpc.listeners": "127.0.0.1:0",
    "http.listeners": "",
  });
  const warnings: string[] = [];
  const logger: Logger = { ...silentLogger, warn: (_: object, text: string) => void warnings.push(text), child: () => logger };
  const nodes = await Promise.all(IDS.map((id) => Node.start({ config: config(id), logger })));
  stack.defer(async () => void (await Promise.all(nodes.map((node) => node.close()))));
  const ottla = stack.use(new Ottla({ bootstrap: nodes.flatMap(({ bootstrap }) => bootstrap), logger: silentLogger }));
  const replicasFrom = (first: number): number[] => IDS.map((_, at) => ((first + at) % 3) + 1);
  await ottla.admin().createTopic({ name: "orders", assignments: PARTITIONS.map(replicasFrom), configs });
  const kafka = new kafkajs.Kafka({ brokers, logLevel: kafkajs.logLevel.NOTHING, ...clientOptions });
  const producer = kafka.producer({ createPartitioner: kafkajs.Partitioners.DefaultPartitioner, ...options });
  stack.defer(() => producer.disconnect());
  let lastProducedTo = "";
  producer.on(producer.events.REQUEST, ({ payload }) => {
    if (payload.apiName === "Produce") lastProducedTo = payload.broker;
  });
  await producer.connect();
  const sent: string[] = [];
  /** Sends `count` records to each partition. */
  async function send(sender: Pick<kafkajs.Producer, "send"> = producer, acks = -1, count = 1): Promise<void> {
    const messages = PARTITIONS.flatMap((partition) =>
      Array.from({ length: count }, (_, at) => ({ partition, value: `${partition} ${String(sent.length + at).padStart(6, "0")}` })),
    );
    sent.push(...messages.map(({ value }) => value));
    await sender.send({ topic: "orders", messages, acks });
  }
  return {
    nodes,
    brokers,
    warnings,
    ottla,
    kafka,
    stack,
    producer,
    send,
    stopEntryBroker: async () => (nodes[brokers.indexOf(lastProducedTo)] as Node).close(),
    sent: () => sent.toSorted(),
    /** Runs `work` while `sendOne` is called without a pause. */
    async whileSending(sendOne: () => Promise<void>, work: () => Promise<unknown>): Promise<void> {
      const state = { isDone: false };
      await sendOne();
      const working = work().finally(() => (state.isDone = true));
      while (!state.isDone) await sendOne();
      await working;
      await sendOne();
    },
    /** Lets the broker at this position lead partition 0. */
    async moveLeader(to: number): Promise<void> {
      const place = { topic: "orders", partition: 0 };
      await ottla.admin().reassignPartitions([{ ...place, replicas: replicasFrom(to) }]);
      const leader = async (): Promise<unknown> => {
        await ottla.admin().electLeaders([place]);
        return (await ottla.admin().describeTopics(["orders"]))[0]?.partitions[0]?.leader;
      };
      await expect.poll(leader, { timeout: 60_000 }).toBe(to + 1);
    },
    /** The committed values, partition after partition. */
    async stored(): Promise<string[]> {
      const values = PARTITIONS.map((): string[] => []);
      await ottla
        .consumer({ group: crypto.randomUUID(), topics: ["orders"], offsetReset: "earliest", until: "end", isolation: "read_committed" })
        .run({ eachRecord: ({ partition, value }) => void values[partition]?.push(String(value)) });
      return values.flat();
    },
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}
