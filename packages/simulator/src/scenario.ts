import { SeededRandom } from "@ottla/host";
import type { ImitatedCluster } from "@ottla/testbed";
import { drawLinks, type LinkChoice, type LinkScenario } from "./cluster/link-scenario.ts";
import { type Fault, type FaultKind, journalKinds, sicknessKinds } from "./faults/fault.ts";
import { drawNodeLoss, type NodeLoss } from "./faults/node-loss.ts";
import { planFaults } from "./faults/plan.ts";
import { drawSickNode, type SickNode } from "./faults/sick-node.ts";
import { drawSlowDisks, type SlowDisks } from "./faults/slow-disks.ts";
import { drawRemote, type RemoteScenario } from "./remote/remote-scenario.ts";

/** The cluster that the programs meet when they speak Kafka's protocol. */
export interface KafkaScenario {
  readonly imitate: ImitatedCluster;
  /** The setting connections.max.idle.ms of the brokers, on fast links. */
  readonly idleMs: number;
  /** How long a SASL session lasts; undefined without authentication. */
  readonly saslSessionMs: number | undefined;
  /** The assignor of classic groups; null for groups of KIP-848. */
  readonly classicAssignor: "cooperative-sticky" | "range" | null;
  /** Whether transactions of processors outlast their sessions, so that a partition gets a new owner while one is open. */
  readonly hasLongTransactions: boolean;
}

/** Everything that a seed determines before a run begins. */
export interface Scenario {
  readonly nodes: number;
  /** Null if the programs speak gRPC. */
  readonly kafka: KafkaScenario | null;
  /** Null if the cluster has no object store. */
  readonly remote: RemoteScenario | null;
  readonly links: LinkScenario;
  readonly partitions: number;
  /** The number of client programs that send and read records. */
  readonly programs: number;
  /** The number of members of a consumer group. */
  readonly workers: number;
  /** Whether each node is in its own rack, and each client reads from the replica in the client's rack. */
  readonly racks: boolean;
  /** The number of programs that read records and write a result for each of them, exactly once. */
  readonly processors: number;
  /** The number of processes that run a program of `@ottla/streams`. */
  readonly streams: number;
  /** Whether the nodes run on Windows, whose disks treat file names and open files differently. */
  readonly windows: boolean;
  /** The number of members of a share group. */
  readonly sharers: number;
  /** Whether the share group keeps the order of each key. */
  readonly sharersKeepOrder: boolean;
  /** The mean time between two bursts of sends of one program. */
  readonly paceMs: number;
  /** The setting log.flush.policy of the brokers. With `commit` they sync records before they acknowledge them. */
  readonly flushPolicy: string;
  /** Whether brokers acknowledge records before these are synced. Then a power failure may lose acknowledged records. */
  readonly acknowledgesUnsynced: boolean;
  /** The mean time between changes of the topic's flush policy, from `commit` to `flushPolicy` or back; null for no changes. */
  readonly flushChangesMs: number | null;
  /** The setting log.journal.bytes of the brokers. */
  readonly journalBytes: number;
  /** The setting log.open.files.max of the brokers. */
  readonly maxOpenFiles: number;
  /** How long faults are injected. */
  readonly faultsMs: number;
  readonly faults: readonly Fault[];
  /** A node that is lost permanently near the end of `faultsMs`, or null. */
  readonly loss: NodeLoss | null;
  /** A partition in which batches are damaged in every replica after all other faults have ended, or null. */
  readonly damage: { readonly partition: number; readonly seed: number } | null;
  /** Follows the other faults. */
  readonly slowDisks: SlowDisks | null;
  readonly sickNode: SickNode | null;
}

export interface ScenarioOptions {
  readonly seed: number;
  readonly nodes?: number;
  /** What the programs speak; `grpc` by default. With `kafka`, the seed chooses the release that the brokers imitate. */
  readonly transport?: "grpc" | "kafka";
  /** How many programs read as members of one consumer group; none by default. */
  readonly workers?: number;
  /** How many programs write a result for each record, exactly once; none by default. */
  readonly processors?: number;
  /** How many processes run a program of `@ottla/streams`; none by default. */
  readonly streams?: number;
  /** Whether the nodes run on Windows; on Linux by default. */
  readonly windows?: boolean;
  /** How many programs read as members of a share group; none by default. */
  readonly sharers?: number;
  /** Whether the cluster backs up and tiers to an object store; false by default. */
  readonly remote?: boolean;
  /** Which links are slow; drawn from the seed by default. */
  readonly links?: LinkChoice;
  /** The size of the write journal, 0 for none; drawn from the seed by default. */
  readonly journalBytes?: number;
  /** How long faults are injected, in virtual time. */
  readonly faultsMs?: number;
  /** The kinds of faults to draw from; all when absent. */
  readonly only?: readonly FaultKind[];
}

/** Values of `paceMs`, drawn with equal probability. Few of them are short, because a record costs about twenty simulation steps, and it is
 * faults that reveal bugs, not the number of records. */
const pacesMs = [50, 100, 200, 400, 400, 800, 800, 800];
/** Values of `flushPolicy`, drawn with equal probability. */
const flushPolicies = ["commit", "commit", "commit", "commit", "commit", "commit", "os", "interval:200"];
/** Values of `journalBytes`, drawn with equal probability. The small ones rotate and trim all the time, and the smallest is often full. */
const journalSizes = [0, 1024, 4096, 4096, 16_384, 16_384, 65_536, 262_144, 64 << 20, 64 << 20];

/** Half of the runs have classic groups and transactions v1, and half have KIP-848 and transactions v2. */
const imitatedClusters: readonly ImitatedCluster[] = ["kafka-3.6", "kafka-3.9", "kafka-4", "kafka-4"];
const idleTimesMs = [1_500, 600_000, 600_000];

