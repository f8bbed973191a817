import { type Clock, delay, SeededRandom } from "@ottla/host";
import type { Cluster } from "../cluster/cluster.ts";
import { connect } from "../final-check.ts";
import type { Health } from "../health.ts";
import type { Trace } from "../trace.ts";

const NAME = "slow-disks";
const TRANSACTIONS = 2;
/** The limit of L17. It includes an election, the restart of a node, and the other programs' turns at the disks. */
const SYNCS_PER_TRANSACTION = 60;

/** A phase in which the disks of all nodes are slow together, as throttled cloud volumes are. */
export interface SlowDisks {
  readonly syncMs: number;
  /** A node that is restarted at its beginning, which may be the active controller. */
  readonly restarted: number | null;
  readonly seed: number;
}

/** For one seed in four. */
export function drawSlowDisks(seed: number, nodes: number): SlowDisks | null {
  const random = new SeededRandom(seed ^ 0x510d).fork();
  if (random.below(4) > 0) return null;
  return { syncMs: 800 + random.below(800), restarted: nodes < 3 || random.below(3) === 0 ? null : 1 + random.below(nodes), seed };
}

/** Slows all disks of a healthy cluster until a new producer has committed some transactions.
 * @throws Violation L17 */
export async function checkSlowDisks(
  { syncMs, restarted, seed }: SlowDisks,
  { cluster, clock, trace, health }: { cluster: Cluster; clock: Clock; trace: Trace; health: Health },
): Promise<void> {
  const random = new SeededRandom(seed);
  await using ottla = connect(cluster, trace, NAME);
  await ottla.admin().createTopic({ name: NAME, partitions: 1 }, { ifNotExists: true });
  trace.note(`all disks take about ${syncMs} ms for a sync`);
  for (const machine of cluster.allMachines)
    machine.slowLatencyMs = (operation) => (operation.startsWith("sync") ? syncMs * (0.8 + random.below(400) / 1000) : 0);
  if (restarted !== null) cluster.machine(restarted).kill();
  const starting = restarted === null ? null : cluster.start(restarted);
  let committed = 0;
  const commit = async (): Promise<void> => {
    await using producer = ottla.producer({ transactionalId: NAME });
    for (; committed < TRANSACTIONS; committed++) await producer.transaction((tx) => tx.send(NAME, { value: "" }));
  };
  const keepTrying = (): Promise<void> => commit().catch(() => delay(clock, syncMs).then(keepTrying));
  const committing = keepTrying();
  const limitMs = TRANSACTIONS * SYNCS_PER_TRANSACTION * syncMs;
  const ms = await health.until("L17", limitMs, "all disks became slow", () => committed === TRANSACTIONS, "transactions do not commit");
  trace.note(`${TRANSACTIONS} transactions have committed on slow disks in ${Math.round(ms / syncMs)} times a sync`);
  for (const machine of cluster.allMachines) machine.slowLatencyMs = null;
  // A sync that has begun stays slow, and would count against the limit of the next check.
  await Promise.all([starting, committing, delay(clock, 1.2 * syncMs)]);
}
