// A second move, of topics in the states that production has and a rehearsal lacks.
import assert from "node:assert/strict";
import { isDeepStrictEqual } from "node:util";
import { Kafka, logLevel } from "kafkajs";
import { untilAnswered } from "../../compat/rig/until.ts";
import { PATIENCE_MS } from "../../rigs/programs.ts";
import { type Cluster, PARTITIONS } from "./clusters.ts";
import { readStatus, runCommand, startCommand, untilReady } from "./command.ts";
import { dump } from "./dump.ts";
import { type Move, print } from "./move.ts";

const TOPICS = ["logs", "payments", "clicks", "jobs"];
/** Kafka's start offset stays before the worker's last poll. */
const JOBS_PER_POLL = 20;
const IDLE_WAIT_MS = 500;

export async function moveThroughIncidents(whole: Move, hasShareGroups: boolean): Promise<void> {
  const move = { ...whole, topics: TOPICS };
  const { kafka, ottla } = move;
  await kafka.client.admin().createTopics([
    { name: "logs", partitions: PARTITIONS, configs: { "segment.ms": "1000", "retention.ms": "20000" } },
    { name: "payments", partitions: 1 },
    { name: "clicks", assignments: [[1, 2]], configs: { "unclean.leader.election.enable": "true", "min.insync.replicas": "1" } },
    { name: "jobs", partitions: 1 },
  ]);
  print("the first copy of a topic at its retention");
  await writeLogsPast(move, kafka, 0);
  const mirror = startCommand(move, "start");
  await writeLogsPast(move, ottla, (await startOfLogs(kafka)) + 10);
  await kafka.client.admin().alterConfigs([{ resource: { topic: "logs" }, set: { "retention.ms": "-1" } }]);
  await untilCopied(move, "logs");

  await hangTransaction(move);
  await checkIdleKafkajs(move);
  await electUncleanly(move, { leader: 1, follower: 2 });
  await electUncleanly(move, { leader: 2, follower: 1 });
  if (hasShareGroups) await moveJobs(move);

  await runCommand(move, "verify");
  await runCommand(move, "finish");
  await mirror.stop();
  for (const topic of TOPICS) assert.deepEqual(await dump(ottla, topic), await dump(kafka, topic), `The copy of ${topic} differs`);
}

/** Writes to Kafka until retention has moved the topic's start in `cluster` past an offset. */
async function writeLogsPast({ kafka, programs }: Move, cluster: Cluster, offset: number): Promise<void> {
  await using producer = kafka.client.producer();
  await programs.until(`${cluster.name} to delete logs`, async () => {
    await producer.sendAll(
      "logs",
      Array.from({ length: PARTITIONS }, (_, partition) => ({ partition, value: "line" })),
    );
    return (await cluster.client.admin().listTopics()).includes("logs") && (await startOfLogs(cluster)) > offset;
  });
}

async function startOfLogs({ client }: Cluster): Promise<number> {
  const [start] = await untilAnswered(() => client.admin().listOffsets([{ topic: "logs", partition: 0, at: "earliest" }]));
  assert.ok(start);
  return start.offset;
}

/** Leaves a partition that ends in a marker. */
async function hangTransaction(move: Move): Promise<void> {
  print("a transaction hangs");
  const { kafka, ottla, programs } = move;
  await using producer = kafka.client.producer({ transactionalId: "hanging", transactionTimeoutMs: 600_000 });
  await producer.transaction(async (transaction) => {
    await transaction.send("payments", { value: "inside" });
    await send(kafka, "payments", ["behind"]);
    await programs.until("the status to name the transaction", async () =>
      (await readStatus(move)).blockers.some((text) => /payments.*open transaction/.test(text)),
    );
    assert.deepEqual(await dump(ottla, "payments", "read_uncommitted"), []);
  });
  await untilCopied(move, "payments");
}

