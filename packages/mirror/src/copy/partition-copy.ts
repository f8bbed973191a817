import type { PartitionRequest } from "@ottla/client/internal";
import { type pb, ProtocolError } from "@ottla/protocol";
import { messageOf } from "@ottla/runtime";
import { DivergedError, type Import } from "../records/plan-import.ts";
import type { Topic } from "../side.ts";
import { COPY_AGAIN, type MirroredPair } from "../topics/pairs.ts";

/** A partition may fail this often during an ordinary leader change, so retriable failures are reported only beyond this count. */
const QUIET_FAILURES = 8;

export interface Located {
  readonly kind: "located";
  /** The target's committed end, up to which the two sides are known to agree. */
  readonly endOffset: number;
  /** The offset of the next fetch. It is `endOffset`, or the source's log start offset if that is higher. */
  readonly offset: number;
  /** The source's leader epoch just before `offset`. */
  readonly lastEpoch: number | undefined;
  /** The epoch of the source's leader when the two sides were compared. */
  readonly leaderEpoch: number | undefined;
  /** Whether the target is known to have no record. */
  readonly isEmpty: boolean;
}

/**
 * A copy is "located" once both sides have been compared and it is known where to continue. It is "unlocated" at first, and again whenever
 * the sides may have come to differ.
 */
type State = { readonly kind: "unlocated" } | Located;

/** What the latest fetches have shown. */
interface SourceView {
  readonly endOffset: number;
  readonly stableOffset: number;
  /** How many fetches in a row have brought no records for any partition, although this partition's last stable offset was ahead. */
  readonly emptyFetches: number;
  /** Like `emptyFetches`, but counts the fetches in which records of other partitions may have filled the response. */
  readonly passedOver: number;
}

/** The members of `TopicCopy` that a partition uses. They are documented in that class. */
interface Owner {
  readonly pair: MirroredPair;
  readonly isActive: boolean;
  divergence: string | null;
  wasOvertaken: boolean;
  requireTombstones(nowMs: number): void;
}

export class PartitionCopy implements PartitionRequest {
  readonly owner: Owner;
  readonly partition: number;
  #state: State = { kind: "unlocated" };
  #source: SourceView = { endOffset: 0, stableOffset: 0, emptyFetches: 0, passedOver: 0 };
  #lag = 0;
  /** The last failure. It is cleared when an import succeeds, or when the source has nothing to copy. */
  #failure: { readonly message: string; readonly count: number; readonly mayPass: boolean } | null = null;

  constructor(owner: Owner, partition: number) {
    this.owner = owner;
    this.partition = partition;
  }

  get topic(): Topic {
    return this.owner.pair.source;
  }

  get state(): State {
    return this.#state;
  }

  get source(): SourceView {
    return this.#source;
  }

  /** The number of offsets that were left to copy at the last fetch or import. */
  get lag(): number {
    return this.#lag;
  }

  get hasBacklog(): boolean {
    return this.#state.kind === "located" && this.#state.offset < this.#source.stableOffset;
  }

  get failureCount(): number {
    return this.#failure?.count ?? 0;
  }

  /** The message of the last failure, if an operator should know of it. It is null while a retriable failure may still go away. */
  get problem(): string | null {
    const failure = this.#failure;
    return failure !== null && (!failure.mayPass || failure.count > QUIET_FAILURES) ? failure.message : null;
  }

  hasReached(offset: number): boolean {
    return this.#state.kind === "located" && offset <= this.#state.endOffset;
  }

  onLocated(found: Omit<Located, "kind">, sourceEnd: number): void {
    this.#source = { ...this.#source, endOffset: sourceEnd };
    this.#moveTo({ kind: "located", ...found });
  }

  locateAgain(): void {
    this.#state = { kind: "unlocated" };
  }

  /** @param hadRoom whether no other partition of the response had records */
  onFetched(from: Located, { records, highWatermark, lastStableOffset }: pb.FetchedPartition, hadRoom: boolean): void {
    const before = this.#source;
    const isWithheld = records.length === 0 && highWatermark === before.endOffset && lastStableOffset > from.offset;
    this.#source = {
      endOffset: highWatermark,
      stableOffset: lastStableOffset,
      emptyFetches: isWithheld ? before.emptyFetches + Number(hadRoom) : 0,
      passedOver: isWithheld ? before.passedOver + Number(!hadRoom) : 0,
    };
    this.#lag = Math.max(0, highWatermark - from.offset);
  }

  /** Called when the source has nothing to copy. */
  onIdle(): void {
    this.#failure = null;
  }

  onImported(from: Located, { endOffset, lastEpoch }: Import): void {
    this.#failure = null;
    // If `locateAgain` was called during the transfer, the partition stays unlocated.
    if (this.#state === from) this.#moveTo({ ...from, endOffset, lastEpoch, isEmpty: from.isEmpty && endOffset <= from.offset });
  }

  fail(error: unknown): void {
    const message = `partition ${this.partition}: ${messageOf(error)}`;
    if (error instanceof DivergedError) this.owner.divergence ??= `${message}; ${COPY_AGAIN}`;
    // An offset that is out of range is not reported immediately. The partition is located again, which shows whether records are missing.
    const mayPass = error instanceof ProtocolError && (error.retriable || error.error === "OFFSET_OUT_OF_RANGE");
    this.#failure = { message, count: this.failureCount + 1, mayPass };
  }

  #moveTo(next: Located): void {
    const offset = Math.max(next.offset, next.endOffset);
    const hasEpoch = next.lastEpoch !== undefined && next.lastEpoch >= 0 && offset === next.endOffset;
    this.#state = { ...next, offset, lastEpoch: hasEpoch ? next.lastEpoch : undefined };
    this.#lag = Math.max(0, this.#source.endOffset - offset);
  }
}
