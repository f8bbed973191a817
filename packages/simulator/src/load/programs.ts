import { SeededRandom } from "@ottla/host";
import type { Cluster } from "../cluster/cluster.ts";
import { rackOf, SESSION_TIMEOUT_MS } from "../cluster/settings.ts";
import type { Healing } from "../healing.ts";
import type { Recorder } from "../history/recorder.ts";
import type { Invariants } from "../invariants/invariants.ts";
import type { Liveness } from "../measurements/liveness.ts";
import type { Scenario } from "../scenario.ts";
import type { Trace } from "../trace.ts";
import { ABORTED_JOB_VALUE, JOBS_TOPIC, JobSender, OLD_JOBS_TOPIC } from "./job-sender.ts";
import type { KafkajsClientOptions } from "./kafkajs-client.ts";
import { KAFKAJS_TOPIC, KafkajsProgram } from "./kafkajs-program.ts";
import { KafkajsTransactions, RECEIPTS_TOPIC } from "./kafkajs-transactions.ts";
import { Processor, transactionTimeoutMsOf } from "./processor.ts";
import { ProducerV1 } from "./producer-v1.ts";
import { Program } from "./program.ts";
import type { MemberOptions, RestartingProgramOptions } from "./restarting-program.ts";
import { type RecordPosition, SimulatedShareConsumer } from "./sharer.ts";
import { TableClient, TABLE_TOPIC } from "./table.ts";
import { Worker } from "./worker.ts";

/**
 * What the simulated clients of one run need. The machines in `cluster.clients` are given out in this order: programs (which send and read
 * records), workers (a consumer group), processors (exactly-once processing), sharers (a share group). `scenario` says how many there are
 * of each.
 */
export interface ProgramsContext {
  readonly cluster: Cluster;
  readonly random: SeededRandom;
  /** Records every request and its result, for the checks at the end of the run. */
  readonly recorder: Recorder;
  readonly trace: Trace;
  readonly topic: string;
  readonly scenario: Scenario;
  /**
   * The safety checks. They know a partition by a key made of topic id and partition number; `logOf` returns that key for a name such as
   * `orders-2`.
   */
  readonly invariants: Invariants;
  /** Measures how soon the cluster works again after a fault. */
  readonly liveness: Liveness;
  /** Ends all faults, and checks that the cluster recovers in time. */
  readonly healing: Healing;
}

/**
 * Creates the programs that send and read, each on its own client machine. Acknowledgements and reads are checked against the committed
 * log.
 */
export function createPrograms({ cluster, random, invariants, liveness, healing, ...context }: ProgramsContext): Program[] {
  const { recorder, trace, topic, scenario } = context;
  const logOf = (partition: number): string => invariants.logOf(recorder.nameOf(partition));
  return cluster.clients.slice(0, scenario.programs).map(
    (host, at) =>
      new Program({
        name: `p${at + 1}`,
        host,
        access: cluster.access,
        random: new SeededRandom(random.below(2 ** 32)),
        recorder,
        trace,
        topic,
        partitions: scenario.partitions,
        paceMs: scenario.paceMs,
        rack: rackFor(scenario, at),
        onSent: (partition) => liveness.onSendStarted(logOf(partition)),
        onAcknowledged: (partition, offset, invokedMs) => {
          const log = logOf(partition);
          invariants.checkAcknowledged(log, offset);
          liveness.onSendAcknowledged(log, invokedMs);
        },
        // The index of the entry in the controllers' log that last set this config value, given as `name=value`.
        configIndexOf: (setting) => invariants.metadata.configIndexes.get(setting),
        onRead: (partition, offset) => {
          const log = logOf(partition);
          invariants.checkDelivered(log, offset);
          healing.onRecordRead(log, offset);
        },
      }),
  );
}

/** The rack of the program with index `at`: the racks of the nodes are assigned round-robin. Empty if there are no racks. */
function rackFor({ racks, nodes }: Scenario, at: number): string {
  return racks ? rackOf(1 + (at % nodes)) : "";
}

