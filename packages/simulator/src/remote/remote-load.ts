import type { Ottla } from "@ottla/client";
import { delay, type MemoryHost, messageOf, SeededRandom } from "@ottla/host";
import type { Cluster } from "../cluster/cluster.ts";
import { limitOnLinksMs } from "../cluster/link-scenario.ts";
import { STORE_DEADLINE_MS, StoreFaults } from "../faults/object-store.ts";
import { connect } from "../final-check.ts";
import type { Health } from "../health.ts";
import { WORKER_GROUP } from "../invariants/group-ownership.ts";
import type { Invariants } from "../invariants/invariants.ts";
import type { RemoteChecks } from "../invariants/remote/remote-checks.ts";
import { Violation } from "../invariants/violation.ts";
import { ARCHIVE_PARTITIONS, ARCHIVE_TOPIC, Archivist, CATALOG_TOPIC } from "../load/archivist.ts";
import { JOBS_TOPIC } from "../load/job-sender.ts";
import { PROCESSOR_GROUP, RESULTS_TOPIC } from "../load/processor.ts";
import { READER_GROUP } from "../load/program.ts";
import { Purger, PURGER_GROUP, QUEUE_TOPIC } from "../load/purger.ts";
import { Rereader } from "../load/rereader.ts";
import { tableSettings } from "../load/table.ts";
import type { RecoveryTime } from "../measurements/liveness.ts";
import type { Scenario } from "../scenario.ts";
import { clicks, purchases } from "../streams/input.ts";
import { STREAMS_GROUP } from "../streams/program-process.ts";
import type { Trace } from "../trace.ts";
import { remoteSettings, type RemoteScenario, STORE_URL } from "./remote-scenario.ts";
import type { Backup } from "./restored-cluster.ts";

/** L14: how long a record may take from its send to a reader while the store is silent. */
const LOCAL_WITHIN_MS = 500;
/** L15. It includes the backoff after failed barriers. */
const POINT_WITHIN_MS = 60_000;
/** B11, B12. Retention, compaction and the timeouts of transactions still change an idle cluster for a while. */
const SETTLED_WITHIN_MS = 120_000;
const IDLE_BARRIERS = 1;
/** A run does not wait for a longer retention to pass. */
const AWAITED_RETENTION_MS = 3_000;

export interface RemoteLoadOptions {
  readonly cluster: Cluster;
  readonly driver: MemoryHost;
  readonly trace: Trace;
  readonly invariants: Invariants;
  readonly health: Health;
  readonly scenario: Scenario;
  readonly remote: RemoteScenario;
  /** The topic of the programs that send and read. */
  readonly topic: string;
}

/** The part of a run that is about the object store: its faults, the programs that strain backup and tiering, and their final checks. */
export class RemoteLoad {
  readonly timings: RecoveryTime[] = [];
  readonly checks: RemoteChecks;
  /** What a restore would find if the cluster were lost at a random moment; null if there was no restore point. */
  backup: Backup | null = null;
  /** The newest barrier at the time when all topics were there. */
  #firstBarrier = 0;
  readonly #options: RemoteLoadOptions;
  readonly #random: SeededRandom;
  readonly #faults: StoreFaults;
  readonly #archivist: Archivist;
  readonly #purger: Purger;
  readonly #rereader: Rereader;

