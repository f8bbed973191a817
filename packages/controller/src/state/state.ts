import { type Change, ClusterTables, type Fact, type FactKey, Facts } from "@ottla/metadata";
import { assert, type pb } from "@ottla/protocol";
import { AuditHistory } from "./audit.ts";
import { Digest } from "./digest.ts";
import { EventHistory } from "./events.ts";
import { encodeFact, factHandlers } from "./facts.ts";
import { Groups } from "./groups.ts";
import { Offsets } from "./offsets.ts";
import { PartitionIndex } from "./partition-index.ts";
import { PendingOffsets } from "./pending-offsets.ts";
import { ReplyCache } from "./replies.ts";
import { ShareProgress } from "./share-progress.ts";
import { ShareSubscriptions } from "./share-subscriptions.ts";
import { Transactions } from "./transactions.ts";

/**
 * The state machine of the controllers. A fact is a record that sets a value and replaces the earlier fact with the same key. The state
 * holds all facts by key, plus lookup tables for decisions. It changes only by replaying and undoing records, both of which are
 * deterministic, so every controller that replays the same records has the same state and digest.
 */
export class State extends ClusterTables {
  readonly #facts = new Facts<State>(factHandlers, this);
  readonly #digest = new Digest();
  readonly partitions = new PartitionIndex();
  readonly groups = new Groups();
  readonly offsets = new Offsets();
  readonly pendingOffsets = new PendingOffsets();
  readonly shareProgress = new ShareProgress();
  readonly shareSubscriptions = new ShareSubscriptions();
  readonly transactions = new Transactions();
  /** Cached replies to the commands of brokers, for commands that are resent. */
  readonly replies = new ReplyCache();
  /** The recent events that `ottla cluster events` shows. */
  readonly events = new EventHistory<pb.EventRecord>();
  readonly audit = new AuditHistory();
  nextProducerId = 0;

  /** The current voters as a record. Until the voters are first changed, they are the cluster's initial voters. */
  get votersRecord(): pb.VotersRecord {
    return this.lastVoterChange ?? { voters: [...this.voters], replacing: [] };
  }

  /** The number of facts. */
  get size(): number {
    return this.#facts.all().size;
  }

  get digest(): Uint8Array {
    return this.#digest.bytes();
  }

  get(key: FactKey): Fact | undefined {
    return this.#facts.all().get(key);
  }

  facts(): ReadonlyMap<FactKey, Fact> {
    return this.#facts.all();
  }

  /** Applies a record and adds what it changed to `changes`.
   * @returns the encoded size in bytes of the value that the record set
   * @throws Error for a record of a type that this version does not know: a node that cannot replay the log must stop */
  replay({ record }: pb.MetadataRecord, changes: Change[]): number {
    let bytes = 0;
    for (const change of this.#facts.changesOf(record)) {
      bytes += this.#apply(change);
      changes.push(change);
    }
    return bytes;
  }

  /** Loads a fact from a checkpoint. The state must have no value for its key yet.
   * @param encoded the fact as {@link encodeFact} encoded it */
  restore(fact: Fact, encoded: Uint8Array): void {
    for (const change of this.#facts.changesOf(fact)) this.#apply(change, encoded);
  }

  /** Undoes changes, which must be the most recent ones. */
  undo(changes: readonly Change[]): void {
    for (const { key, before, after } of changes.toReversed()) {
      assert(this.get(key) === (after ?? undefined), `${key} changed again before its change was undone`);
      this.#apply({ key, before: after, after: before });
    }
  }

  /** @returns the size of the new value in bytes, 0 for a removal */
  #apply(change: Change, encoded = change.after && encodeFact(change.after)): number {
    // `encoded` is computed before anything changes: encoding throws for a number that a record cannot hold.
    if (change.before) this.#digest.subtract(encodeFact(change.before));
    if (encoded) this.#digest.add(encoded);
    this.#facts.apply(change);
    return encoded?.length ?? 0;
  }
}
