import { GapMarkers, type Outcome, type PartState, type TransactionPart } from "@ottla/broker";
import type { Disk } from "@ottla/host";
import type { Log } from "@ottla/log";
import { UsageError } from "../exit-codes.ts";

/** The flags of `ottla recover`. Each value names a transaction as LOG:OFFSET. */
export interface GivenOutcomes {
  readonly commit: readonly string[];
  readonly abort: readonly string[];
}

/** @throws UsageError if a transaction has both outcomes */
export function parseOutcomes({ commit, abort }: GivenOutcomes): Map<string, Outcome> {
  const both = commit.find((name) => abort.includes(name));
  if (both !== undefined) throw new UsageError(`Give ${both} either --commit or --abort`);
  return new Map([...commit.map((name) => [name, "committed"] as const), ...abort.map((name) => [name, "aborted"] as const)]);
}

export interface TransactionAtGap extends TransactionPart {
  /** What the flags take. */
  readonly name: string;
  readonly log: string;
  readonly state: PartState;
}

/** The transactions whose end markers may be among the damaged offsets of some logs. */
export class TransactionsAtGaps {
  readonly #markers: ReadonlyMap<Log, GapMarkers>;

  private constructor(markers: ReadonlyMap<Log, GapMarkers>) {
    this.#markers = markers;
  }

  static async find(logs: readonly Log[], disk: Disk): Promise<TransactionsAtGaps> {
    const markers = new Map<Log, GapMarkers>();
    // Offsets that are given up count too, because earlier releases wrote no markers for them.
    for (const log of logs) if (log.hasGapWithin(log.startOffset, log.endOffset)) markers.set(log, await GapMarkers.find(log, disk));
    return new TransactionsAtGaps(markers);
  }

  list(given: ReadonlyMap<string, Outcome>): TransactionAtGap[] {
    return [...this.#markers].flatMap(([log, markers]) =>
      [...markers.states(outcomesIn(log, markers, given))].map(([part, state]) => {
        const { producerId, firstOffset, lastOffset } = part;
        return { name: nameOf(log, part), log: log.name, producerId, firstOffset, lastOffset, state };
      }),
    );
  }

  /** Writes the markers that the gaps need, and gives up their other offsets.
   * @returns false, without changing anything, if `given` lacks the outcome of a transaction that is in doubt
   * @throws Error before anything is changed, if an outcome is impossible, or names no transaction of the list */
  async acceptLoss(given: ReadonlyMap<string, Outcome>, nowMs: number): Promise<boolean> {
    const transactions = this.list(given);
    const unknown = [...given.keys()].find((wanted) => !transactions.some(({ name }) => name === wanted));
    if (unknown !== undefined)
      throw new UsageError(
        `Nothing was changed: ottla recover lists no transaction ${JSON.stringify(unknown)}. An earlier attempt may have ended it`,
      );
    if (transactions.some(({ state }) => state === "in doubt")) return false;
    const writes = [...this.#markers].map(([log, markers]) => markers.plan(outcomesIn(log, markers, given), nowMs));
    for (const write of writes) await write();
    return true;
  }
}

function outcomesIn(log: Log, markers: GapMarkers, given: ReadonlyMap<string, Outcome>): Map<TransactionPart, Outcome> {
  const outcomes = new Map<TransactionPart, Outcome>();
  for (const part of markers.states().keys()) {
    const outcome = given.get(nameOf(log, part));
    if (outcome !== undefined) outcomes.set(part, outcome);
  }
  return outcomes;
}

function nameOf(log: Log, { firstOffset }: TransactionPart): string {
  return `${log.name}:${firstOffset}`;
}
