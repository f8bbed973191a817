import { delay, memoryHost, type MemoryHost, overwriteReleasedBuffers, SeededRandom } from "@ottla/host";
import { simulateBulk } from "./bulk/bulk.ts";
import { defaultDeadLetterTopic } from "@ottla/protocol";
import { Cluster } from "./cluster/cluster.ts";
import { hasSlowLinks, limitOnLinksMs } from "./cluster/link-scenario.ts";
import { FaultSchedule } from "./faults/fault-schedule.ts";
import { LateMarkers } from "./faults/late-markers.ts";
import { Operator } from "./faults/operator.ts";
import { checkSickNode, type SickNode } from "./faults/sick-node.ts";
import { Demotions } from "./invariants/demotions.ts";
import { checkHiddenDamage } from "./faults/hidden-damage.ts";
import { checkSlowDisks } from "./faults/slow-disks.ts";
import { HEALED_WITHIN_MS, Healing } from "./healing.ts";
import { Health } from "./health.ts";
import type { FinalRead } from "./history/history.ts";
import { Recorder } from "./history/recorder.ts";
import { simulateIncidents } from "./incidents/incidents.ts";
import { WORKER_GROUP } from "./invariants/group-ownership.ts";
import { Invariants } from "./invariants/invariants.ts";
import { SHARE_GROUP } from "./invariants/shared-records.ts";
import { Violation } from "./invariants/violation.ts";
import { checkHistory, connect, readResults } from "./final-check.ts";
import { resultAnomalies } from "./history/transactions.ts";
import { READER_GROUP, type Program } from "./load/program.ts";
import { JOBS_TOPIC, type JobSender, jobSettings, OLD_JOBS_TOPIC } from "./load/job-sender.ts";
import { KAFKAJS_PARTITIONS, KAFKAJS_TOPIC, type KafkajsProgram } from "./load/kafkajs-program.ts";
import { type KafkajsTransactions, RECEIPTS_TIMEOUT_MS, RECEIPTS_TOPIC } from "./load/kafkajs-transactions.ts";
import { type Processor, RESULTS_TOPIC, TRANSACTION_TIMEOUT_MS, transactionTimeoutMsOf } from "./load/processor.ts";
import { type ProducerV1, TRANSFERS_PARTITIONS, TRANSFERS_TOPIC } from "./load/producer-v1.ts";
import {
  jobSenderOf,
  createKafkajsProgram,
  createKafkajsTransactions,
  createProcessors,
  createProducerV1,
  createPrograms,
  createShareConsumers,
  createTableClient,
  createWorkers,
} from "./load/programs.ts";
import { SchemaLoad } from "./load/schema-load.ts";
import type { SimulatedShareConsumer } from "./load/sharer.ts";
import { fastCleanerSettings, TABLE_TOPIC, type TableClient, tableSettings } from "./load/table.ts";
import type { Worker } from "./load/worker.ts";
import { Liveness } from "./measurements/liveness.ts";
import { MetadataLag } from "./measurements/metadata-lag.ts";
import { observe } from "./observe.ts";
import { RemoteLoad } from "./remote/remote-load.ts";
import { RestoredCluster } from "./remote/restored-cluster.ts";
import type { SimulationOptions, SimulationReport } from "./report.ts";
import { drawScenario, type Scenario } from "./scenario.ts";
import { joinReports } from "./side-run.ts";
import { StepLimit } from "./step-limit.ts";
import { StreamsLoad } from "./streams/streams-load.ts";
import { Supervisor } from "./supervisor.ts";
import { Trace, withCauses } from "./trace.ts";
import { unavailability } from "./measurements/unavailability.ts";

const TOPIC = "orders";
/**
 * All nodes must serve within this time of their first start (L10). L10, T3 and so on name the invariants of docs/internals/invariants.md.
 */
const FIRST_START_WITHIN_MS = 30_000;
/**
 * How long a group may take to rebalance and catch up once the faults have ended (L8, J3, J6). It includes the session timeout of a
 * vanished member.
 */
