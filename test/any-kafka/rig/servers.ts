import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { downloads, fetchKafka } from "../../rigs/kafka/jars.ts";
import { KafkaCluster } from "../../rigs/kafka/kafka-cluster.ts";
import { SMALL_JVM } from "../../rigs/kafka/kafka-process.ts";
import { freePorts } from "../../rigs/ports.ts";

/** It has only classic groups and transactions v1. */
export const OLDEST_KAFKA = "3.9.1";
export const NEWEST_KAFKA = "4.4.0";

export interface Server extends AsyncDisposable {
  /** The variables by which the tests find the cluster. */
  readonly environment: Readonly<Record<string, string>>;
}

/** A small cluster that notices failures, cleans its logs and ends transactions within seconds. */
const settings = {
  "auto.create.topics.enable": "false",
  "background.threads": "2",
  "num.io.threads": "2",
  "num.network.threads": "1",
  "offsets.topic.num.partitions": "3",
  "transaction.state.log.num.partitions": "3",
  "broker.heartbeat.interval.ms": "500",
  "broker.session.timeout.ms": "4000",
  "replica.lag.time.max.ms": "5000",
  // A coordinator waits this long for a frozen broker to take the markers of a transaction.
  "request.timeout.ms": "5000",
  "group.min.session.timeout.ms": "1000",
  "group.consumer.heartbeat.interval.ms": "500",
  "group.consumer.min.heartbeat.interval.ms": "500",
  "group.consumer.session.timeout.ms": "10000",
  "group.consumer.min.session.timeout.ms": "1000",
  "transaction.abort.timed.out.transaction.cleanup.interval.ms": "500",
  "log.cleaner.backoff.ms": "500",
  "log.cleaner.dedupe.buffer.size": "4194304",
  "log.index.size.max.bytes": "65536",
  "log.initial.task.delay.ms": "500",
  "log.retention.check.interval.ms": "500",
  "replica.selector.class": "org.apache.kafka.common.replica.RackAwareReplicaSelector",
  "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SCRAM:SASL_PLAINTEXT",
  "listener.name.scram.sasl.enabled.mechanisms": "SCRAM-SHA-512",
  "listener.name.scram.scram-sha-512.sasl.jaas.config": "org.apache.kafka.common.security.scram.ScramLoginModule required;",
};

/** Starts three brokers. The tests run in other processes, so they kill and freeze the brokers through HTTP: `POST /kill/2`. */
export async function startApacheKafka(version: string): Promise<Server> {
  const jars = fetchKafka(version);
  const directory = await mkdtemp(join(tmpdir(), "ottla-any-kafka-"));
  const [controlPort, ...ports] = await freePorts(7);
  const scramAddresses = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
  const cluster = await KafkaCluster.start(jars, directory, 3, {
    jvm: SMALL_JVM,
    ports,
    settingsOf: (nodeId) => ({
      ...settings,
      "broker.rack": `rack-${nodeId}`,
      listeners: [
        `PLAINTEXT://127.0.0.1:${ports[2 * nodeId - 2]}`,
        `CONTROLLER://127.0.0.1:${ports[2 * nodeId - 1]}`,
        `SCRAM://${scramAddresses[nodeId - 1]}`,
      ].join(),
    }),
  });
  const actions: Readonly<Record<string, (nodeId: number) => unknown>> = {
    kill: (nodeId) => cluster.killNode(nodeId),
    start: (nodeId) => cluster.startNode(nodeId),
    freeze: (nodeId) => cluster.signalNode(nodeId, "SIGSTOP"),
    thaw: (nodeId) => cluster.signalNode(nodeId, "SIGCONT"),
  };
  let lastAction: Promise<unknown> = Promise.resolve();
  const control = createServer((request, response) => {
    const [, action = "", nodeId] = (request.url ?? "").split("/");
    lastAction = lastAction
      .then(() => actions[action]?.(Number(nodeId)))
      .then(
        () => response.end(),
        (error: unknown) => response.writeHead(500).end(String(error)),
      );
  }).listen(controlPort, "127.0.0.1");
  return {
    environment: {
      ANY_KAFKA: cluster.bootstrap,
      ANY_KAFKA_SCRAM: scramAddresses.join(),
      ANY_KAFKA_VERSION: version,
      ANY_KAFKA_CONTROL: `http://127.0.0.1:${controlPort}`,
    },
    async [Symbol.asyncDispose]() {
      control.close().closeAllConnections();
      await lastAction;
      await cluster[Symbol.asyncDispose]();
      await rm(directory, { recursive: true, force: true });
    },
  };
}

/** Builds and starts franz-go's imitation of Kafka. */
export async function startKfake(): Promise<Server> {
  const program = join(downloads, "kfake", "kfake");
  execFileSync("go", ["build", "-C", fileURLToPath(new URL("kfake", import.meta.url)), "-o", program, "."], { stdio: "inherit" });
  const child = spawn(program, { stdio: ["pipe", "pipe", "inherit"] });
  const exited = once(child, "exit");
  for await (const bootstrap of createInterface(child.stdout))
    return {
      environment: { ANY_KAFKA: bootstrap, ANY_KAFKA_VERSION: "kfake" },
      async [Symbol.asyncDispose]() {
        child.stdin.end();
        await exited;
      },
    };
  throw new Error("kfake ended before it printed its addresses");
}
