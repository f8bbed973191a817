import type { Entry, Voter, Voters, VoterSet } from "../../types.ts";
import { chainHash } from "../hash.ts";
import type { SimulatedVoter } from "../voter.ts";
import { rule } from "./step.ts";

/** An upper bound on the terms in a simulation. An entry's key is `index * TERM_LIMIT + term`. */
const TERM_LIMIT = 0x100000;

/** An entry that some node has committed. */
export interface Committed {
  readonly term: number;
  /** The hash of the log up to this entry. */
  readonly hash: number;
  /** The term of the leader that committed it first. */
  readonly inTerm: number;
  /** The new voters, if this entry changes them. */
  readonly voters: Voters | null;
}

/** Everything that was ever written or committed, including what was lost in crashes. `rule` throws if an invariant does not hold; names such as R3 are
 * those of docs/invariants.md. A directory id identifies a node's disk, as in KIP-853. */
export class History {
  /** The committed entries; entry 1 is at position 0. */
  readonly committed: Committed[] = [];
  /** For each index and term, the hash of the log up to that entry and the directory id of the leader that wrote it. */
  readonly #prefixes = new Map<number, { readonly hash: number; readonly by: string }>();
  /** For each directory id, the newest term in which its node was the first to write an entry. */
  readonly #newestTerms = new Map<string, number>();
  /** The hashes of each node's log up to each index, as written to its disk. */
  readonly #hashes = new Map<number, number[]>();

  hashes(nodeId: number): number[] {
    const hashes = this.#hashes.get(nodeId);
    if (hashes === undefined) throw new Error(`no node ${nodeId}`);
    return hashes;
  }

  /** The hash of the committed log up to `index`; NaN, which equals nothing, if that entry is not committed. */
  hashOf(index: number): number {
    return index === 0 ? 0 : (this.committed[index - 1]?.hash ?? Number.NaN);
  }

  /** The hash of the log up to this entry on the node that wrote it. */
  prefixHash(entry: Entry): number | undefined {
    return this.#prefixes.get(keyOf(entry))?.hash;
  }

  votersAt(index: number): VoterSet | null {
    for (let at = Math.min(index, this.committed.length); at > 0; at--) {
      const voters = this.committed[at - 1]?.voters ?? null;
      if (voters !== null) return { index: at, voters };
    }
    return null;
  }

  /** Called when a node has written entries to its disk. */
  written({ nodeId, directoryId }: Voter, entries: readonly Entry[]): void {
    const hashes = this.hashes(nodeId);
    for (const entry of entries) {
      rule(entry.index === hashes.length, "R3 LogMatching", () => `node ${nodeId} writes entry ${entry.index} after ${hashes.length - 1}`);
      const hash = chainHash(hashes[entry.index - 1] ?? Number.NaN, entry);
      const key = keyOf(entry);
      const known = this.#prefixes.get(key);
      rule(
        known === undefined || known.hash === hash,
        "R3 LogMatching",
        () => `node ${nodeId} has a log up to entry ${entry.index} of term ${entry.term} that differs from one written earlier`,
      );
      if (known === undefined) {
        this.#prefixes.set(key, { hash, by: directoryId });
        this.#newestTerms.set(directoryId, entry.term);
      }
      hashes.push(hash);
    }
  }

  /** Called when a node starts or restarts: reads from its disk what is left of its log. */
  started(voter: SimulatedVoter): void {
    const { nodeId, directoryId } = voter.self;
    const { lastIndex, term } = voter.raft;
    // A leader that is the only voter may lose a term in a crash and use it again, as long as it has sent no message in it, which R9 checks.
    if ((this.#newestTerms.get(directoryId) ?? 0) > term)
      for (const [key, { by }] of this.#prefixes) if (by === directoryId && key % TERM_LIMIT > term) this.#prefixes.delete(key);
    const hashes = [0];
    for (let index = 1; index <= lastIndex; index++) {
      const entry = voter.disk.syncedEntryAt(index);
      // A trimmed entry was committed, so the history has its hash.
      const hash = entry === undefined ? this.committed[index - 1]?.hash : chainHash(hashes[index - 1] ?? Number.NaN, entry);
      rule(hash !== undefined, "R12 NoHoleNoGhost", () => `node ${nodeId} restarts without entry ${index}, which was not committed`);
      hashes.push(hash);
    }
    this.#hashes.set(nodeId, hashes);
  }
}

function keyOf({ index, term }: Entry): number {
  return index * TERM_LIMIT + term;
}