const SHARED_WITHIN_MS = 60_000;
/** Within this time after the timeout of an open transaction, its partitions must get the abort marker (T3). */
const ABORTED_WITHIN_MS = 2_000;
/** How long a run may take besides its faults. On slow links it may take the round trips in addition. */
const RUN_MS = 600_000;
const RUN_ROUND_TRIPS = 1_000;

/**
 * Runs one seed: a cluster of real nodes on simulated machines, with client programs and faults. Invariants are checked after every step,
 * and the whole history at the end. The same options always give the same run.
 */
export async function simulate(options: SimulationOptions): Promise<SimulationReport> {
  overwriteReleasedBuffers();
  if (options.incidents === true) return simulateIncidents(options);
  if (options.bulk === true) return simulateBulk(options);
  let report = await new Simulation(options).run();
  if (options.remote === true && report.findings.length === 0) report = joinReports(report, await simulateIncidents(options));
  if (hasSlowLinks(report.scenario.links) && report.findings.length === 0) report = joinReports(report, await simulateBulk(options));
  return report;
}

/**
 * One run. Its client programs (the load) are: `programs`, which send and read; `workers`, the members of a consumer group; `processors`,
 * which write a result for each record in transactions; `sharers`, the members of a share group; and the writers of a compacted table and
 * of jobs for the share group. Some programs also fail or disconnect on purpose, until their `endFaults` is called.
 */
class Simulation {
  readonly #options: SimulationOptions;
  readonly #scenario: Scenario;
  /** The host whose virtual clock drives the whole run. */
  readonly #driver: MemoryHost;
  readonly #trace: Trace;
  /** Records the requests of the client programs and their results, for the check of the history. */
  readonly #recorder: Recorder;
  readonly #cluster: Cluster;
  /** Checks the invariants after each step. Its `metadata` tracks the committed metadata and the groups.
   * Its `committedLogs` tracks the committed records of each partition. */
  readonly #invariants: Invariants;
  readonly #programs: readonly Program[];
  readonly #table: TableClient;
  readonly #startWorkers: () => Worker[];
  #workers: readonly Worker[] = [];
  readonly #startProcessors: () => Processor[];
  #processors: readonly Processor[] = [];
  readonly #producerV1: ProducerV1 | null;
  readonly #kafkajs: KafkajsProgram | null;
  readonly #kafkajsTransactions: KafkajsTransactions | null;
  readonly #startSharers: () => SimulatedShareConsumer[];
  #sharers: readonly SimulatedShareConsumer[] = [];
  readonly #jobSender: JobSender | null;
  readonly #streams: StreamsLoad | null;
  readonly #schemas: SchemaLoad | null;
  readonly #remote: RemoteLoad | null;
  /** Measures how soon the cluster works again after a fault. */
  readonly #liveness: Liveness;
  readonly #metadataLag: MetadataLag;
  /** Tells whether the cluster has recovered. */
  readonly #health: Health;
  readonly #demotions: Demotions;
  /** Ends all faults, and checks that the cluster recovers in time. */
  readonly #healing: Healing;
  readonly #faultSchedule: FaultSchedule;
  readonly #stepLimit: StepLimit;
  /** Everything that went wrong in the run. A run that passes has no findings. */
  readonly #findings: { kind: string; text: string }[] = [];
  #history: SimulationReport["history"] = null;

