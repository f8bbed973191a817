import { type Clock, delay, SeededRandom } from "@ottla/host";
import type { Cluster } from "../cluster/cluster.ts";
import type { Health } from "../health.ts";
import type { Demotions } from "../invariants/demotions.ts";
import type { Liveness } from "../measurements/liveness.ts";
import type { Scenario } from "../scenario.ts";
import type { Trace } from "../trace.ts";
import type { Fault } from "./fault.ts";
import { inject } from "./inject.ts";
import { loseNode } from "./node-loss.ts";
import type { Operator } from "./operator.ts";

export interface FaultScheduleContext {
  readonly cluster: Cluster;
  readonly clock: Clock;
  readonly random: SeededRandom;
  readonly trace: Trace;
  readonly scenario: Scenario;
  /** Runs admin operations, as a human operator would. */
  readonly operator: Operator;
  /** Tells whether the cluster has recovered, and which nodes it can afford to lose. */
  readonly health: Health;
  /** Measures how soon the cluster works again after a fault, and throws if that takes too long. */
  readonly liveness: Liveness;
  readonly demotions: Demotions;
  /** The indexes in `scenario.faults` of the faults to skip. */
  readonly without: ReadonlySet<number>;
}

/** Injects the faults of a scenario, each at its time. */
export class FaultSchedule {
  readonly #context: FaultScheduleContext;

  constructor(context: FaultScheduleContext) {
    this.#context = context;
  }

  /** Injects all faults and resolves when the last one has ended. */
  async run(): Promise<void> {
    const { clock, scenario } = this.#context;
    const beginMs = clock.monotonicMs();
    const endMs = beginMs + scenario.faultsMs; // `faultsMs` is the duration of the phase with faults.
    await Promise.all([
      ...scenario.faults.map((fault, number) => this.#inject(fault, number, beginMs)),
      this.#changeFlushPolicy(endMs),
      this.loseNode(beginMs + (scenario.loss?.atMs ?? 0), endMs),
    ]);
    await delay(clock, Math.max(0, endMs - clock.monotonicMs()));
  }

  /**
   * If the scenario plans the permanent loss of a node, takes one out at `atMs`: the node that the scenario names, or else the next one
   * whose loss the cluster can tolerate. While no node qualifies, keeps trying until `untilMs`, and then stops.
   */
  async loseNode(atMs: number, untilMs: number): Promise<void> {
    const { clock, scenario, cluster, operator, health, liveness, trace } = this.#context;
    const { loss } = scenario;
    if (loss === null) return;
    await delay(clock, Math.max(0, atMs - clock.monotonicMs()));
    const { initialNodeIds } = cluster;
    // All nodes, beginning with the one that the scenario names. Node ids start at 1.
    const candidates = [...initialNodeIds.slice(loss.node - 1), ...initialNodeIds.slice(0, loss.node - 1)];
    for (;;) {
      // Wait while an admin operation is in progress, because it may change the set of voters.
      const node = operator.busy ? undefined : candidates.find((one) => health.canTolerateLossOf(one));
      if (node !== undefined) {
        trace.note(`node ${node} is permanently lost: ${loss.kind}`);
        liveness.onNodeLost();
        return loseNode({ ...loss, node }, cluster, new SeededRandom(loss.seed));
      }
      if (clock.monotonicMs() >= untilMs) return trace.note("no node is taken out: the cluster cannot tolerate the loss of any");
      await delay(clock, 20);
    }
  }

  async #inject(fault: Fault, number: number, beginMs: number): Promise<void> {
    const { clock, cluster, trace, liveness, health, operator, demotions, without } = this.#context;
    await delay(clock, Math.max(0, beginMs + fault.atMs - clock.monotonicMs()));
    if (without.has(number)) return;
    trace.note(
      `fault ${number}: ${fault.kind}, node ${fault.node}${fault.other === fault.node ? "" : ` (and ${fault.other})`}, ${fault.forMs} ms`,
    );
    const recoveryMeasured = liveness.onFaultStarted(fault, health.healthy);
    const injected = inject(fault, {
      cluster,
      clock,
      random: new SeededRandom(fault.seed),
      clients: cluster.clientNames,
      operator,
      // Destroy no disk while a voter is being removed. The leader allows the removal because the two remaining voters are alive. If one of
      // them lost its disk right after that check, the quorum would be gone for good. A loss before the request is allowed: the leader must
      // then refuse the removal.
      mayLoseData: (nodeId) => !operator.removingVoter && health.mayLoseData(nodeId),
    });
    await Promise.all([recoveryMeasured, demotions.during(fault, injected).finally(() => liveness.faultEnds())]);
    trace.note(`fault ${number} is over`);
  }

  /** Switches the topic repeatedly between the flush policy `commit` and that of the scenario. */
  async #changeFlushPolicy(untilMs: number): Promise<void> {
    const { clock, scenario, random, operator } = this.#context;
    const { flushChangesMs, flushPolicy } = scenario;
    if (flushChangesMs === null) return;
    for (let policy = "commit"; clock.monotonicMs() < untilMs; policy = policy === "commit" ? flushPolicy : "commit") {
      await delay(clock, (flushChangesMs * (50 + random.below(100))) / 100);
      await operator.changeFlushPolicy(policy);
    }
  }
}