/** A fetch at the end of a partition waits, so a slow machine only lowers the count. */
async function checkIdleKafkajs({ ottla, programs }: Move): Promise<void> {
  const client = new Kafka({ brokers: ottla.kafkaBootstrap.split(","), logLevel: logLevel.NOTHING, connectionTimeout: 10_000 });
  const consumer = client.consumer({ groupId: "idle", maxWaitTimeInMs: IDLE_WAIT_MS });
  const values: string[] = [];
  const fetchTimesMs: number[] = [];
  consumer.on(consumer.events.FETCH, ({ payload }) => void fetchTimesMs.push(payload.duration));
  try {
    await consumer.subscribe({ topics: ["payments"], fromBeginning: true });
    await consumer.run({ eachMessage: async ({ message }) => void values.push(String(message.value)) });
    await programs.until("kafkajs to be idle", () => values.length >= 2 && fetchTimesMs.length >= 30);
  } finally {
    await consumer.disconnect();
  }
  assert.deepEqual(values, ["inside", "behind"]);
  const immediate = fetchTimesMs.filter((ms) => ms < IDLE_WAIT_MS / 2).length;
  print(`an idle kafkajs consumer: ${immediate} of ${fetchTimesMs.length} fetches have not waited`);
  assert.ok(immediate < 10, "kafkajs spins at the end of a mirror");
}

/** Kafka replaces a copied record, and the operator follows the status's advice. */
async function electUncleanly(move: Move, { leader, follower }: { leader: number; follower: number }): Promise<void> {
  print(`an unclean election of node ${follower}`);
  const { kafka, ottla, programs } = move;
  await kafka.nodes.killNode(follower);
  await send(kafka, "clicks", ["lost"]);
  await untilCopied(move, "clicks");
  await kafka.nodes.killNode(leader);
  await kafka.nodes.startNode(follower);
  await send(kafka, "clicks", ["kept"]);
  await kafka.nodes.startNode(leader);
  await programs.until("the mirror to stop the topic", async () =>
    (await readStatus(move)).topics.some(({ topic, state }) => topic === "clicks" && state === "stopped"),
  );
  assert.equal((await dump(ottla, "clicks")).at(-1)?.value, "lost");
  await ottla.client.admin().deleteTopics(["clicks"]);
  await untilCopied(move, "clicks");
  await programs.until("all replicas to be in sync", async () =>
    (await kafka.client.admin().describeTopics(TOPICS))
      .flatMap(({ partitions }) => partitions)
      .every(({ inSyncReplicas, replicas }) => inSyncReplicas.length === replicas.length),
  );
}

async function moveJobs(move: Move): Promise<void> {
  const { kafka, ottla, applications } = move;
  const named = (name: string, count: number): string[] => Array.from({ length: count }, (_, at) => `${name}-${at}`);
  await kafka.client.admin().alterGroupConfigs("workers", { "share.auto.offset.reset": "earliest" });
  await send(kafka, "jobs", named("done", 200));
  await applications.work(kafka, 199);
  await untilReady(move, ["workers"]);
  assert.equal((await ottla.client.admin().shareProgress("workers"))[0]?.left, 0, "A group without lag has jobs left in Ottla");
  await send(kafka, "jobs", named("waiting", 5));
  await untilReady(move, ["workers"]);
  const got = await applications.work(ottla, 204);
  assert.deepEqual(got.slice(-5), named("waiting", 5));
  assert.ok(got.length - 5 <= JOBS_PER_POLL, `Finished jobs have run again: ${got.join()}`);
  print(`a share group has run its 5 waiting jobs in Ottla, and ${got.length - 5} of its 200 finished ones`);
}

async function send({ client }: Cluster, topic: string, values: readonly string[]): Promise<void> {
  await using producer = client.producer({ deliveryTimeoutMs: PATIENCE_MS });
  for (const value of values) await producer.send(topic, { value });
}

function untilCopied(move: Move, name: string): Promise<void> {
  return move.programs.until(`the copy of ${name}`, async () => {
    const isComplete = (await readStatus(move)).topics.some(({ topic, state, lag }) => topic === name && state === "copying" && lag === 0);
    return isComplete && isDeepStrictEqual(await dump(move.ottla, name), await dump(move.kafka, name));
  });
}
