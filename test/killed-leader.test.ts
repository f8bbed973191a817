// The one test of `npm test` with real processes, disks and sockets, and a client that is not ours.
import { Ottla } from "@ottla/client";
import { Kafka, logLevel, Partitioners } from "kafkajs";
import { expect, onTestFinished, test } from "vitest";
import { temporaryDirectory } from "./command/ottla.ts";
import { ClusterProcesses } from "./rigs/cluster-processes.ts";
import { readAsGroup } from "./upgrade/read-as-group.ts";

const topic = "orders";
const values = Array.from({ length: 200 }, (_, at) => `order ${at}`);

test("kafkajs writes through the death of a partition's leader, and a group reads each record once and in order", async () => {
  await using directory = await temporaryDirectory();
  await using nodes = await ClusterProcesses.start({ directory: directory.path });
  await using ottla = new Ottla({ bootstrap: nodes.bootstrap });
  await ottla.admin().createTopic({ name: topic, partitions: 1, replicationFactor: 3 });
  const [described] = await ottla.admin().describeTopics([topic]);
  const leader = described!.partitions[0]!.leader;
  const kafka = new Kafka({ brokers: nodes.kafkaBootstrap, logLevel: logLevel.NOTHING });
  const producer = kafka.producer({ idempotent: true, createPartitioner: Partitioners.DefaultPartitioner });
  onTestFinished(() => producer.disconnect());
  await producer.connect();

  for (const [at, value] of values.entries()) {
    const sending = producer.send({ topic, messages: [{ value }] });
    if (at === values.length / 2) await nodes.killNode(leader);
    await sending;
  }

  expect(nodes.running.map(({ hasEnded }) => hasEnded)).toEqual([false, false]);
  expect(await readAsGroup(nodes.kafkaBootstrap, topic, [values.length])).toEqual([values]);
});
