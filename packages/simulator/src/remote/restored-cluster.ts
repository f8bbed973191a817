import type { Ottla } from "@ottla/client";
import { delay, diskForPrograms, memoryHost, type MemoryHost, messageOf, SeededRandom } from "@ottla/host";
import { restoreCluster } from "@ottla/node";
import { uuidFromBytes } from "@ottla/protocol";
import { Cluster } from "../cluster/cluster.ts";
import { NODE_PORT } from "../cluster/settings.ts";
import { unobserved } from "../disk/replica-logs.ts";
import { drawKeepUnsynced } from "../faults/fault.ts";
import { connect, drain, readResults } from "../final-check.ts";
import { check } from "../history/check.ts";
import { withoutLostRecords } from "../history/lost-records.ts";
import type { Recorder } from "../history/recorder.ts";
import { resultAnomalies } from "../history/transactions.ts";
import type { Invariants } from "../invariants/invariants.ts";
import { logOf } from "../invariants/remote/group-offsets.ts";
import type { StoredPoint } from "../invariants/remote/remote-checks.ts";
import { Violation } from "../invariants/violation.ts";
import { JOBS_TOPIC, OLD_JOBS_TOPIC } from "../load/job-sender.ts";
import { KAFKAJS_TOPIC } from "../load/kafkajs-program.ts";
import { Processor, RESULTS_TOPIC, transactionTimeoutMsOf } from "../load/processor.ts";
import { memberOptions } from "../load/programs.ts";
import { DATA_DIRECTORY } from "../machine/machine.ts";
import type { SimulationReport } from "../report.ts";
import type { Scenario } from "../scenario.ts";
import { StepLimit } from "../step-limit.ts";
import type { StreamsLoad } from "../streams/streams-load.ts";
import type { Trace } from "../trace.ts";
import { remoteSettings, type RemoteScenario, STORE_URL } from "./remote-scenario.ts";
import { restoredDifference } from "./restored-records.ts";

const NEW_STORE_URL = "memory://restored";
const WHOLE_WITHIN_MS = 60_000;

/** The object store as it was at one moment of a run, and one of its restore points. */
export interface Backup extends StoredPoint {
  readonly objects: ReadonlyMap<string, Uint8Array>;
}

/** The run whose backup is restored. */
export interface Source {
  readonly backup: Backup;
  readonly scenario: Scenario;
  readonly remote: RemoteScenario;
  readonly invariants: Invariants;
  readonly recorder: Recorder;
  readonly streams: StreamsLoad | null;
  readonly trace: Trace;
  /** The topic of the programs that send and read. */
  readonly topic: string;
  readonly nowMs: number;
}

/** Restores a backup onto new machines, and checks that the cluster has what it had at the barrier (B13 of docs/internals/invariants.md). */
export class RestoredCluster {
  readonly #source: Source;
  readonly #driver: MemoryHost;
  readonly #random: SeededRandom;
  readonly #cluster: Cluster;
  /** Whether the restored cluster has an object store of its own. */
  readonly #hasStore: boolean;
  #violation: Violation | null = null;

