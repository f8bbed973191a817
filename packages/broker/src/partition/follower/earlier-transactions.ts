import type { Gap } from "@ottla/log";
import { hasGivenUp, mayHaveGivenUp } from "../producers/walk-log.ts";
import type { Replica } from "../replica.ts";
import { type Following, skipLostOffsets } from "./realign.ts";

/**
 * The open transactions that a follower did not get from its present leader. Where one of the two logs has given up offsets, they may end
 * transactions at different offsets. So a transaction that spans such offsets must come from one log, or it could miss its marker.
 */
export class EarlierTransactions {
  readonly #replica: Replica;
  /** From this offset on, the log is a copy of the leader's. */
  #copiedFrom = Infinity;

  constructor(replica: Replica) {
    this.#replica = replica;
  }

  /** The first offset of the oldest one; Infinity if none is open. */
  get firstOffset(): number {
    const open = this.#replica.producers.transactionsOpenBefore(this.#copiedFrom);
    return open.reduce((least, { firstOffset }) => Math.min(least, firstOffset), Infinity);
  }

  /** The leader's snapshot now tells which transactions are open. */
  onReset(): void {
    this.#copiedFrom = 0;
  }

  /**
   * Call this before each attach request.
   * @param mayRefetch whether the replica is in neither the ISR nor the ELR
   * @returns a job that must run first, which removes them if they span given-up offsets of this log; null if there is no need
   */
  beforeAttach(mayRefetch: boolean): (() => Promise<void>) | null {
    const { log } = this.#replica;
    if (log.endOffset >= this.#copiedFrom) return null;
    this.#copiedFrom = log.endOffset;
    const from = this.firstOffset;
    if (!mayRefetch || from < log.startOffset || !mayHaveGivenUp(log, from)) return null;
    return async () => {
      if (await hasGivenUp(log, from)) await this.#truncateTo(from);
    };
  }

  /**
   * Handles offsets that the leader lacks. If it has given them up, the earlier transactions are fetched again. A replica that cannot do
   * that takes the offsets as lost, until `ottla recover` has run on it too.
   */
  passGap(gap: Gap, mayRefetch: boolean, following: Following): Promise<void> {
    const from = this.firstOffset;
    if (!gap.accepted || from === Infinity) return skipLostOffsets(this.#replica, gap, following);
    if (mayRefetch && from >= this.#replica.log.startOffset) return this.#truncateTo(from);
    return skipLostOffsets(this.#replica, { ...gap, accepted: false }, following);
  }

  async #truncateTo(offset: number): Promise<void> {
    const { log, producers, environment, name } = this.#replica;
    await producers.reloadAfter(environment.clock.wallMs(), () => log.truncateTo(offset));
    this.#replica.clampHighWatermark();
    environment.logger.warn(
      { partition: name, offset },
      `Fetching ${name} again from offset ${offset}, because the transaction there spans offsets that were given up`,
    );
  }
}
