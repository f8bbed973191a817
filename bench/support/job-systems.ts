import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdir } from "node:fs/promises";
import { createRequire } from "node:module";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { Ottla } from "@ottla/client";
import { Kafka, logLevel } from "kafkajs";
import { ClusterProcesses } from "../../test/rigs/cluster-processes.ts";
import { freePort } from "../../test/rigs/ports.ts";
import { createKafkaTopic } from "./kafka-topic.ts";
import type { Subject } from "./kafka-subject.ts";
import { usage } from "./process-usage.ts";
import { untilTrue } from "../../test/support/wait.ts";

const workers = 10;
const concurrency = 100;
const idleSeconds = 20;

/** A queue with its servers, of which each job is done by one of ten workers. */
export interface JobSystem extends AsyncDisposable {
  add(count: number): Promise<void>;
  /** Lets the workers work until so many jobs are done, and their queue knows.
   * @param onJob called with the times at which each job was sent and received */
  work(count: number, onJob: (sentMs: number, receivedMs: number) => void): Promise<void>;
  /** The processor time of the servers while so many workers wait, in percent of a core. */
  idleCost(count: number): Promise<number>;
}

export async function ottlaJobs(nodes: 1 | 3, directory: string): Promise<JobSystem> {
  const cluster = await ClusterProcesses.start({ directory, nodes, settings: { "num.partitions": "6" } });
  const ottla = new Ottla({ bootstrap: cluster.bootstrap });
  await ottla.admin().createTopics([{ name: "jobs", partitions: 6 }]);
  const producer = ottla.producer({ lingerMs: 0 });
  const cpu = async (): Promise<number> =>
    (await Promise.all(cluster.running.map(({ pid }) => usage(pid)))).reduce((sum, { cpuSeconds }) => sum + cpuSeconds, 0);
  return {
    add: async (count) =>
      void (await producer.sendAll(
        "jobs",
        Array.from({ length: count }, () => ({ value: String(Date.now()) })),
      )),
    async work(count, onJob) {
      let done = 0;
      const consumers = Array.from({ length: workers }, () => ottla.consumer({ shareGroup: "workers", topics: ["jobs"] }));
      const enough = new Promise<void>((resolve) => {
        for (const consumer of consumers) consumer.onDone = () => void (++done === count && resolve());
      });
      const eachRecord = ({ value }: { readonly value: Buffer | null }): void => onJob(Number(value), Date.now());
      const running = consumers.map((consumer) => consumer.run({ concurrency, eachRecord }));
      await enough;
      await Promise.all(consumers.map((consumer) => consumer.close()));
      await Promise.all(running);
    },
    async idleCost(count) {
      const each = 50;
      const clients = Array.from({ length: count / each }, () => new Ottla({ bootstrap: cluster.bootstrap }));
      const admin = ottla.admin();
      // One client after the other: starting all at once blocks this process for so long that its connections break.
      for (const [index, client] of clients.entries()) {
        for (let at = 0; at < each; at += 1)
          void client.consumer({ shareGroup: "idle", topics: ["jobs"], offsetReset: "latest" }).run({ eachRecord: () => {} });
        await untilTrue(
          async () => (await admin.listGroups()).some(({ group, members }) => group === "idle" && members === (index + 1) * each),
          120_000,
          "the workers to join",
        );
      }
      const before = await cpu();
      await new Promise((resolve) => setTimeout(resolve, 1_000 * idleSeconds));
      const used = (await cpu()) - before;
      await Promise.all(clients.map((client) => client.close()));
      return (100 * used) / idleSeconds;
    },
    async [Symbol.asyncDispose]() {
      await ottla.close();
      await cluster[Symbol.asyncDispose]();
    },
  };
}

/** @param sync the setting appendfsync; null for Redis as it starts, which loses the last minutes of a machine that loses power */
export async function bullmq(peers: string, directory: string, sync: "always" | null): Promise<JobSystem> {
  const { Queue, Worker } = createRequire(join(peers, "package.json"))("bullmq");
  await mkdir(directory, { recursive: true });
  const port = await freePort();
  const persistence = sync === null ? [] : ["--appendonly", "yes", "--appendfsync", sync];
  const server = spawn("redis-server", ["--port", String(port), "--bind", "127.0.0.1", "--dir", directory, ...persistence], {
    stdio: "ignore",
  });
  const connection = { host: "127.0.0.1", port, maxRetriesPerRequest: null };
  const queue = new Queue("jobs", { connection, defaultJobOptions: { removeOnComplete: true } });
  await queue.waitUntilReady();
  return {
    async add(count) {
      const chunk = 1_000;
      for (let left = count; left > 0; left -= chunk)
        await queue.addBulk(Array.from({ length: Math.min(left, chunk) }, () => ({ name: "job", data: Date.now() })));
    },
    async work(count, onJob) {
      let done = 0;
      let finish = (): void => {};
      const enough = new Promise<void>((resolve) => (finish = resolve));
      const all = Array.from({ length: workers }, () => {
        const worker = new Worker("jobs", async ({ data }: { data: number }) => onJob(data, Date.now()), { connection, concurrency });
        worker.on("completed", () => void (++done === count && finish()));
        return worker;
      });
      await enough;
      await Promise.all(all.map((worker) => worker.close()));
    },
    idleCost: () => Promise.resolve(Number.NaN),
    async [Symbol.asyncDispose]() {
      await queue.close();
      await end(server);
    },
  };
}