export function memberOptions({ kafka }: Scenario): MemberOptions {
  const assignor = kafka?.classicAssignor ?? null;
  return assignor === null ? {} : { assignor, sessionTimeoutMs: SESSION_TIMEOUT_MS };
}

/** Creates the client that keeps a key-value table in a compacted topic, on the machine of the last program. */
export function createTableClient({ cluster, random, trace, scenario, invariants }: ProgramsContext): TableClient {
  const host = cluster.clients[scenario.programs - 1];
  if (host === undefined) throw new Error("Cannot keep a table without a client machine");
  return new TableClient({
    host,
    trace,
    access: cluster.access,
    random: new SeededRandom(random.below(2 ** 32)),
    onAcknowledged: (offset) => invariants.checkAcknowledged(invariants.logOf(`${TABLE_TOPIC}-0`), offset),
    onRead: (offset) => invariants.checkDelivered(invariants.logOf(`${TABLE_TOPIC}-0`), offset),
  });
}

/** Starts the workers, which are the members of one consumer group. They use the client machines after those of the programs. */
export function createWorkers({ cluster, random, trace, topic, scenario, invariants }: ProgramsContext): Worker[] {
  return cluster.clients.slice(scenario.programs, scenario.programs + scenario.workers).map((host, at) => {
    const name = `w${at + 1}`;
    const worker = new Worker({
      name,
      host,
      trace,
      topic,
      access: cluster.access,
      roundTripMs: cluster.roundTripMs,
      random: new SeededRandom(random.below(2 ** 32)),
      member: memberOptions(scenario),
      rack: rackFor(scenario, at),
      // Called when the worker gets records of a partition.
      onDelivered(clientId, partition, fromOffset, untilOffset) {
        invariants.checkDelivered(invariants.logOf(`${topic}-${partition}`), untilOffset - 1);
        // Workers may skip offsets only if records can be lost: unsynced in a power failure, damaged on all replicas, or dropped by an
        // election.
        const mayHaveGaps = scenario.acknowledgesUnsynced || scenario.damage !== null || invariants.electionLosses.length > 0;
        invariants.deliveredToMember(clientId, invariants.logOf(`${topic}-${partition}`), fromOffset, untilOffset, mayHaveGaps);
      },
      cutOff: (isCutOff) => cluster.cutOff(cluster.clientNames[scenario.programs + at] ?? "", isCutOff),
    });
    worker.start();
    return worker;
  });
}

/** Starts the members of the share group, on the last client machines. */
export function createShareConsumers({ cluster, random, trace, topic, scenario, invariants }: ProgramsContext): SimulatedShareConsumer[] {
  const firstMachine = scenario.programs + scenario.workers + scenario.processors;
  const logOf = (place: RecordPosition): string => invariants.logOf(`${place.topic}-${place.partition}`);
  return cluster.clients.slice(firstMachine).map((host, at) => {
    const sharer = new SimulatedShareConsumer({
      name: `s${at + 1}`,
      host,
      trace,
      topic,
      access: cluster.access,
      roundTripMs: cluster.roundTripMs,
      random: new SeededRandom(random.below(2 ** 32)),
      keepsOrder: scenario.sharersKeepOrder,
      // Called when the member begins to process a record of the jobs topic.
      onJob(place, key, value) {
        // Only jobs of aborted transactions have this value, so no member may get one.
        if (value === ABORTED_JOB_VALUE) invariants.abortedRecordAcquired(logOf(place), place.offset);
        if (scenario.sharersKeepOrder) invariants.orderedProcessingBegan(logOf(place), place.offset, key);
      },
      onLongRun: (place, attempt, leaderEpoch) => invariants.runningJobs(logOf(place)).onBegun(place.offset, attempt, leaderEpoch),
      // The member has processed the record.
      onProcessed: (place) => invariants.metadata.shareGroup.onProcessed(logOf(place), place.offset),
      onFailed: (place) => invariants.metadata.shareGroup.onFailed(logOf(place), place.offset),
      // The broker has confirmed the member's acknowledgement.
      onAckConfirmed: (place) => invariants.shareAcknowledgementConfirmed(logOf(place), place.offset),
      cutOff: (isCutOff) => cluster.cutOff(cluster.clientNames[firstMachine + at] ?? "", isCutOff),
    });
    sharer.start();
    return sharer;
  });
}

