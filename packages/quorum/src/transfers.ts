import type { Clock, Logger } from "@ottla/host";
import type { Effects } from "./raft/index.ts";
import type { Engine } from "./engine.ts";
import { TICK_MS } from "./ticker.ts";
import { WriteRace } from "./write-race.ts";

/** The minimum time between two transfers that a slow disk causes. */
const BETWEEN_ATTEMPTS_MS = 10_000;

/** Hands over leadership to another controller when this node shuts down, or when another one writes much faster. */
export class Transfers {
  readonly #clock: Clock;
  readonly #logger: Logger;
  /** Runs this node's Raft algorithm, and holds its queued proposals and its disk writer. */
  readonly #engine: Engine;
  readonly #isConnected: (nodeId: number) => boolean;
  /** Callbacks that resolve the pending calls of `handOver`. */
  #waiting: (() => void)[] = [];
  readonly #race = new WriteRace();
  #nextAttemptMs = 0;

  constructor(clock: Clock, logger: Logger, engine: Engine, isConnected: (nodeId: number) => boolean) {
    this.#clock = clock;
    this.#logger = logger;
    this.#engine = engine;
    this.#isConnected = isConnected;
  }

  /** Hands over leadership, and waits until the transfer has ended, for at most `Raft.transferLimitTicks`.
   * @returns whether another controller leads now */
  async handOver(): Promise<boolean> {
    const { raft, proposals } = this.#engine;
    if (this.#engine.ended || raft.role !== "leader" || this.#hasNoSuccessor) return false;
    proposals.flush();
    let end = (): void => {};
    const ended = new Promise<void>((resolve) => (end = () => resolve()));
    this.#waiting.push(end);
    const timer = this.#clock.after(raft.transferLimitTicks * TICK_MS, end);
    this.#engine.step({ kind: "transferLeadership", to: null });
    await ended;
    timer.cancel();
    return this.#ledByAnother;
  }

  /** Called after each step of Raft, which may have ended a transfer. */
  afterStep({ transferFailed, persist }: Effects): void {
    const { raft } = this.#engine;
    // A leader without followers has no ticks, in which its writes would be checked.
    if (raft.role !== "leader" || raft.quietTicks === null) this.#race.clear();
    else if (persist !== null) this.#race.onWrite(raft.lastIndex, this.#clock.monotonicMs());
    if (this.#waiting.length === 0 || (!transferFailed && !this.#ledByAnother)) return;
    for (const resolve of this.#waiting.splice(0)) resolve();
  }

  /** Called when a connection to a peer broke. Ends the transfer if no voter is connected any more, as when all nodes stop together. */
  onConnectionBroken(): void {
    if (this.#waiting.length > 0 && this.#hasNoSuccessor) for (const resolve of this.#waiting.splice(0)) resolve();
  }

  /** Starts a transfer if this node leads, and another voter has stored an entry much faster. */
  transferIfSlower(): void {
    if (this.#race.isEmpty) return;
    const { raft } = this.#engine;
    const nowMs = this.#clock.monotonicMs();
    const voters = raft.followers.filter(({ peer }) => raft.voters?.voters.some(({ directoryId }) => directoryId === peer.directoryId));
    const times = this.#race.check({ own: raft.durableIndex, others: Math.max(0, ...voters.map(({ matchIndex }) => matchIndex)) }, nowMs);
    if (times === null || raft.transferring || nowMs < this.#nextAttemptMs) return;
    this.#nextAttemptMs = nowMs + BETWEEN_ATTEMPTS_MS;
    this.#logger.warn(
      { waitedMs: times.ownMs },
      `A write to this controller's log has been waiting for ${times.ownMs} ms, while another controller stored the same entry within ${times.othersMs} ms. This controller is therefore handing over leadership. Check this node's disk and CPU`,
    );
    this.#engine.proposals.flush();
    this.#engine.step({ kind: "transferLeadership", to: null });
  }

  /** Whether no voter is connected that could take over. */
  get #hasNoSuccessor(): boolean {
    return this.#engine.raft.voters?.voters.some(({ nodeId }) => this.#isConnected(nodeId)) !== true;
  }

  get #ledByAnother(): boolean {
    const { role, leader } = this.#engine.raft;
    return role !== "leader" && leader !== null;
  }
}
