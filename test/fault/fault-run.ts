import { uuidFromText } from "@ottla/protocol";
import { type Anomaly, check } from "@ottla/simulator";
import { seeded } from "../support/seeded.ts";
import type { Edit } from "../support/edited-source.ts";
import type { Need } from "./faults/fault.ts";
import { faults } from "./faults/all.ts";
import { founders, FaultyCluster } from "../rigs/faulty/faulty-cluster.ts";
import { Load } from "./load.ts";
import { dumpReplicas } from "./replicas.ts";
import { choose, play } from "./round.ts";

export interface FaultRun {
  readonly seed: number;
  readonly rounds: number;
  /** After it no round begins. */
  readonly minutes: number;
  readonly directory: string;
  /** Why this process does not live apart from others; null: it does. */
  readonly whyTogether: string | null;
  /** Only these, by name; all that the machine allows when empty. */
  readonly only: readonly string[];
  /** A second fault beside the first in every round, where that may be; else in one of three. */
  readonly pairs: boolean;
  readonly env?: Readonly<Record<string, string>>;
  /** What the nodes' build lacks. */
  readonly sabotage: readonly Edit[];
  print(line: string): void;
}

export interface FaultOutcome {
  readonly acknowledged: number;
  readonly unknown: number;
  readonly anomalies: readonly Anomaly[];
  /** How often each kind happened. */
  readonly happened: ReadonlyMap<string, number>;
  /** What the machine did not give, and why. */
  readonly lacks: ReadonlyMap<Need, string>;
}

const topic = "faults";
const partitions = 6;
const producers = 2;
const perSecond = 400;
/** Characters of what each node wrote last, for a run that fails. */
const lastWords = 8_000;

/**
 * Three real nodes under load, fault after fault, alone and two at a time; at the end every acknowledged record is looked for, on every
 * replica.
 */
export async function runFaults(run: FaultRun): Promise<FaultOutcome> {
  const { seed, rounds, directory, whyTogether, print } = run;
  const random = seeded(seed);
  const startedMs = performance.now();
  const happened = new Map<string, number>();
  await using rig = await FaultyCluster.make({
    directory,
    whyTogether,
    print,
    sabotage: run.sabotage,
    ...(run.env ? { env: run.env } : {}),
  });
  const possible = faults
    .filter(({ name }) => run.only.length === 0 || run.only.includes(name))
    .filter(({ needs }) => needs === undefined || !rig.lacks.has(needs));
  if (possible.length === 0)
    throw new Error(`No fault to choose from: --only is ${run.only.join(",")}, there are ${faults.map(({ name }) => name).join(", ")}`);
  const { cluster } = rig;
  await using load = new Load(cluster.bootstrap, topic, partitions);
  const { id } = await load.ottla.admin().createTopic({ name: topic, partitions, replicationFactor: founders });
  load.start(producers, 100, perSecond);
  await load.progress(500);
  try {
    for (let round = 1; round <= rounds && performance.now() - startedMs < run.minutes * 60_000; round += 1) {
      const chosen = choose(possible, random, round, run.pairs);
      const told = await play(chosen, rig, load, random, print);
      for (const { name } of chosen) happened.set(name, (happened.get(name) ?? 0) + 1);
      print(`round ${round}/${rounds}: ${told}`);
    }
  } catch (error) {
    for (const nodeId of cluster.nodeIds)
      if (cluster.isRunning(nodeId)) print(`The last that node ${nodeId} said:\n${cluster.node(nodeId).errors.slice(-lastWords)}`);
    throw error;
  }
  await load.stop();
  const drains = await load.drain();
  await cluster.stop();
  const dumps = await dumpReplicas(
    cluster.nodeIds.map((nodeId) => cluster.dataDir(nodeId)),
    uuidFromText(id),
    drains,
    happened.get("flipped-bit") ?? 0,
  );
  const unknown = load.events.filter((event) => event.kind === "send" && event.outcome === "unknown").length;
  return { acknowledged: load.acknowledged, unknown, anomalies: check(load.events, drains, dumps), happened, lacks: rig.lacks };
}