  constructor(options: RemoteLoadOptions) {
    this.#options = options;
    const { cluster, driver, trace, invariants, scenario, remote } = options;
    const random = (this.#random = new SeededRandom(remote.seed));
    for (const machine of cluster.allMachines) machine.ownSettings = { ...machine.ownSettings, ...remoteSettings(remote, STORE_URL) };
    const clocksAgree = scenario.faults.every(({ kind }) => kind !== "clock jump");
    this.checks = invariants.checkRemoteStorage({
      retentionMs: remote.retentionMs,
      wallMs: () => (clocksAgree ? driver.clock.wallMs() : null),
      monotonicMs: () => driver.clock.monotonicMs(),
      readsItsLog: (group) => group === PROCESSOR_GROUP || purgedGroups.includes(group),
      limitsDeletion: (group) => purgedGroups.includes(group),
    });
    const stores = driver.objectStores.shared;
    const uploaders = new Map<string, number>();
    this.#faults = new StoreFaults(stores, random.fork(), scenario.links.store);
    stores.latencyMs = remote.latencyMs;
    stores.fault = ({ kind, key, hostName }) => {
      if (kind === "put") uploaders.set(key, Number(hostName.slice("node".length)));
      return this.#faults.faultFor(hostName);
    };
    stores.bucket(STORE_URL).beforeChange = (key, bytes) => {
      if (key.startsWith("points/")) trace.note(`${key} is ${bytes === null ? "removed" : "written"}`);
      if (bytes === null) this.checks.onRemoved(key);
      else this.checks.onPut(uploaders.get(key) ?? -1, key, bytes);
    };
    const [host] = cluster.clients;
    if (host === undefined) throw new Error("Cannot use an object store without a client machine");
    const common = { host, trace, access: cluster.access, roundTripMs: cluster.roundTripMs, cutOff: () => {} };
    this.#archivist = new Archivist({ ...common, name: "archivist", topic: ARCHIVE_TOPIC, random: random.fork() });
    this.#purger = new Purger({ ...common, name: "purger", topic: QUEUE_TOPIC, random: random.fork() });
    this.#rereader = new Rereader({
      ...common,
      name: "rereader",
      topic: ARCHIVE_TOPIC,
      random: random.fork(),
      invariants,
      partitions: () => this.#partitionsOf(random.below(2) === 0 ? [ARCHIVE_TOPIC] : this.#tieredTopics),
      valueAt: (place) => this.#archivist.values.get(place),
    });
  }

  get errors(): ReadonlyMap<string, number> {
    return new Map([this.#archivist, this.#purger, this.#rereader].flatMap(({ errors }) => [...errors]));
  }

  async start(): Promise<void> {
    const { tiering } = this.#options.remote;
    await this.#withClient((ottla) =>
      ottla.admin().createTopics([
        { name: ARCHIVE_TOPIC, partitions: ARCHIVE_PARTITIONS, configs: tiering },
        { name: CATALOG_TOPIC, partitions: 1, configs: tableSettings },
        { name: QUEUE_TOPIC, partitions: 1, configs: this.#random.below(3) === 0 ? tiering : { "segment.bytes": "1024" } },
      ]),
    );
    this.#firstBarrier = this.checks.backup?.barrier ?? 0;
    for (const program of [this.#archivist, this.#purger, this.#rereader]) program.start();
  }

  async stop(): Promise<void> {
    await Promise.all([this.#archivist, this.#purger, this.#rereader].map((program) => program.stop()));
  }

  /** Injects the store's faults, and turns tiering on and off meanwhile. */
  async injectFaults(): Promise<void> {
    const { cluster, driver, trace, scenario, remote } = this.#options;
    const hostNames = cluster.machines.map(({ hostName }) => hostName);
    const pausesAtMs = this.#random.below(4) === 0 ? this.#random.below(scenario.faultsMs) : null;
    const pauseTiering = async (atMs: number): Promise<void> => {
      await this.#alterAfter(atMs, [ARCHIVE_TOPIC], { "remote.storage.enable": "false", "remote.log.delete.on.disable": "true" });
      await this.#alterAfter(this.#random.below(5_000), [ARCHIVE_TOPIC], remote.tiering);
    };
    await Promise.all([
      this.#faults.run(driver.clock, trace, hostNames, scenario.faultsMs),
      delay(driver.clock, this.#random.below(scenario.faultsMs)).then(() => this.#copyBackup()),
      remote.tiersAtMs === null ? null : this.#alterAfter(remote.tiersAtMs, this.#tieredTopics, remote.tiering),
      pausesAtMs === null ? null : pauseTiering(pausesAtMs),
    ]);
  }

  /** Checks that a silent store delays no send and no read of new records (L14), and that the backup continues afterwards (L15). */
  async checkRecovery(): Promise<void> {
    const { cluster, driver, trace, health, remote } = this.#options;
    const { clock } = driver;
    const limitMs = limitOnLinksMs(LOCAL_WITHIN_MS, cluster.roundTripMs);
    await this.#withClient(async (ottla) => {
      await using producer = ottla.producer({ lingerMs: 0 });
      const place = { topic: ARCHIVE_TOPIC, partition: 0 };
      await producer.send(place.topic, { value: "before", partition: 0 });
      trace.note("the object store is silent");
      this.#faults.condition = "silent";
      driver.objectStores.shared.deadlineMs = 2 * limitMs;
      const { requests } = driver.objectStores.shared;
      const putsBefore = requests.put;
      for (let waitedMs = 0; waitedMs < remote.intervalMs && requests.put === putsBefore; waitedMs += 50) await delay(clock, 50);
      const beganMs = clock.monotonicMs();
      const { offset } = await producer.send(place.topic, { value: "local", partition: 0 });
      await using consumer = ottla.consumer({ assign: [{ ...place, offset }], isolation: "read_uncommitted", count: 1 });
      for await (const _ of consumer);
      const ms = clock.monotonicMs() - beganMs;
      this.timings.push({ target: "L14 a send and its read while the object store is silent", limitMs, ms });
      if (ms > limitMs) throw new Violation("L14", `a send and its read took ${ms} ms while the object store was silent`);
    });
    this.#faults.condition = "healthy";
    // Objects are tiny here, so with a long round trip for each of them the backup could never catch up with the producers.
    this.#faults.link = null;
    trace.note("the object store is healed");
    const barrier = this.checks.backup?.barrier ?? 0;
    const isBackedUp = (): boolean => this.checks.completedBarrier > barrier || this.#mayBeBlocked;
    const ms = await health.until("L15", POINT_WITHIN_MS + STORE_DEADLINE_MS, "healing", isBackedUp, "no barrier was completed");
    this.timings.push({ target: "L15 a restore point once all is healed", limitMs: POINT_WITHIN_MS + STORE_DEADLINE_MS, ms });
    if (this.backup === null) this.#copyBackup();
  }

  /** Called when all load has ended. Reads the tiered topics, and waits until uploads have ceased (B12) and the store is clean (B11, B19). */
  async finish(): Promise<void> {
    const { health, scenario, driver, remote } = this.#options;
    const { checks } = this;
    // Waiting for a slow store would only cost steps from here on.
    driver.objectStores.shared.latencyMs = 2;
    await this.#withClient(async (ottla) => {
      for (const { topic, partition } of this.#partitionsOf([ARCHIVE_TOPIC, ...this.#tieredTopics]))
        await this.#rereader.readAll(ottla, topic, partition);
    });
    // A time from a clock that was ahead keeps its restore point, and postpones collection, for up to an hour.
    const clocksAgree = scenario.faults.every(({ kind }) => kind !== "clock jump");
    // Between distant nodes a barrier takes longer than such a retention, which looks like a jump of the clock each time (B17).
    const collects = remote.retentionMs <= AWAITED_RETENTION_MS && clocksAgree && scenario.links.nodes === null;
    let quiet = { uploads: -1, since: 0 };
    const isIdle = (): boolean => {
      if (checks.uploads !== quiet.uploads) quiet = { uploads: checks.uploads, since: checks.completedBarrier };
      return checks.completedBarrier > quiet.since + IDLE_BARRIERS || this.#mayBeBlocked;
    };
    await health.until("B12", SETTLED_WITHIN_MS, "the end of all load", isIdle, "the cluster still uploads, or completes no barrier");
    if (!collects || this.#mayBeBlocked) return;
    const isCollected = (): boolean => checks.points.size === 1 && checks.orphans().length === 0;
    await health.until("B11", SETTLED_WITHIN_MS, "the last upload", isCollected, "expired points or orphans are still in the store");
    const hasForgotten = (): boolean => isCollected() && !checks.mayKeepDeletedRecords();
    await health.until("B19", SETTLED_WITHIN_MS, "the last collection", hasForgotten, "the store still has objects with deleted records");
  }

  #copyBackup(): void {
    const choosable = [...this.checks.points.values()].filter(({ point }) => point.barrier > this.#firstBarrier);
    const chosen = choosable[this.#random.below(Math.max(1, choosable.length))];
    if (chosen !== undefined) this.backup = { ...chosen, objects: new Map(this.checks.objects.byKey) };
  }

  /** Whether records are gone that the backup would need, so that it waits for an operator. */
  get #mayBeBlocked(): boolean {
    return [...this.#options.invariants.committedLogs.values()].some(({ batches }) => batches.some(({ damaged }) => damaged === true));
  }

  /** The topics of the other programs that this run tiers. */
  get #tieredTopics(): string[] {
    const { scenario, remote, topic } = this.#options;
    if (remote.tiersAtMs === null) return [];
    return [
      // The damage of every copy is meant to lose records.
      ...(scenario.damage === null ? [topic] : []),
      ...(scenario.processors > 0 ? [RESULTS_TOPIC] : []),
      ...(scenario.sharers > 0 ? [JOBS_TOPIC] : []),
      ...(scenario.streams > 0 ? [clicks.name, purchases.name] : []),
    ];
  }

  #partitionsOf(topics: readonly string[]): { topic: string; partition: number }[] {
    const { metadata } = this.#options.invariants;
    return Array.from(metadata.partitions, ([log, { record }]) => ({
      topic: metadata.topics.get(log.slice(0, log.indexOf("-"))) ?? "",
      partition: record.partition,
    })).filter(({ topic }) => topics.includes(topic));
  }

  async #alterAfter(delayMs: number, topics: readonly string[], set: Readonly<Record<string, string>>): Promise<void> {
    const { driver, trace } = this.#options;
    await delay(driver.clock, delayMs);
    // The jobs keep a retention of their own, which must not be below the local one.
    const changes = topics.map((topic) => ({ resource: { topic }, set: topic === JOBS_TOPIC ? { ...set, ...tieredJobs } : set }));
    if (changes.length === 0) return;
    const outcome = await this.#withClient((ottla) => ottla.admin().alterConfigs(changes, { timeoutMs: 5_000 })).then(
      () => "ok",
      messageOf,
    );
    trace.note(`remote.storage.enable=${set["remote.storage.enable"]} for ${topics.join(", ")}: ${outcome}`);
  }

  async #withClient<T>(work: (ottla: Ottla) => Promise<T>): Promise<T> {
    await using ottla = connect(this.#options.cluster, this.#options.trace, "judge-of-remote");
    return await work(ottla);
  }
}

const tieredJobs = { "retention.bytes": "3072", "local.retention.bytes": "1" };
/** The groups below whose offsets records are deleted. */
const purgedGroups = [READER_GROUP, WORKER_GROUP, PURGER_GROUP, STREAMS_GROUP];
