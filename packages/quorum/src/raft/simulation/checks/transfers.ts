import type { SimulatedVoter } from "../voter.ts";
import { assertInvariant, type Step } from "./step.ts";

/** Checks that a leadership transfer succeeds or is cancelled within one election timeout (R18 of docs/internals/invariants.md). */
export class TransferChecks {
  readonly #electionTicks: number;
  /** How many ticks the current transfer of each node has lasted. */
  readonly #transferTicks = new Map<number, number>();

  constructor(electionTicks: number) {
    this.#electionTicks = electionTicks;
  }

  /** Called when a node starts or restarts. */
  onStarted({ self }: SimulatedVoter): void {
    this.#transferTicks.delete(self.nodeId);
  }

  /** Called after each step of a node. */
  afterStep({ voter, before, input, effects }: Step): void {
    const node = voter.self.nodeId;
    const { transferring, role, term } = voter.raft;
    if (input.kind === "message" && input.message.kind === "timeout-now") {
      const { message } = input;
      const isStale = message.term < before.term || message.last.index < before.last.index || message.last.term < before.last.term;
      assertInvariant(
        !isStale || role !== "candidate" || before.role === "candidate",
        "R18 TransferEnds",
        () =>
          `node ${node} (term ${before.term}, last entry ${before.last.index}) campaigns on a stale timeout-now of term ${message.term} with last entry ${message.last.index}`,
      );
    }
    assertInvariant(
      !transferring || role === "leader",
      "R18 TransferEnds",
      () => `node ${node} transfers leadership in term ${term} as ${role}`,
    );
    if (before.transferring)
      assertInvariant(
        effects.persist?.entries.length !== 1 || role !== "leader" || input.kind !== "propose",
        "R18 TransferEnds",
        () => `node ${node} appends during a leadership transfer`,
      );
    if (before.transferring && input.kind === "read")
      assertInvariant(
        effects.reads.some(({ index }) => index === null),
        "R18 TransferEnds",
        () => `node ${node} begins a read during a leadership transfer`,
      );
    if (!transferring) return void this.#transferTicks.delete(node);
    const ticks = (this.#transferTicks.get(node) ?? 0) + (input.kind === "tick" ? 1 : 0);
    this.#transferTicks.set(node, ticks);
    assertInvariant(
      ticks <= this.#electionTicks,
      "R18 TransferEnds",
      () => `node ${node} has been transferring leadership for ${ticks} ticks`,
    );
  }
}
