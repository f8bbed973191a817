import { setTimeout as delay } from "node:timers/promises";
import { type Anomaly, check } from "@ottla/simulator";
import { seeded } from "../support/seeded.ts";
import { allInSync } from "../rigs/faulty/in-sync.ts";
import { Load, LOAD_GROUP } from "../fault/load.ts";
import type { ManualSteps } from "../support/manual-steps.ts";
import { Compose } from "./compose.ts";
import { runRestore } from "./restore-run.ts";
import { runTool } from "../compat/rig/run-tool.ts";

export interface ComposeRun {
  readonly seed: number;
  readonly rounds: number;
  /** Null leaves out the backup and the restore. */
  readonly manual: ManualSteps | null;
  print(line: string): void;
}

export interface ComposeOutcome {
  readonly acknowledged: number;
  readonly unknown: number;
  readonly anomalies: readonly Anomaly[];
}

type Trouble = (compose: Compose, node: number, ms: number) => Promise<string>;

const troubles: readonly Trouble[] = [
  async (compose, node, ms) => {
    await compose.kill(node);
    await delay(ms);
    await compose.start(node);
    return `docker kill of node ${node}`;
  },
  async (compose, node, ms) => {
    await compose.pause(node);
    await delay(ms);
    await compose.unpause(node);
    return `docker pause of node ${node} for ${(ms / 1000).toFixed(1)} s`;
  },
  async (compose, node, ms) => {
    await compose.disconnect(node);
    await delay(ms);
    await compose.connect(node);
    return `docker network disconnect of node ${node} for ${(ms / 1000).toFixed(1)} s`;
  },
  async (compose, node) => {
    await compose.emptyVolume(node);
    return `volume of node ${node} removed`;
  },
  async (compose) => {
    for (const node of [1, 2, 3]) {
      await compose.recreate(node);
      await untilHealthy(compose, node);
    }
    return "all containers recreated, one after the other";
  },
];

const topic = "compose";
const kafkaTopic = "compose-kafka";
const partitions = 6;
const nodes = 3;
const withinMs = 120_000;

/** docker-compose.yml under load from the host, trouble after trouble; at the end every acknowledged record is looked for. */
export async function runCompose({ seed, rounds, manual, print }: ComposeRun): Promise<ComposeOutcome> {
  const random = seeded(seed);
  await using compose = await Compose.up("docker-compose.yml");
  await using load = new Load(compose.bootstrap, topic, partitions);
  await allInSync(load.ottla, nodes, withinMs);
  await load.ottla.admin().createTopic({ name: topic, partitions, replicationFactor: nodes });
  load.start(2, 100, 400, { commitPauseMs: 100 });
  await load.progress(500);
  const inside = await compose.inside("cluster", "check", "--bootstrap", "ottla-2:9093");
  if (!/ottla-1:9093 +broker 1 +answers/.test(inside)) throw new Error(`From another container:\n${inside}`);
  print("The nodes answer the host at localhost and another container by name");
  await load.ottla.admin().createTopic({ name: kafkaTopic, partitions: nodes, replicationFactor: nodes });
  await talkKafka(compose, kafkaTopic, "before");
  print("Kafka's clients write and read at localhost:9092 and in another container");
  for (let round = 1; round <= rounds; round += 1) {
    const trouble = troubles[(round - 1) % troubles.length];
    if (!trouble) throw new Error("There is no trouble");
    const { acknowledged } = load;
    load.takeLongestGapMs();
    const told = await trouble(compose, 1 + random(nodes), 1_000 + random(7_000));
    await load.progress(100);
    await allInSync(load.ottla, nodes, withinMs);
    for (const node of [1, 2, 3]) await untilHealthy(compose, node);
    print(
      `round ${round}/${rounds}: ${told}: ${load.acknowledged - acknowledged} acknowledged, longest gap ${(load.takeLongestGapMs() / 1000).toFixed(2)} s, all in sync and healthy`,
    );
  }
  await talkKafka(compose, kafkaTopic, "after");
  print("Kafka's clients write and read after it all");
  await load.stop();
  const drains = await load.drain();
  await load.ottla.close();
  if (manual !== null) print(await runRestore(compose, manual, LOAD_GROUP));
  const unknown = load.events.filter((event) => event.kind === "send" && event.outcome === "unknown").length;
  return { acknowledged: load.acknowledged, unknown, anomalies: check(load.events, drains) };
}

/** Waits until the engine reports that the node is healthy. @throws Error after two minutes */
export async function untilHealthy(compose: Compose, node: number): Promise<void> {
  const deadlineMs = performance.now() + withinMs;
  for (let health = await compose.health(node); health !== "healthy"; health = await compose.health(node)) {
    if (performance.now() > deadlineMs) throw new Error(`Node ${node} is ${health} after ${withinMs / 1000} s`);
    await delay(250);
  }
}

const recordsPerClient = 50;

/** Kafka's clients write through 9092, one on the host and one in a container of its own, and the one on the host reads what both wrote.
 * @param time goes into what they write
 * @throws Error when an address they are told or a record is not what it should be */
async function talkKafka(compose: Compose, topic: string, time: string): Promise<void> {
  const kcat = (...args: string[]): string[] => ["kcat", "-b", compose.kafkaBootstrap.join(","), "-t", topic, ...args];
  const written = (who: string): string[] => Array.from({ length: recordsPerClient }, (_, at) => `${who} ${time} ${at}`);
  await runTool(kcat("-P", "-X", "acks=all", "-X", "enable.idempotence=true"), { lines: written("host") });
  const told = await compose.kafkajs("ottla-2:9092", topic, ...written("container"));
  const addresses = told.trim().split("\n").toSorted();
  if (addresses.join() !== "ottla-1:9092,ottla-2:9092,ottla-3:9092")
    throw new Error(`A client in a container was told ${addresses.join()}`);
  const read = (await runTool(kcat("-C", "-q", "-e", "-o", "beginning"))).trim().split("\n");
  for (const who of ["host", "container"]) {
    const wrong = written(who).flatMap((value) => {
      const times = read.filter((each) => each === value).length;
      return times === 1 ? [] : [`"${value}" ${times} times`];
    });
    if (wrong.length > 0)
      throw new Error(`kcat read ${wrong.length} of ${recordsPerClient} records written by the ${who} not once: ${wrong.join(", ")}`);
  }
}