  constructor(source: Source) {
    this.#source = source;
    const { backup, scenario, remote, trace } = source;
    const random = (this.#random = new SeededRandom(remote.seed ^ 0x2e57).fork());
    const driver = (this.#driver = memoryHost({ seed: random.below(2 ** 32), hostName: "driver" }));
    driver.clock.timeline.nowMs = source.nowMs;
    trace.clock = driver.clock;
    const stores = driver.objectStores.shared;
    const bucket = stores.bucket(STORE_URL);
    for (const [key, bytes] of backup.objects) bucket.put(key, bytes);
    bucket.beforeChange = (key) => this.#report(`the object ${key} of the source was changed`);
    stores.latencyMs = remote.latencyMs;
    this.#hasStore = random.below(2) === 0;
    this.#cluster = new Cluster({
      driver,
      seed: random.below(2 ** 32),
      nodes: scenario.nodes,
      clients: 1,
      programMachines: Math.min(scenario.streams, 1),
      trace,
      flushPolicy: "commit",
      racks: scenario.racks,
      windows: scenario.windows,
      imitate: scenario.kafka?.imitate,
      hasRetention: true,
      observer: () => unobserved,
      onReplayed: () => {},
      onEnded: (nodeId, error) => this.#report(`node ${nodeId} ended by itself: ${messageOf(error)}`),
    });
    // The source may have a user, but the checks read the restored cluster without a login.
    const settings = { "authorizer.class.name": "", ...(this.#hasStore && remoteSettings(remote, NEW_STORE_URL)) };
    for (const machine of this.#cluster.machines) machine.ownSettings = settings;
  }

  /** @throws Violation */
  async run(): Promise<SimulationReport["findings"]> {
    const { clock } = this.#driver;
    const stepLimit = new StepLimit(clock);
    let isOver = false;
    const work = this.#restoreAndCheck().finally(() => (isOver = true));
    work.catch(() => {});
    try {
      await clock.runUntil(() => {
        stepLimit.count();
        if (this.#violation !== null) throw this.#violation;
        return isOver;
      });
      return await work;
    } finally {
      for (const machine of [...this.#cluster.machines, ...this.#cluster.programMachines]) machine.kill();
    }
  }

  async #restoreAndCheck(): Promise<SimulationReport["findings"]> {
    const { backup, scenario, streams, trace } = this.#source;
    const cluster = this.#cluster;
    trace.note(`the restore point ${backup.point.barrier} is restored ${this.#hasStore ? "with" : "without"} a new object store`);
    await this.#restore();
    for (const { nodeId } of cluster.machines) await cluster.start(nodeId);
    await this.#untilWhole();
    await using ottla = connect(cluster, trace, "judge");
    await this.#checkRecords(ottla);
    await this.#checkGroups(ottla);
    const findings = [...(await this.#checkHistory(ottla))];
    if (scenario.streams > 0 && streams !== null) findings.push(...(await streams.continueIn(cluster, this.#driver.clock)));
    return findings.map(({ kind, text }) => ({ kind: "B13", text: `B13: after the restore, ${kind}: ${text}` }));
  }

  /** Restores onto a random node. A power failure may interrupt the first attempt, and one follows the last. */
  async #restore(): Promise<void> {
    const { backup, remote, trace } = this.#source;
    const random = this.#random;
    const { initialNodeIds } = this.#cluster;
    const machine = this.#cluster.machine(1 + random.below(initialNodeIds.length));
    const attempt = (host: MemoryHost): Promise<unknown> =>
      restoreCluster({
        host: { ...host, disk: diskForPrograms(host) },
        logger: trace.logger("restore"),
        from: STORE_URL,
        point: backup.point.barrier,
        dataDir: DATA_DIRECTORY,
        nodeId: machine.nodeId,
        address: { host: machine.hostName, port: NODE_PORT },
        voters: [...initialNodeIds],
        ...(this.#hasStore && { remoteStorageUrl: NEW_STORE_URL }),
        signal: new AbortController().signal,
      });
    let isDone = false;
    if (random.below(2) === 0) {
      const first = attempt(machine.boot()).then(() => (isDone = true));
      await Promise.race([first, delay(this.#driver.clock, random.below(20 * remote.latencyMs))]);
      first.catch(() => {});
      trace.note("the restoring machine loses power");
      machine.host.crash({ keep: drawKeepUnsynced(random) });
    }
    if (!isDone) await attempt(machine.boot());
    machine.host.crash({ keep: "none" });
  }

  /** Waits until all nodes vote and all replicas are in sync. */
  async #untilWhole(): Promise<void> {
    const { machines } = this.#cluster;
    const { clock } = this.#driver;
    const { partitions } = this.#source.backup.point;
    const replicasOf = (topic: string): number => Math.min(topic === KAFKAJS_TOPIC ? 2 : 3, machines.length);
    const inSync = (): number =>
      machines
        .flatMap(({ broker }) => broker?.inspect().replicas ?? [])
        .filter(({ leader, topicName }) => (leader?.inSync.committed.length ?? 0) >= replicasOf(topicName)).length;
    const allVote = (): boolean =>
      machines.every(({ serving, controller }) => serving && controller?.inspect()?.voters.length === machines.length);
    for (const untilMs = clock.monotonicMs() + WHOLE_WITHIN_MS; !allVote() || inSync() < partitions.length; await delay(clock, 50))
      if (clock.monotonicMs() > untilMs)
        throw new Violation(
          "L16",
          `${WHOLE_WITHIN_MS} ms after the restore ${inSync()} of ${partitions.length} partitions are in sync, and ${allVote() ? "all" : "not all"} nodes vote`,
        );
  }

  async #checkRecords(ottla: Ottla): Promise<void> {
    const { backup, invariants } = this.#source;
    const compacted = new Set(
      backup.point.facts.flatMap(({ record }) =>
        record.case === "config" && record.value.name === "cleanup.policy" && record.value.value?.includes("compact") === true
          ? [record.value.resource]
          : [],
      ),
    );
    const checks = backup.point.partitions.map(async ({ cut }) => {
      const committed = cut && invariants.committedLogs.get(logOf(cut));
      if (cut === undefined || committed === undefined) return;
      const topic = this.#topicOf(logOf(cut));
      const isCompacted = compacted.has(uuidFromBytes(cut.topicId));
      const difference = await restoredDifference(ottla, { topic, isCompacted, cut, committed, barrierIndex: backup.barrier.index });
      if (difference !== null) this.#report(`${committed.name} ${difference}`);
      const [start] = await ottla.admin().listOffsets([{ topic, partition: cut.partition, at: "earliest" }]);
      if (start?.offset !== cut.startOffset && topic !== JOBS_TOPIC && topic !== OLD_JOBS_TOPIC && !isCompacted)
        this.#report(`${committed.name} starts at ${start?.offset}, but its cut at ${cut.startOffset}`);
    });
    await Promise.all(checks);
  }

  async #checkGroups(ottla: Ottla): Promise<void> {
    const { offsets } = this.#source.backup.barrier;
    const ends = new Map(this.#source.backup.point.partitions.map(({ cut }) => [cut && logOf(cut), cut?.endOffset]));
    for (const { group, log, offset } of offsets.values()) {
      // One program commits arbitrary offsets.
      if (offset > (ends.get(log) ?? 0)) continue;
      const place = { topic: this.#topicOf(log), partition: Number(log.split("-")[1]) };
      const [found] = await ottla.admin().fetchGroupOffsets(group, [place]);
      if (found?.offset !== offset)
        this.#report(`group ${group} is at ${found?.offset} in ${place.topic}-${place.partition}, not ${offset}`);
    }
  }

  /** Checks the history up to the cuts, and lets a processor write the results that are missing. */
  async #checkHistory(ottla: Ottla): Promise<SimulationReport["findings"]> {
    const { backup, scenario, recorder, topic, trace } = this.#source;
    const drains = await drain(ottla, { recorder, topic, partitions: scenario.partitions });
    const afterCuts = backup.point.partitions
      .flatMap(({ cut }) => (cut !== undefined && this.#topicOf(logOf(cut)) === topic ? [cut] : []))
      .map(({ partition, endOffset }) => ({
        partition: recorder.partition(topic, partition),
        fromOffset: endOffset,
        untilOffset: Infinity,
        historyLength: recorder.events.length,
      }));
    const anomalies = check(withoutLostRecords(recorder.events, afterCuts), drains);
    const [host] = this.#cluster.clients;
    if (scenario.processors === 0 || host === undefined) return anomalies;
    const { access, roundTripMs } = this.#cluster;
    const options = { member: memberOptions(scenario), transactionTimeoutMs: transactionTimeoutMsOf(scenario), cutOff: () => {} };
    await new Processor({ ...options, name: "x1", host, random: this.#random, trace, topic, access, roundTripMs }).finish();
    // An imitated Kafka answers a commit before its markers are written.
    if (scenario.kafka !== null) await delay(this.#driver.clock, 2_000);
    return [...anomalies, ...resultAnomalies(drains, await readResults(this.#cluster, trace, RESULTS_TOPIC), false)];
  }

  /** The source may have deleted the topic since. */
  #topicOf(log: string): string {
    for (const { record } of this.#source.backup.point.facts)
      if (record.case === "topic" && log.startsWith(uuidFromBytes(record.value.topicId))) return record.value.name;
    throw new Violation("B2", `the restore point has a cut of ${log}, but not its topic`);
  }

  #report(text: string): void {
    this.#violation ??= new Violation("B13", `after the restore, ${text}`);
  }
}
