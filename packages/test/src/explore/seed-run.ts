import { Ottla, type Topic } from "@ottla/client";
import { deadline, delay, memoryHost, type MemoryHost, messageOf, type SeededRandom, silentLogger } from "@ottla/host";
import { Cluster, Trace } from "@ottla/simulator";
import type { ImitatedCluster, PlainRecord } from "@ottla/testbed";
import { type AnyTopic, nameOf, newTopic, type TopicOptions } from "../options.ts";
import { type ReceivedRecord, toReceivedRecord, type TypedRecord } from "../records.ts";
import { TypedRecords } from "../typed-records.ts";
import { injectFaults } from "./faults.ts";
import { currentProcess } from "./running-process.ts";
import { type Program, SimulatedProcess } from "./simulated-process.ts";
import { SimulatedRegistry } from "./simulated-registry.ts";

/** The number of simulated machines for programs. Each program needs one. */
const MACHINES = 8;
/** The delay before a program is restarted after an error or `Scene.crash`. */
const RESTART_MS = 200;
/** The cluster is idle once nothing has been written and no group has had any lag for this long. */
const IDLE_MS = 3000;
/** A run fails as hanging if the cluster is not idle this long after the last fault. */
const HANG_TIMEOUT_MS = 300_000;
const START_TIMEOUT_MS = 60_000;
const SCHEMAS_TIMEOUT_MS = 60_000;

/** Returns the records that a topic has at the end of the run, in the order of their partitions and offsets. */
export interface Topics {
  <T extends Exclude<AnyTopic, string>>(topic: T): readonly TypedRecord<T>[];
  <V = unknown>(name: string): readonly ReceivedRecord<V>[];
}

/** The functions with which a scenario sets up its programs and checks. */
export interface Scene {
  /** Starts a program on a machine of its own. If it fails or its process is killed, it is started again.
   * @param name for reports
   * @param options.dies false to spare the program all random faults, for example one that writes the input */
  spawn(name: string, program: Program, options?: { readonly dies?: boolean }): void;
  /** Kills the process of a program, which starts again soon. Processes are also killed at random. */
  crash(name: string): void;
  /** Adds a check that runs at the end, when all faults are over and the cluster is idle. The check fails if `holds` throws. */
  check(name: string, holds: (topics: Topics) => unknown): void;
}

export type Scenario = (scene: Scene) => unknown;

export interface RunOptions {
  readonly brokers: number;
  readonly topics: readonly (AnyTopic | TopicOptions)[];
  readonly imitate: ImitatedCluster | undefined;
  /** How long faults are injected, in virtual time. */
  readonly faultsMs: number;
}

/** What went wrong in a run. */
export interface Failure {
  readonly text: string;
  readonly cause: unknown;
  /** What happened, with the time, the oldest first. */
  readonly events: readonly string[];
}

/** One run of a scenario: a cluster and programs on simulated machines, with the faults of a seed. The same seed gives the same run. */
export class SeedRun {
  /** The host whose virtual clock drives the whole run. */
  readonly #driver: MemoryHost;
  readonly #random: SeededRandom;
  readonly #cluster: Cluster;
  readonly #registry: SimulatedRegistry;
  readonly #options: RunOptions;
  readonly #processes: SimulatedProcess[] = [];
  readonly #checks: { readonly name: string; readonly holds: (topics: Topics) => unknown }[] = [];
  readonly #events: string[] = [];