function drawKafka(seed: number): KafkaScenario {
  const random = new SeededRandom(seed ^ 0x6afa).fork();
  const imitate = imitatedClusters[random.below(imitatedClusters.length)] ?? "kafka-4";
  const idleMs = idleTimesMs[random.below(idleTimesMs.length)] ?? 600_000;
  const assignor = random.below(3) === 0 ? "range" : "cooperative-sticky";
  const saslSessionMs = random.below(3) === 0 ? 4_000 : undefined;
  const hasLongTransactions = random.below(3) > 0;
  return { imitate, idleMs, saslSessionMs, hasLongTransactions, classicAssignor: imitate === "kafka-4" ? null : assignor };
}

/** Draws a scenario at random from the seed; by default with three nodes and 60 s of faults. */
export function drawScenario({
  seed,
  nodes = 3,
  transport = "grpc",
  workers = 0,
  processors = 0,
  streams = 0,
  windows = false,
  sharers = 0,
  remote = false,
  links,
  journalBytes: chosenJournalBytes,
  faultsMs = 60_000,
  only,
}: ScenarioOptions): Scenario {
  const drawnLinks = drawLinks(seed, links, remote);
  if (transport === "kafka" && sharers > 0) throw new Error("Cannot simulate a share group on the Kafka transport, which has none");
  const random = new SeededRandom(seed).fork();
  const drawn = {
    nodes,
    kafka: transport === "kafka" ? drawKafka(seed) : null,
    remote: remote ? drawRemote(seed, faultsMs, drawnLinks) : null,
    links: drawnLinks,
    partitions: 2 + random.below(4),
    programs: 2,
    workers,
    processors,
    streams,
    windows,
    sharers,
    // A run with an object store has more programs.
    paceMs: Math.max(pacesMs[random.below(pacesMs.length)] ?? 100, remote ? 400 : 0),
    faultsMs,
    faults: planFaults({
      seed: random.below(2 ** 32),
      nodes,
      durationMs: faultsMs - 2_000,
      everyMs: [1_500, 3_000, 6_000][random.below(3)] ?? 3_000,
      ...(only === undefined ? {} : { only }),
    }),
    flushPolicy: flushPolicies[random.below(flushPolicies.length)] ?? "commit",
  };
  // What a streams program or a share group delivers is compared with its input. So runs with either must lose no records, by a power
  // failure or by damage.
  const mayLoseRecords = streams + sharers === 0;
  const scenario = mayLoseRecords ? drawn : { ...drawn, flushPolicy: "commit" };
  const acknowledgesUnsynced = scenario.flushPolicy !== "commit";
  // One run in three loses a node, if the cluster has enough nodes to keep its quorum.
  const loss = nodes < 3 || random.below(3) > 0 ? null : drawNodeLoss(random, nodes, faultsMs);
  const flushChangesMs = acknowledgesUnsynced ? ([null, 3_000, 8_000][random.below(3)] ?? null) : null;
  // Damage is not combined with the loss of a node. It also needs synced logs: at the end of an unsynced log it looks like records that
  // were never written. Kafka's protocol cannot tell a reader which offsets are damaged.
  const hasDamage = transport === "grpc" && mayLoseRecords && loss === null && !acknowledgesUnsynced && random.below(3) === 0;
  const damage = hasDamage ? { partition: random.below(scenario.partitions), seed: random.below(2 ** 32) } : null;
  // These two are drawn from separate random streams (the constants are arbitrary), so that they do not change the other values of a seed.
  // Only runs with a consumer group and without transactional programs (processors, streams) get racks, two in three of them.
  const racks = workers > 0 && processors === 0 && streams === 0 && new SeededRandom(seed ^ 0x7ac4).below(3) > 0;
  const sharersKeepOrder = sharers > 0 && new SeededRandom(seed ^ 0x0de2).below(2) === 0;
  // The journal has a stream of its own too, so that a seed without a journal keeps its faults.
  const ofJournal = new SeededRandom(seed ^ 0x10c5).fork();
  const drawnJournalBytes = journalSizes[ofJournal.below(journalSizes.length)] ?? 0;
  const journalBytes = chosenJournalBytes ?? drawnJournalBytes;
  const maxOpenFiles = ofJournal.below(2) === 0 && journalBytes > 0 ? 16 : 1000;
  const journalPlan = { seed: ofJournal.below(2 ** 32), nodes, durationMs: faultsMs - 2_000, everyMs: 10_000, only: journalKinds };
  // A sickness is drawn long enough for a demotion in about half of the cases.
  const sicknessPlan = { seed: seed ^ 0x51c5, nodes, durationMs: faultsMs - 2_000, everyMs: 2 * faultsMs, only: sicknessKinds };
  const faults = [
    ...scenario.faults,
    ...(journalBytes > 0 && only === undefined ? planFaults(journalPlan) : []),
    ...(only === undefined ? planFaults(sicknessPlan).map((fault) => ({ ...fault, forMs: fault.forMs + 5_000 })) : []),
  ];
  const slowDisks = loss === null && only === undefined ? drawSlowDisks(seed, nodes) : null;
  return {
    ...scenario,
    slowDisks,
    // Damage to all replicas comes before the idle phase, and can leave the sick node with the best copy.
    sickNode: loss === null && only === undefined ? drawSickNode(seed, nodes, damage === null) : null,
    faults,
    journalBytes,
    maxOpenFiles,
    acknowledgesUnsynced,
    loss,
    flushChangesMs,
    damage,
    racks,
    sharersKeepOrder,
  };
}
