import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Ottla } from "@ottla/client";
import { kafka } from "@ottla/protocol";
import { expect, onTestFinished, test, type TestContext } from "vitest";
import { type ClusterOptions, ClusterProcesses } from "../../rigs/cluster-processes.ts";
import { freePort } from "../../rigs/ports.ts";
import { untilEqual } from "../rig/until.ts";
import { KafkaWire } from "../rig/wire.ts";
import { DelayingProxy } from "./v1/delaying-proxy.ts";
import { clientsV1, committedBy, PARTITIONS, ProducerProgram, type Step } from "./v1/producers.ts";

const [begin, commit, abort] = [{ op: "begin" }, { op: "commit" }, { op: "abort" }] as const;
const write = (partition: number, value: string): Step => ({ op: "write", partition, value });
const offset = (next: number): Step => ({ op: "offset", offset: next });

async function startCluster({ skip }: TestContext, options: Omit<ClusterOptions, "directory">): Promise<ClusterProcesses> {
  if ((process.env["COMPAT_KAFKA"] ?? process.env["COMPAT_AGAINST"]) !== undefined) skip("it starts nodes of Ottla");
  const directory = await mkdtemp(join(tmpdir(), "ottla-compat-"));
  onTestFinished(() => rm(directory, { recursive: true, force: true }));
  return ClusterProcesses.start({ directory, ...options });
}

/** Waits until every broker knows which nodes run, because kafkajs fails on any cluster if it is sent to a dead coordinator. */
async function untilSettled(cluster: ClusterProcesses): Promise<void> {
  const running = cluster.nodeIds.filter((nodeId) => cluster.isRunning(nodeId));
  for (const nodeId of running) {
    await using wire = await KafkaWire.connect(cluster.kafkaBootstrap[nodeId - 1] ?? "");
    await untilEqual(async () => {
      const { topics } = await wire.ask(kafka.apis.metadata, 1, { topics: null });
      const inSyncSets = topics.flatMap(({ partitions }) => partitions.map(({ isrNodes }) => isrNodes));
      return inSyncSets.length > 0 && inSyncSets.every((nodeIds) => nodeIds.toSorted().join() === running.join());
    }, true);
  }
}

test.for(clientsV1.filter(({ retries }) => retries))(
  "late requests of $name do not act on its next transaction",
  async (client, context) => {
    const whyNot = client.whyNot();
    if (whyNot !== null) context.skip(whyNot);
    const port = await freePort();
    await using cluster = await startCluster(context, { nodes: 1, settings: { "advertised.listeners": `PLAINTEXT://127.0.0.1:${port}` } });
    await using proxy = new DelayingProxy(port, Number(cluster.kafkaBootstrap[0]?.split(":")[1]));
    await using ottla = new Ottla({ bootstrap: cluster.bootstrap });
    await ottla.admin().createTopic({ name: client.name, partitions: PARTITIONS });
    await using producer = new ProducerProgram(client, `127.0.0.1:${port}`);
    await producer.take(begin, write(0, "first"), offset(1), commit, begin, write(0, "cancelled"));
    const [lateOffset] = await Promise.all([proxy.holdNext(kafka.apis.txnOffsetCommit.key), producer.take(offset(30))]);
    const [lateAbort] = await Promise.all([proxy.holdNext(kafka.apis.endTxn.key), producer.take(abort)]);
    await producer.take(begin, write(1, "debit"), offset(2));
    await lateOffset();
    await lateAbort();
    await producer.take(write(2, "credit"), commit);
    expect(await committedBy(ottla, client)).toEqual({ values: ["credit", "debit", "first"], offset: 2 });
  },
);

test(
  "clients with transactions v1 get no error when each node fails and restarts during a transaction",
  { timeout: 200_000 },
  async (context) => {
    const clients = clientsV1.filter((client) => client.whyNot() === null);
    for (const client of clientsV1) if (!clients.includes(client)) console.log(`Without ${client.name}: ${client.whyNot()}`);
    await using cluster = await startCluster(context, { nodes: 3 });
    await using ottla = new Ottla({ bootstrap: cluster.bootstrap });
    await ottla.admin().createTopics(clients.map(({ name }) => ({ name, partitions: PARTITIONS })));
    const producers = clients.map((client) => new ProducerProgram(client, cluster.kafkaBootstrap.join(",")));
    onTestFinished(async () => void (await Promise.all(producers.map((producer) => producer[Symbol.asyncDispose]()))));
    const takeAll = (...steps: Step[]): Promise<unknown> => Promise.all(producers.map((producer) => producer.take(...steps)));
    const values: string[] = [];
    const writeEverywhere = (value: string): Step[] =>
      Array.from({ length: PARTITIONS }, (_, partition) => write(partition, `${value}-${partition}`));
    for (const nodeId of cluster.nodeIds)
      for (const event of ["killNode", "startNode"] as const) {
        const steps = writeEverywhere(`${event}-${nodeId}`);
        values.push(...steps.flatMap((step) => (step.op === "write" ? [step.value] : [])));
        await takeAll(begin, ...steps, offset(values.length));
        await cluster[event](nodeId);
        await untilSettled(cluster);
        await takeAll(commit, begin, write(0, "cancelled"), offset(0), abort);
      }
    for (const client of clients) expect(await committedBy(ottla, client)).toEqual({ values: values.toSorted(), offset: values.length });
  },
);