  constructor(seed: number, options: RunOptions) {
    this.#options = options;
    this.#driver = memoryHost({ seed, hostName: "driver" });
    this.#random = this.#driver.random.fork();
    this.#cluster = new Cluster({
      driver: this.#driver,
      seed: this.#random.below(2 ** 32),
      nodes: options.brokers,
      clients: 1,
      programMachines: MACHINES,
      // The trace keeps nothing: a failure is reported with `#events` instead.
      trace: new Trace(this.#driver.clock, "nothing"),
      // Brokers sync records before they acknowledge them.
      flushPolicy: "commit",
      racks: false,
      imitate: options.imitate,
      observer: () => noopObserver,
      onReplayed: () => {},
      onEnded: (nodeId, error) => this.#logEvent(`broker ${nodeId} exits unexpectedly: ${messageOf(error)}`),
    });
    this.#registry = new SimulatedRegistry(this.#cluster, this.#driver.clock);
  }

  /** Returns what went wrong; null if all checks pass. */
  async run(scenario: Scenario): Promise<Failure | null> {
    const { clock } = this.#driver;
    await this.#registry.load();
    const outcome = this.#runScenario(scenario);
    try {
      // Advances virtual time until `outcome` settles, and throws if that takes longer than the given time.
      return await clock.run(outcome, START_TIMEOUT_MS + this.#options.faultsMs + 2 * HANG_TIMEOUT_MS);
    } catch (cause) {
      outcome.catch(() => {});
      return { text: messageOf(cause), cause, events: this.#events };
    } finally {
      for (const process of this.#processes) process.crash();
      for (const machine of [...this.#cluster.allMachines, ...this.#cluster.programMachines]) machine.kill();
    }
  }

  async #runScenario(scenario: Scenario): Promise<Failure | null> {
    const { clock } = this.#driver;
    await this.#startCluster();
    const scenarioProcess = { name: "the scenario", clock, random: this.#random.fork() };
    await currentProcess.run(scenarioProcess, async () => scenario(this.#scene()));
    const untilMs = clock.monotonicMs() + this.#options.faultsMs;
    const targets = { cluster: this.#cluster, processes: this.#processes.filter(({ dies }) => dies), clock, random: this.#random.fork() };
    await injectFaults(targets, untilMs, (text) => this.#logEvent(text));
    this.#logEvent("all faults are over");
    await using checker = new Ottla({
      host: this.#checkerHost,
      ...this.#cluster.grpcAccess,
      clientId: "judge",
      logger: silentLogger,
    });
    await this.#waitUntilIdle(checker);
    return await this.#runChecks(await this.#topicsOf(await readAllTopics(checker)));
  }

  async #topicsOf(stored: ReadonlyMap<string, readonly PlainRecord[]>): Promise<Topics> {
    const { clock } = this.#driver;
    const typed = new TypedRecords(this.#registry.optionsFor(clock), this.#checkerHost);
    // A check gets its records without waiting, so the schemas are fetched beforehand.
    const limit = deadline(clock, SCHEMAS_TIMEOUT_MS, "Fetching the schemas");
    for (const topic of this.#options.topics)
      if (typeof topic !== "string" && "value" in topic) await typed.prepare(topic, stored.get(topic.name) ?? [], limit.signal);
    limit.cancel();
    const read = (topic: string | Topic<unknown, unknown>): ReceivedRecord<unknown, unknown>[] => {
      const name = nameOf(topic);
      const records = stored.get(name);
      if (records === undefined) throw new Error(`There is no topic ${name}; existing topics: ${[...stored.keys()].join(", ")}`);
      if (typeof topic === "string") return records.map((record) => toReceivedRecord(record));
      if (!typed.isPrepared(topic, records))
        throw new Error(`The schemas of ${name} were not fetched: list this typed topic, and not only its name, in the option topics`);
      return typed.decode(topic, records);
    };
    // A check may ask for a topic once for each record of another.
    const known = new Map<unknown, ReceivedRecord<unknown, unknown>[]>();
    return ((topic: string | Topic<unknown, unknown>) => known.get(topic) ?? known.set(topic, read(topic)).get(topic)) as Topics;
  }

  /** The host of the client that creates the topics and reads the results. */
  get #checkerHost(): Cluster["clients"][number] {
    const [host] = this.#cluster.clients;
    if (host === undefined) throw new Error("The cluster has no machine for the client that checks the results");
    return host;
  }

  async #startCluster(): Promise<void> {
    const { clock } = this.#driver;
    for (const { nodeId } of this.#cluster.machines) await this.#cluster.start(nodeId);
    while (!this.#cluster.machines.every(({ serving }) => serving)) await delay(clock, 10);
    const { topics } = this.#options;
    if (topics.length === 0) return;
    await using ottla = new Ottla({ host: this.#checkerHost, ...this.#cluster.grpcAccess, logger: silentLogger });
    await ottla.admin().createTopics(topics.map(newTopic));
  }

  #scene(): Scene {
    return {
      spawn: (name, program, { dies = true } = {}) => this.#spawn(name, program, dies),
      crash: (name) => {
        const process = this.#processes.find((each) => each.name === name);
        if (process === undefined) throw new Error(`Nothing was spawned with the name ${name}`);
        this.#logEvent(`${name} is killed by the scenario`);
        process.crash();
        this.#driver.clock.after(RESTART_MS, () => process.start());
      },
      check: (name, holds) => void this.#checks.push({ name, holds }),
    };
  }

  #spawn(name: string, program: Program, dies: boolean): void {
    const machine = this.#cluster.programMachines[this.#processes.length];
    if (machine === undefined) throw new Error(`Cannot spawn ${name}: a scenario has ${MACHINES} programs at most`);
    const process: SimulatedProcess = new SimulatedProcess({
      name,
      program,
      dies,
      cluster: this.#cluster,
      registry: this.#registry,
      machine,
      note: (text) => this.#logEvent(text),
      onFailed: () => void this.#driver.clock.after(RESTART_MS, () => process.start()),
    });
    this.#processes.push(process);
    process.start();
  }

  /** Waits until nothing is written any more, and every group has read everything.
   * @throws Error on timeout, naming the groups that lag */
  async #waitUntilIdle(checker: Ottla): Promise<void> {
    const { clock } = this.#driver;
    const limitMs = clock.monotonicMs() + HANG_TIMEOUT_MS;
    let previousEnds = "";
    let sinceMs = clock.monotonicMs();
    for (;;) {
      const { ends, behind } = await progressOf(checker);
      if (ends !== previousEnds || behind.length > 0) sinceMs = clock.monotonicMs();
      previousEnds = ends;
      if (clock.monotonicMs() - sinceMs >= IDLE_MS) return;
      if (clock.monotonicMs() > limitMs)
        throw new Error(
          behind.length === 0
            ? `Programs are still writing records ${HANG_TIMEOUT_MS / 1000} s after the last fault; they must stop writing before the checks can run`
            : `${behind.join(" and ")} ${HANG_TIMEOUT_MS / 1000} s after the last fault`,
        );
      await delay(clock, 500);
    }
  }

  async #runChecks(topics: Topics): Promise<Failure | null> {
    for (const { name, holds } of this.#checks) {
      try {
        await holds(topics);
      } catch (cause) {
        return { text: `"${name}" does not hold: ${messageOf(cause)}`, cause, events: this.#events };
      }
    }
    return null;
  }

  #logEvent(text: string): void {
    this.#events.push(`${(this.#driver.clock.monotonicMs() / 1000).toFixed(3).padStart(8)} s  ${text}`);
  }
}

/**
 * An observer of the brokers' log files that does nothing: the invariants of the logs are checked by Ottla's own simulator runs, not here.
 */
const noopObserver = {
  appended: () => {},
  onBatchesRemoved: () => {},
  onDirectoryRemoved: () => {},
  onCompacted: () => {},
  onSynced: () => {},
  syncedAfterFailure: () => {},
};

/**
 * `ends` is the end offsets of all partitions as one text, to compare with the previous poll. `behind` describes each partition in which a
 * group lags.
 */
async function progressOf(checker: Ottla): Promise<{ ends: string; behind: string[] }> {
  const admin = checker.admin();
  const topics = await admin.describeTopics();
  const queries = topics.flatMap(({ name, partitions }) =>
    partitions.map(({ partition }) => ({ topic: name, partition, at: "latest" as const })),
  );
  const [ends, groups] = await Promise.all([admin.listOffsets(queries), admin.listGroups()]);
  const lags = groups.length === 0 ? [] : await admin.groupLag(groups.map(({ group }) => group));
  // An unknown lag (null) counts as behind too, unless the partition has never had a record.
  const behind = lags
    .filter(({ lag, end }) => lag !== 0 && end !== 0)
    .map(({ group, topic, partition }) => `${group} is behind in partition ${partition} of ${topic}`);
  return { ends: ends.map(({ offset }) => offset).join(), behind };
}

async function readAllTopics(checker: Ottla): Promise<Map<string, PlainRecord[]>> {
  const names = await checker.admin().listTopics();
  const records = new Map<string, PlainRecord[]>(names.map((name) => [name, []]));
  await using consumer = checker.consumer({ assign: names, until: "end" });
  for await (const { headers, ...record } of consumer)
    records.get(record.topic)?.push({ ...record, headers: headers.map(({ key, value }) => [key, value]) });
  for (const each of records.values()) each.sort((a, b) => a.partition - b.partition || a.offset - b.offset);
  return records;
}