/** One server with a quorum queue, to which it writes each message before it confirms it. */
export async function rabbitmq(peers: string, directory: string): Promise<JobSystem> {
  const amqp = createRequire(join(peers, "package.json"))("amqplib");
  await mkdir(directory, { recursive: true });
  const [port, distribution] = [await freePort(), await freePort()];
  const env = {
    ...process.env,
    RABBITMQ_NODENAME: `bench-${port}@localhost`,
    RABBITMQ_NODE_PORT: String(port),
    RABBITMQ_DIST_PORT: String(distribution),
    RABBITMQ_MNESIA_BASE: directory,
    RABBITMQ_LOG_BASE: directory,
    RABBITMQ_ENABLED_PLUGINS_FILE: join(directory, "plugins"),
    HOME: directory,
  };
  const server = spawn("/usr/lib/rabbitmq/bin/rabbitmq-server", [], { stdio: "ignore", env, detached: true });
  const open = (): Promise<unknown> => amqp.connect(`amqp://127.0.0.1:${port}`);
  await untilTrue(
    () =>
      open().then(
        () => true,
        () => false,
      ),
    60_000,
    "RabbitMQ to start",
  );
  // eslint-disable-next-line -- the types of amqplib are not installed here
  const connection = (await open()) as { createChannel(): Promise<any>; createConfirmChannel(): Promise<any>; close(): Promise<void> };
  const sender = await connection.createConfirmChannel();
  await sender.assertQueue("jobs", { durable: true, arguments: { "x-queue-type": "quorum" } });
  return {
    async add(count) {
      for (let at = 0; at < count; at += 1) sender.sendToQueue("jobs", Buffer.from(String(Date.now())), { persistent: true });
      await sender.waitForConfirms();
    },
    async work(count, onJob) {
      let done = 0;
      let finish = (): void => {};
      const enough = new Promise<void>((resolve) => (finish = resolve));
      const channels = await Promise.all(Array.from({ length: workers }, () => connection.createChannel()));
      for (const channel of channels) {
        await channel.prefetch(concurrency);
        await channel.consume("jobs", (message: { readonly content: Buffer }) => {
          onJob(Number(message.content), Date.now());
          channel.ack(message);
          if (++done === count) finish();
        });
      }
      await enough;
      await Promise.all(channels.map((channel) => channel.close()));
    },
    idleCost: () => Promise.resolve(Number.NaN),
    async [Symbol.asyncDispose]() {
      await connection.close();
      if (server.pid !== undefined) process.kill(-server.pid);
      await once(server, "exit");
    },
  };
}

/** Java's share consumers, on Kafka or on Ottla.
 * @param libs the jars of Kafka 4.4 */
export async function javaWorkers(libs: string, starting: Promise<Subject>): Promise<JobSystem> {
  const subject = await starting;
  await createKafkaTopic(subject.bootstrap, "jobs", 6, subject.topicConfigs);
  const producer = new Kafka({ brokers: [subject.bootstrap], logLevel: logLevel.NOTHING }).producer();
  await producer.connect();
  const program = join(import.meta.dirname, "KafkaWorkers.java");
  const child = spawn("java", ["-cp", `${libs}/*`, program, subject.bootstrap, "jobs"], { stdio: ["pipe", "pipe", "ignore"] });
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  return {
    async add(count) {
      const chunk = 1_000;
      for (let left = count; left > 0; left -= chunk) {
        const messages = Array.from({ length: Math.min(left, chunk) }, () => ({ value: String(Date.now()) }));
        await producer.send({ topic: "jobs", acks: -1, messages });
      }
    },
    async work(count, onJob) {
      child.stdin.write(`${count}\n`);
      for (;;) {
        const { value, done } = await lines.next();
        if (done === true) throw new Error("Java's workers have ended");
        if (value === "") return;
        const [sentMs = 0, receivedMs = 0] = value.split(" ").map(Number);
        onJob(sentMs, receivedMs);
      }
    },
    idleCost: () => Promise.resolve(Number.NaN),
    async [Symbol.asyncDispose]() {
      await producer.disconnect();
      child.stdin.end();
      await end(child);
      await subject[Symbol.asyncDispose]();
    },
  };
}

async function end(server: ChildProcess): Promise<void> {
  server.kill();
  if (server.exitCode === null) await once(server, "exit");
}