/** Creates the client that sends jobs for the share group, on the machine of the first program. */
export function jobSenderOf({ cluster, random, trace, invariants }: ProgramsContext): JobSender {
  const [host] = cluster.clients;
  if (host === undefined) throw new Error("Cannot send jobs without a client machine");
  const identity = { name: "job-sender", host, random: new SeededRandom(random.below(2 ** 32)) };
  return new JobSender({
    ...identity,
    trace,
    topic: JOBS_TOPIC,
    readsOldJobs: () => invariants.metadata.shareGroup.hasProgress(invariants.logOf(`${OLD_JOBS_TOPIC}-0`)),
    access: cluster.access,
    roundTripMs: cluster.roundTripMs,
    cutOff: () => {},
  });
}

/** Creates the producer with transactions v1. */
export function createProducerV1(context: ProgramsContext): ProducerV1 {
  return new ProducerV1({ ...rawKafkaOptions(context), name: "producer-v1", topic: context.topic });
}

/** Creates the program that behaves as kafkajs does. */
export function createKafkajsProgram(context: ProgramsContext): KafkajsProgram {
  return new KafkajsProgram({ ...rawKafkaOptions(context), name: "kafkajs", topic: KAFKAJS_TOPIC, timesSent: new Map() }, "kafkajs");
}

/** Creates a transactional producer that imitates kafkajs. */
export function createKafkajsTransactions(context: ProgramsContext): KafkajsTransactions {
  return new KafkajsTransactions(
    { ...rawKafkaOptions(context), name: "kafkajs-transactions", topic: RECEIPTS_TOPIC, timesSent: new Map() },
    "receipt",
  );
}

/** The options of a program that writes Kafka's requests itself. It runs on the machine of the first program. */
function rawKafkaOptions({
  cluster,
  random,
  trace,
  scenario,
}: ProgramsContext): Omit<RestartingProgramOptions & KafkajsClientOptions, "name" | "topic" | "timesSent"> {
  const [host] = cluster.clients;
  if (host === undefined) throw new Error("Cannot run a producer without a client machine");
  return {
    host,
    random: new SeededRandom(random.below(2 ** 32)),
    hostNames: cluster.allMachines.map(({ hostName }) => hostName),
    hasSasl: scenario.kafka?.saslSessionMs !== undefined,
    trace,
    access: cluster.grpcAccess,
    roundTripMs: cluster.roundTripMs,
    cutOff: () => {},
  };
}

/** Starts the processors, which process each record exactly once. They use the client machines after those of the workers. */
export function createProcessors({ cluster, random, trace, topic, scenario }: ProgramsContext): Processor[] {
  const firstMachine = scenario.programs + scenario.workers;
  const hasLongTransactions = scenario.kafka?.hasLongTransactions === true;
  const transactionTimeoutMs = transactionTimeoutMsOf(scenario);
  return cluster.clients.slice(firstMachine, firstMachine + scenario.processors).map((host, at) => {
    const identity = { name: `x${at + 1}`, host, random: new SeededRandom(random.below(2 ** 32)) };
    const processor = new Processor({
      ...identity,
      trace,
      topic,
      access: cluster.access,
      roundTripMs: cluster.roundTripMs,
      member: memberOptions(scenario),
      transactionTimeoutMs,
      // A commit has to outlast the session too.
      ...(hasLongTransactions ? { requestTimeoutMs: transactionTimeoutMs } : {}),
      cutOff: (isCutOff) => cluster.cutOff(cluster.clientNames[firstMachine + at] ?? "", isCutOff),
    });
    // The others must be there to take over.
    if (hasLongTransactions && at === 0) host.network.beforeRequest = (frame) => processor.stallAtTimes(frame);
    host.network.withFaults = (connection) => processor.withLateRequests(connection);
    processor.start();
    return processor;
  });
}