  constructor(options: SimulationOptions) {
    this.#options = options;
    const { seed, listen: keepsLogLines = false, without = new Set(), registrars = 0 } = options;
    const scenario = (this.#scenario = drawScenario(options));
    this.#driver = memoryHost({ seed, hostName: "driver" });
    const { clock } = this.#driver;
    const random = this.#driver.random.fork();
    this.#stepLimit = new StepLimit(clock);
    // The trace keeps a hash of the run, by which two runs are compared, and on request also readable lines.
    const trace = (this.#trace = new Trace(clock, keepsLogLines ? "lines" : "hash"));
    const recorder = (this.#recorder = new Recorder(clock));
    const invariants = (this.#invariants = new Invariants(
      observe(() => this.#cluster, scenario.acknowledgesUnsynced),
      () => recorder.events.length,
    ));
    const clocksAgree = scenario.faults.every(({ kind }) => kind !== "clock jump");
    const supervisor = new Supervisor(() => this.#cluster, clock, trace);
    const lateMarkers = new LateMarkers(() => this.#cluster);
    const demotions = (this.#demotions = new Demotions(clock, invariants.metadata));
    const cluster = (this.#cluster = new Cluster({
      driver: this.#driver,
      seed: random.below(2 ** 32),
      nodes: scenario.nodes,
      clients: scenario.programs + scenario.workers + scenario.processors + scenario.sharers,
      programMachines: scenario.streams,
      trace,
      flushPolicy: scenario.flushPolicy,
      racks: scenario.racks,
      links: scenario.links,
      windows: scenario.windows,
      imitate: scenario.kafka?.imitate,
      saslSessionMs: scenario.kafka?.saslSessionMs,
      hasRetention: scenario.sharers > 0 || scenario.remote !== null,
      observer: (nodeId) => invariants.observer(nodeId),
      onBroker(broker) {
        broker.inspect().shareGroups.observeLocks = ({ topicId, index, leaderEpoch, leader }) => {
          const leadership = { leaderEpoch, completeSinceEpoch: leader?.record.completeSinceEpoch ?? leaderEpoch };
          return invariants.lockObserver(`${topicId}-${index}`, leadership, () => clock.monotonicMs(), clocksAgree);
        };
      },
      onReplayed(nodeId, index, term, records) {
        invariants.runCheck(() => demotions.beforeEntry(index, records));
        invariants.onReplayed(nodeId, index, term, records);
        lateMarkers.onReplayed(index, records);
      },
      onEnded: (nodeId, error) => supervisor.nodeEnded(nodeId, error),
    }));
    for (const machine of cluster.allMachines)
      machine.ownSettings = {
        "log.journal.bytes": scenario.journalBytes,
        "log.open.files.max": scenario.maxOpenFiles,
        ...(scenario.kafka && { "connections.max.idle.ms": limitOnLinksMs(scenario.kafka.idleMs, cluster.roundTripMs) }),
      };
    const health = (this.#health = new Health(cluster, clock, invariants));
    const liveness = (this.#liveness = new Liveness(cluster, clock, invariants.metadata));
    this.#metadataLag = new MetadataLag(cluster, clock, invariants.metadata, () => liveness.hasFault);
    const { partitions } = scenario;
    const groups = scenario.workers === 0 ? [READER_GROUP] : [READER_GROUP, WORKER_GROUP];
    const note = (text: string): void => trace.note(text);
    // Runs admin operations on the cluster, as a human operator would.
    const operator = new Operator({ cluster, clock, random: random.fork(), topic: TOPIC, partitions, groups, note });
    const { acknowledgesUnsynced } = scenario;
    const healing = (this.#healing = new Healing({
      cluster,
      clock,
      trace,
      health,
      invariants,
      supervisor,
      operator,
      acknowledgesUnsynced,
    }));
    const context = { cluster, random, recorder, trace, topic: TOPIC, scenario, invariants, liveness, healing };
    this.#programs = createPrograms(context);
    this.#table = createTableClient(context);
    this.#startWorkers = () => createWorkers(context);
    this.#startProcessors = () => createProcessors(context);
    this.#producerV1 = scenario.kafka === null || scenario.processors === 0 ? null : createProducerV1(context);
    this.#kafkajs = scenario.kafka === null ? null : createKafkajsProgram(context);
    this.#kafkajsTransactions =
      scenario.kafka === null ? null : createKafkajsTransactions({ ...context, random: new SeededRandom(seed ^ 0x7a27) });
    this.#startSharers = () => createShareConsumers(context);
    this.#jobSender = scenario.sharers === 0 ? null : jobSenderOf(context);
    this.#streams = scenario.streams === 0 ? null : new StreamsLoad({ cluster, clock, trace, random: random.fork() });
    this.#schemas =
      registrars === 0 ? null : new SchemaLoad({ cluster, clock, registrars, random: new SeededRandom(seed ^ 0x5c4e).fork() });
    const { remote } = scenario;
    this.#remote = remote && new RemoteLoad({ ...context, driver: this.#driver, health, remote });
    this.#faultSchedule = new FaultSchedule({ cluster, clock, random, trace, scenario, operator, health, liveness, demotions, without });
  }

  async run(): Promise<SimulationReport> {
    const { clock } = this.#driver;
    let isOver = false;
    const markOver = (): void => {
      isOver = true;
    };
    const work = this.#runScenario();
    work.then(markOver, markOver);
    try {
      await clock.runUntil(
        () => {
          this.#stepLimit.count();
          this.#invariants.step();
          this.#metadataLag.step();
          if (this.#schemas?.violation) throw this.#schemas.violation;
          return isOver;
        },
        this.#scenario.faultsMs + RUN_MS + RUN_ROUND_TRIPS * this.#cluster.roundTripMs,
      );
      await work;
    } catch (error) {
      work.catch(() => {});
      this.#addFinding(error);
    }
    const virtualMs = clock.monotonicMs();
    const { events } = this.#recorder;
    const hasPassed = isOver && this.#findings.length === 0;
    // The measurements of the run.
    const figures = [this.#healing, this.#liveness, this.#metadataLag, this.#streams, this.#remote].flatMap(
      (measured) => measured?.timings ?? [],
    );
    for (const machine of [...this.#cluster.allMachines, ...this.#cluster.programMachines]) machine.kill();
    if (hasPassed) await this.#checkRestore().catch((error: unknown) => this.#addFinding(error));
    const sends = events.filter((event) => event.kind === "send");
    if (hasPassed) figures.push(...unavailability(events, this.#healing.healedMs));
    return {
      seed: this.#options.seed,
      scenario: this.#scenario,
      findings: this.#findings,
      hash: this.#trace.hash,
      steps: this.#stepLimit.steps,
      virtualMs,
      acknowledged: sends.filter(({ outcome }) => outcome === "ok").length,
      sent: sends.length,
      read: events.filter(({ kind }) => kind === "read").length,
      frames: this.#trace.frames,
      lines: this.#trace.lines,
      history: this.#history,
      // The figures of slow links stay apart. Their limits differ from seed to seed.
      figures:
        this.#cluster.roundTripMs === 0
          ? figures
          : figures.map(({ target, ms }) => ({ target: `${target} (slow links)`, limitMs: Infinity, ms })),
      errors: new Map(this.#load.flatMap(({ errors }) => [...errors])),
    };
  }

  /** Whether the cache for tiered records has no room for two objects, so that a broker sends the object store one request at a time. */
  get #readersTakeTurns(): boolean {
    const { remote } = this.#scenario;
    return remote !== null && remote.cacheBytes < 2 * remote.objectBytes;
  }

  /** All programs that use the cluster. */
  get #load(): readonly { readonly errors: ReadonlyMap<string, number>; stop(): Promise<void> }[] {
    const optional = [
      this.#jobSender,
      this.#producerV1,
      this.#kafkajs,
      this.#kafkajsTransactions,
      this.#streams,
      this.#schemas,
      this.#remote,
    ].filter((program) => program !== null);
    return [...this.#programs, this.#table, ...this.#workers, ...this.#processors, ...this.#sharers, ...optional];
  }

  /**
   * Starts the cluster and its programs, injects the faults, ends them, and then checks that everything has recovered and nothing is lost.
   */
  async #runScenario(): Promise<void> {
    const { clock } = this.#driver;
    const { programs, partitions, loss, damage, kafka, links, slowDisks, sickNode } = this.#scenario;
    if (kafka !== null) this.#trace.note(`the programs speak Kafka's protocol: ${JSON.stringify(kafka)}`);
    if (hasSlowLinks(links)) this.#trace.note(`the links are slow: ${JSON.stringify(links)}`);
    for (const { nodeId } of this.#cluster.machines) await this.#cluster.start(nodeId);
    await this.#health.until("L10", FIRST_START_WITHIN_MS, "the first start of all nodes", () =>
      this.#cluster.machines.every(({ serving }) => serving),
    );
    await this.#createTopics(partitions);
    // All programs send, and all but the second one read. With `commits`, the first one also commits offsets, lists end offsets and changes
    // a setting.
    for (const [at, program] of this.#programs.entries()) program.start({ reads: at !== 1 || programs === 1, commits: at === 0 });
    this.#table.start();
    this.#workers = this.#startWorkers();
    this.#processors = this.#startProcessors();
    this.#producerV1?.start();
    this.#kafkajs?.start();
    this.#kafkajsTransactions?.start();
    this.#sharers = this.#startSharers();
    this.#jobSender?.start();
    this.#schemas?.start();
    await this.#streams?.start();
    if (this.#remote !== null) await this.#remote.start();
    await delay(clock, 500);
    const storeFaults = this.#remote?.injectFaults();
    await this.#faultSchedule.run();
    if (storeFaults !== undefined) await storeFaults;
    await this.#healing.heal();
    // If no node could be spared while faults were injected, the planned permanent loss of a node is tried again now that the cluster has
    // recovered.
    if (loss !== null && this.#cluster.survivingMachines.length === this.#cluster.machines.length) {
      await this.#faultSchedule.loseNode(clock.monotonicMs(), clock.monotonicMs() + HEALED_WITHIN_MS);
      await this.#healing.heal();
    }
    if (slowDisks !== null) {
      await checkSlowDisks(slowDisks, { cluster: this.#cluster, clock, trace: this.#trace, health: this.#health });
      await this.#healing.heal();
    }
    if (sickNode?.isIdle === false) {
      await this.#checkSickNode(sickNode);
      await this.#healing.heal();
    }
    const remoteRecovery = this.#remote?.checkRecovery();
    // A violation is thrown where this is awaited.
    remoteRecovery?.catch(() => {});
    if (damage !== null && remoteRecovery !== undefined) await remoteRecovery;
    if (damage !== null) await this.#healing.damageAllReplicas(`${TOPIC}-${damage.partition}`, new SeededRandom(damage.seed));
    this.#streams?.endFaults();
    const names = Array.from({ length: partitions }, (_, partition) => `${TOPIC}-${partition}`);
    // Such readers can be slower than the producers, and then each wait below would be longer than the one before it.
    if (this.#readersTakeTurns) clock.after(2 * SHARED_WITHIN_MS, () => (this.#driver.objectStores.shared.latencyMs = 2));
    await this.#healing.awaitReaders(names, { takeTurns: this.#readersTakeTurns });
    if (this.#workers.length > 0) await this.#awaitWorkers();
    if (this.#sharers.length > 0) await this.#awaitSharers();
    await delay(clock, 2_000);
    if (remoteRecovery !== undefined) await remoteRecovery;
    for (const processor of this.#processors) processor.endFaults();
    await Promise.all(this.#load.map((program) => program.stop()));
    // The final checks read everything, which would take longer than the run may.
    if (this.#readersTakeTurns) this.#driver.objectStores.shared.latencyMs = 2;
    if (this.#streams !== null) this.#findings.push(...(await this.#streams.finish()));
    if (this.#processors.length > 0 || this.#kafkajsTransactions !== null) await this.#finishResults();
    await this.#health.until("L9", HEALED_WITHIN_MS, "the end of all load", () => this.#health.recoveredAndCleanedUp);
    if (sickNode?.isIdle === true) {
      await this.#checkSickNode(sickNode);
      await this.#health.until("L11", HEALED_WITHIN_MS, "the cure of the sick node", () => this.#health.recovered);
    }
    if (damage === null) await checkHiddenDamage(this.#options.seed, { cluster: this.#cluster, trace: this.#trace, health: this.#health });
    if (this.#schemas !== null) await this.#schemas.finish();
    await this.#checkHistory();
    if (this.#remote !== null) await this.#remote.finish();
  }

  async #checkSickNode(sickNode: SickNode): Promise<void> {
    const { clock } = this.#driver;
    const context = { cluster: this.#cluster, clock, trace: this.#trace, health: this.#health, demotions: this.#demotions };
    this.#healing.timings.push(await checkSickNode(sickNode, { ...context, metadata: this.#invariants.metadata }));
  }

  /** Restores the backup onto new machines. Not after a loss of records, whose offsets were used again. */
  async #checkRestore(): Promise<void> {
    const scenario = this.#scenario;
    const { remote } = scenario;
    const backup = this.#remote?.backup ?? null;
    const invariants = this.#invariants;
    if (remote?.restores !== true || backup === null || invariants.electionLosses.length > 0) return;
    const run = { scenario, remote, invariants, recorder: this.#recorder, streams: this.#streams, trace: this.#trace, topic: TOPIC };
    this.#findings.push(...(await new RestoredCluster({ ...run, backup, nowMs: this.#driver.clock.monotonicMs() }).run()));
  }

  /** Waits until no transaction is open any more, and then lets one processor write the results that are still missing. */
  async #finishResults(): Promise<void> {
    const decided = (): boolean => this.#invariants.undecidedLogs().length === 0;
    const missing = (): string => `a transaction is still undecided in ${this.#invariants.undecidedLogs().join(", ")}`;
    const receiptsTimeoutMs = this.#kafkajsTransactions === null ? 0 : RECEIPTS_TIMEOUT_MS;
    const withinMs = Math.max(transactionTimeoutMsOf(this.#scenario), receiptsTimeoutMs) + ABORTED_WITHIN_MS;
    await this.#health.until("T3", withinMs, "the end of all programs", decided, missing);
    await this.#processors[0]?.finish();
    // An imitated Kafka answers a commit before its markers are written.
    if (this.#scenario.kafka !== null)
      await this.#health.until("T3", TRANSACTION_TIMEOUT_MS + ABORTED_WITHIN_MS, "the last commit", decided, missing);
  }

  /** Waits until the workers share the partitions evenly and have got the records that were there when the faults ended. */
  async #awaitWorkers(): Promise<void> {
    const { groupOwnership } = this.#invariants.metadata;
    for (const worker of this.#workers) worker.endFaults();
    const logs = Array.from({ length: this.#scenario.partitions }, (_, partition) => this.#invariants.logOf(`${TOPIC}-${partition}`));
    const ends = logs.map((log) => this.#invariants.committedLogs.get(log)?.highWatermark ?? 0);
    const isEven = (): boolean => {
      const { partitionCounts } = groupOwnership;
      const assigned = partitionCounts.reduce((sum, share) => sum + share, 0);
      return (
        partitionCounts.length === this.#workers.length &&
        assigned === logs.length &&
        Math.max(...partitionCounts) - Math.min(...partitionCounts) <= 1
      );
    };
    const hasCaughtUp = (): boolean => logs.every((log, at) => groupOwnership.nextOffset(log) >= (ends[at] ?? 0));
    const progress = (): number => logs.reduce((sum, log, at) => sum + Math.min(groupOwnership.nextOffset(log), ends[at] ?? 0), 0);
    const isReached = (): boolean => isEven() && hasCaughtUp();
    await this.#untilCaughtUp("L8", isReached, progress, () => "the workers do not share the records");
  }

  /**
   * Waits for a group to catch up. If readers take turns or links are slow, no fixed time suffices, so the limit starts again whenever the
   * group gets further.
   * @param progress a number that rises as the group gets closer to its target
   */
  async #untilCaughtUp(invariant: string, isReached: () => boolean, progress: () => number, missing: () => string): Promise<void> {
    await this.#health.untilCaughtUp(invariant, SHARED_WITHIN_MS, {
      isReached,
      progress: this.#readersTakeTurns || hasSlowLinks(this.#scenario.links) ? progress : () => 0,
      missing,
    });
  }

  /**
   * Waits until the share group has finished the records that were there when the faults ended. The group must first get past the offsets
   * that retention, deletion or compaction has removed (J6), and then reach the last stable offset of each partition (J3).
   */
  async #awaitSharers(): Promise<void> {
    for (const sharer of this.#sharers) sharer.endFaults();
    const { shareGroup } = this.#invariants.metadata;
    const orders = Array.from({ length: this.#scenario.partitions }, (_, partition) => `${TOPIC}-${partition}`);
    const ends = [...orders, `${JOBS_TOPIC}-0`, `${OLD_JOBS_TOPIC}-0`, `${TABLE_TOPIC}-0`].map((name) => {
      const log = this.#invariants.logOf(name);
      const { stableOffset = 0, logStartOffset = 0, compactedTo = 0 } = this.#invariants.committedLogs.get(log) ?? {};
      return { name, log, end: stableOffset, removedTo: Math.min(stableOffset, Math.max(logStartOffset, compactedTo)) };
    });
    const untilFinished = (invariant: string, target: "removedTo" | "end", missing: string): Promise<void> => {
      const behind = (): typeof ends => ends.filter((each) => shareGroup.firstUnfinished(each.log) < each[target]);
      const where = (): string[] => behind().map((each) => `${each.name} at ${shareGroup.firstUnfinished(each.log)} of ${each[target]}`);
      const isReached = (): boolean => behind().length === 0;
      const progress = (): number => ends.reduce((sum, each) => sum + Math.min(shareGroup.firstUnfinished(each.log), each[target]), 0);
      return this.#untilCaughtUp(invariant, isReached, progress, () => `${missing} (${where().join(", ")})`);
    };
    await untilFinished("J6", "removedTo", "the share group has not got past removed records");
    await untilFinished("J3", "end", "the share group has not finished all records");
  }

  async #createTopics(partitions: number): Promise<void> {
    const clientId = "judge";
    await using ottla = connect(this.#cluster, this.#trace, clientId);
    await ottla.admin().createTopic({ name: TOPIC, partitions });
    await ottla.admin().createTopic({ name: TABLE_TOPIC, partitions: 1, configs: tableSettings });
    await ottla.admin().alterConfigs([{ resource: { broker: "default" }, set: fastCleanerSettings }]);
    if (this.#scenario.sharers > 0) {
      await ottla.admin().createTopic({ name: JOBS_TOPIC, partitions: 1, configs: jobSettings });
      await ottla.admin().createTopics([OLD_JOBS_TOPIC, defaultDeadLetterTopic(SHARE_GROUP)].map((name) => ({ name, partitions: 1 })));
      // The group's limit must not apply to our workers (J10).
      await ottla.admin().alterGroupConfigs(SHARE_GROUP, { "share.delivery.count.limit": "2" });
    }
    if (this.#scenario.processors > 0) await ottla.admin().createTopic({ name: RESULTS_TOPIC, partitions });
    if (this.#producerV1 !== null) await ottla.admin().createTopic({ name: TRANSFERS_TOPIC, partitions: TRANSFERS_PARTITIONS });
    if (this.#kafkajs === null) return;
    // With two replicas on three nodes, every entry broker has to fetch some partition from another broker. Runs that lose or demote a node
    // keep three replicas, because a partition with two could not commit without that node.
    const { nodes, loss, sickNode } = this.#scenario;
    const replicas = nodes === 3 && loss === null && sickNode === null ? { replicationFactor: 2 } : {};
    await ottla.admin().createTopic({ name: KAFKAJS_TOPIC, partitions: KAFKAJS_PARTITIONS, ...replicas });
    await ottla.admin().createTopic({ name: RECEIPTS_TOPIC, partitions: KAFKAJS_PARTITIONS });
  }

  /** Reads everything and checks the whole history. */
  async #checkHistory(): Promise<void> {
    const { history, anomalies } = await checkHistory({
      cluster: this.#cluster,
      recorder: this.#recorder,
      invariants: this.#invariants,
      trace: this.#trace,
      topic: TOPIC,
      partitions: this.#scenario.partitions,
      acknowledgesUnsynced: this.#scenario.acknowledgesUnsynced,
      damagedRanges: this.#healing.damagedRanges,
    });
    if (this.#options.keepHistory === true) this.#history = history;
    this.#findings.push(...anomalies);
    await this.#checkTable();
    if (this.#jobSender !== null) await this.#checkSharers(history.drains, this.#jobSender);
    const { acknowledgesUnsynced, damage } = this.#scenario;
    const mayLoseRecords = acknowledgesUnsynced || damage !== null || this.#invariants.electionLosses.length > 0;
    if (this.#kafkajs !== null && !mayLoseRecords)
      this.#findings.push(...(await this.#kafkajs.findings(() => readResults(this.#cluster, this.#trace, KAFKAJS_TOPIC))));
    if (this.#kafkajsTransactions !== null && !mayLoseRecords)
      this.#findings.push(...this.#kafkajsTransactions.findings((await readResults(this.#cluster, this.#trace, RECEIPTS_TOPIC)).flat()));
    if (this.#processors.length === 0) return;
    this.#findings.push(...resultAnomalies(history.drains, await readResults(this.#cluster, this.#trace, RESULTS_TOPIC), mayLoseRecords));
    if (this.#producerV1 === null) return;
    const transfers = await readResults(this.#cluster, this.#trace, TRANSFERS_TOPIC);
    this.#findings.push(...this.#producerV1.findings(transfers.flat(), mayLoseRecords));
  }

  /**
   * Checks that each record that the share group counts as finished was processed by a member, is in the dead-letter topic, or was removed
   * from the log (J3, J10). The default retention must have removed none (J11).
   * @param drains the records of each partition, as read at the end of the run
   */
  async #checkSharers(drains: readonly FinalRead[], { committedOffsets, oldOffsets }: JobSender): Promise<void> {
    const { shareGroup } = this.#invariants.metadata;
    await using ottla = connect(this.#cluster, this.#trace, "judge-of-dead-letters");
    for await (const letter of ottla.consumer({ assign: [{ topic: defaultDeadLetterTopic(SHARE_GROUP), offset: 0 }], until: "end" })) {
      const [topic, partition, offset] = ["topic", "partition", "offset"].map((name) => String(letter.header(`dead-letter.${name}`)));
      shareGroup.onProcessed(this.#invariants.logOf(`${topic}-${partition}`), Number(offset));
    }
    const orders = drains.map(({ partition, records }) => ({
      name: this.#recorder.nameOf(partition),
      offsets: records.map(({ offset }) => offset),
    }));
    const oldJobs = `${OLD_JOBS_TOPIC}-0`;
    for (const { name, offsets } of [
      ...orders,
      { name: `${JOBS_TOPIC}-0`, offsets: committedOffsets },
      { name: oldJobs, offsets: oldOffsets },
    ]) {
      const log = this.#invariants.logOf(name);
      const startOffset = this.#invariants.committedLogs.get(log)?.logStartOffset ?? 0;
      const needed = offsets.filter((offset) => offset >= startOffset || name === oldJobs);
      const skipped = shareGroup.firstFinishedUnprocessed(log, needed);
      if (skipped === null) continue;
      const kind = shareGroup.hasFailed(log, skipped) ? "J10" : skipped < startOffset ? "J11" : "J3";
      this.#findings.push({
        kind,
        text: `${kind}: ${name}@${skipped} counts as finished, but no worker was done with it, and it has no dead letter`,
      });
    }
  }

  async #checkTable(): Promise<void> {
    const clientId = "judge-of-table";
    await using ottla = connect(this.#cluster, this.#trace, clientId);
    this.#findings.push(...(await this.#table.check(ottla)));
  }

  #addFinding(error: unknown): void {
    if (error instanceof Violation) this.#findings.push({ kind: error.invariant, text: error.message });
    else this.#findings.push({ kind: "stopped", text: error instanceof Error ? `${withCauses(error)}\n${error.stack}` : String(error) });
  }
}
