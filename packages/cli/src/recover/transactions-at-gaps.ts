import { GapMarkers, type Outcome, type TransactionPart } from "@ottla/broker";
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

  /** Asks for the outcomes that are neither saved nor given; empty if there are none. */
  describe(given: ReadonlyMap<string, Outcome> = new Map()): string {
    const lines = this.#named("inDoubt")
      .filter(([name]) => !given.has(name))
      .map(
        ([name, { producerId, firstOffset, lastOffset }]) => `  ${name}  producer ${producerId}, offsets ${firstOffset} to ${lastOffset}`,
      );
    if (lines.length === 0) return "";
    return [
      "These transactions are in doubt, because their end markers may be among the damaged offsets:",
      ...lines,
      "Read their records with read_uncommitted, and compare them with your application's results. Then give --accept-loss with --commit LOG:OFFSET or --abort LOG:OFFSET for each",
    ].join("\n");
  }

  /** Writes the markers that the gaps need, and gives up their other offsets.
   * @throws Error before anything is changed, if an outcome is missing or impossible, or names no transaction in doubt */
  async acceptLoss(given: ReadonlyMap<string, Outcome>, nowMs: number): Promise<void> {
    const decidable = new Map(this.#named("decidable"));
    const unknown = [...given.keys()].find((name) => !decidable.has(name));
    if (unknown !== undefined)
      throw new UsageError(`Nothing was given up: ${JSON.stringify(unknown)} is no transaction in doubt. List them with ottla recover`);
    const missing = this.describe(given);
    if (missing !== "") throw new Error(`Nothing was given up. ${missing}`);
    const writes = [...this.#markers].map(([log, markers]) => {
      const outcomes = new Map<TransactionPart, Outcome>();
      for (const part of markers.decidable) {
        const outcome = given.get(nameOf(log, part));
        if (outcome !== undefined) outcomes.set(part, outcome);
      }
      return markers.plan(outcomes, nowMs);
    });
    for (const write of writes) await write();
  }

  #named(list: "inDoubt" | "decidable"): [name: string, part: TransactionPart][] {
    return [...this.#markers].flatMap(([log, markers]) =>
      markers[list].map((part): [string, TransactionPart] => [nameOf(log, part), part]),
    );
  }
}

function nameOf(log: Log, { firstOffset }: TransactionPart): string {
  return `${log.name}:${firstOffset}`;
}
