import { type Clock, delay, SeededRandom } from "@ottla/host";
import type { Cluster } from "../cluster/cluster.ts";
import { NODE_PORT } from "../cluster/settings.ts";
import { connect } from "../final-check.ts";
import type { Health } from "../health.ts";
import type { CommittedMetadata } from "../invariants/decisions.ts";
import type { Demotions } from "../invariants/demotions.ts";
import type { Machine } from "../machine/machine.ts";
import type { RecoveryTime } from "../measurements/liveness.ts";
import type { Trace } from "../trace.ts";

const NAME = "sick-node";
/** The limit of L18. */
const RECOVERED_WITHIN_MS = 10_000;
const SLOW_SYNC_MS = 500;
/** A send that has waited for the slow disk takes longer than this. */
const FAST_SEND_MS = 250;
/** A new active controller, or a broker that has just started, needs this long until it has enough reports for a verdict. */
const SETTLE_MS = 2000;
/** Long enough for the writes and timers that the load has left behind. */
const IDLE_MS = 60_000;

/** Faults that leave a node's process and heartbeats running. Each function injects one, and returns a function that removes it. */
export const sicknesses = {
  "slow disk"(machine: Machine): () => void {
    machine.slowLatencyMs = (operation) => (operation.startsWith("sync") ? SLOW_SYNC_MS : 0);
    return () => (machine.slowLatencyMs = null);
  },
  /** In half of the cases only syncs hang, as long as the page cache serves everything else. */
  "hung disk"({ host: { disk } }: Machine, random: SeededRandom): () => void {
    disk.hang(random.below(2) === 0 ? undefined : () => true);
    return () => disk.resume();
  },
  unreachable({ host: { network } }: Machine): () => void {
    network.block(NODE_PORT);
    return () => network.unblock(NODE_PORT);
  },
};

/** A phase in which one node of a healthy cluster is sick. It may be the active controller. */
export interface SickNode {
  readonly kind: keyof typeof sicknesses;
  readonly node: number;
  /** Whether the phase comes after the end of all load, with an empty partition. Under load some write always meets the sick disk. */
  readonly isIdle: boolean;
  readonly seed: number;
}

/** For one seed in three. */
export function drawSickNode(seed: number, nodes: number, mayBeIdle: boolean): SickNode | null {
  const random = new SeededRandom(seed ^ 0x51c4).fork();
  if (nodes < 3 || random.below(3) > 0) return null;
  const kinds = Object.keys(sicknesses) as SickNode["kind"][];
  return {
    kind: kinds[random.below(kinds.length)] ?? "slow disk",
    node: 1 + random.below(nodes),
    isIdle: random.below(2) === 1 && mayBeIdle,
    seed,
  };
}

interface Context {
  readonly cluster: Cluster;
  readonly clock: Clock;
  readonly trace: Trace;
  readonly health: Health;
  readonly metadata: CommittedMetadata;
  readonly demotions: Demotions;
}

/** Makes a partition's leader sick until it leads nothing, is in no ISR, and sends are fast again.
 * @throws Violation L18 */
export async function checkSickNode({ kind, node, isIdle, seed }: SickNode, context: Context): Promise<RecoveryTime> {
  const { cluster, clock, trace, health, metadata, demotions } = context;
  await using ottla = connect(cluster, trace, NAME);
  const others = cluster.initialNodeIds.filter((each) => each !== node).slice(0, 2);
  await ottla
    .admin()
    .createTopic({ name: NAME, assignments: [[node, ...others]], configs: { "flush.policy": "commit" } }, { ifNotExists: true });
  await using producer = ottla.producer();
  // A partition gets its files with its first record, and a disk that hangs then does so before any write or sync.
  if (!isIdle) await producer.send(NAME, { value: "" });
  await delay(clock, isIdle ? IDLE_MS : SETTLE_MS);

  trace.note(`node ${node} is sick: ${kind}`);
  const cure = sicknesses[kind](cluster.machine(node), new SeededRandom(seed));
  let isFast = false;
  let isOver = false;
  const isAvoided = (): boolean =>
    [...metadata.partitions.values()].every(({ record: { replicas, isr } }) => replicas.length < 3 || !isr.includes(node));
  const keepSending = async (): Promise<void> => {
    for (; !isOver; await delay(clock, 50)) {
      const beganMs = clock.monotonicMs();
      await producer.send(NAME, { value: "" });
      isFast = isAvoided() && clock.monotonicMs() - beganMs < FAST_SEND_MS + 10 * cluster.roundTripMs;
    }
  };
  const sending = keepSending();
  // A failure is thrown below.
  sending.catch(() => {});
  const recovered = health.until("L18", RECOVERED_WITHIN_MS, `node ${node} became sick (${kind})`, () => isFast, "it still delays sends");
  const ms = await demotions.during({ kind, node, other: node }, recovered);
  trace.note(`sends are fast again after ${Math.round(ms)} ms`);
  isOver = true;
  cure();
  await sending;
  return { target: `L18 sends are fast again, ${kind}${isIdle ? " in an idle cluster" : ""}`, limitMs: RECOVERED_WITHIN_MS, ms };
}
