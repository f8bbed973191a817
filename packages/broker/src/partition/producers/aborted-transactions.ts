import { invariantBroken } from "@ottla/protocol";

export interface AbortedTransaction {
  readonly producerId: number;
  readonly firstOffset: number;
  /** The offset of the transaction's abort marker. */
  readonly endOffset: number;
  /**
   * The first offset of the oldest transaction that was still open when this one ended; `endOffset` if none was. Every transaction that
   * ends later begins at this offset or above, which lets {@link AbortedTransactions.within} stop early.
   */
  readonly stableOffset: number;
}

const FIELDS = 4;
const END_OFFSET_FIELD = 2;
const GROWTH = 1.5;
const EMPTY = new Float64Array(0);

/**
 * The aborted transactions of a partition, in the order of their end markers. None may be forgotten while the log has its records, so
 * there can be millions. They are packed into one array outside the heap, where the garbage collector does not visit them.
 */
export class AbortedTransactions implements Iterable<AbortedTransaction> {
  /** The fields of each transaction, in the order of {@link AbortedTransaction}, and then unused room. */
  #fields = EMPTY;
  #length = 0;

  get length(): number {
    return this.#length;
  }

  /** The offset of the newest end marker; -1 if there is none. */
  get lastEndOffset(): number {
    return this.#length === 0 ? -1 : this.#field(this.#length - 1, END_OFFSET_FIELD);
  }

  *[Symbol.iterator](): Iterator<AbortedTransaction> {
    for (let index = 0; index < this.#length; index++) yield this.#at(index);
  }

  /** Makes room for this many transactions in all. */
  reserve(count: number): void {
    if (count * FIELDS <= this.#fields.length) return;
    const larger = new Float64Array(count * FIELDS);
    larger.set(this.#fields);
    this.#fields = larger;
  }

  push({ producerId, firstOffset, endOffset, stableOffset }: AbortedTransaction): void {
    if (this.#length * FIELDS === this.#fields.length) this.reserve(Math.floor(this.#length * GROWTH) + 1);
    this.#fields.set([producerId, firstOffset, endOffset, stableOffset], this.#length * FIELDS);
    this.#length++;
  }

  /** The aborted transactions that overlap this range of offsets.
   * @param until exclusive */
  within(from: number, until: number): AbortedTransaction[] {
    const found: AbortedTransaction[] = [];
    for (let index = this.#firstEndingAt(from); index < this.#length; index++) {
      const aborted = this.#at(index);
      if (aborted.firstOffset < until) found.push(aborted);
      if (aborted.stableOffset >= until) break;
    }
    return found;
  }

  /** Forgets the transactions that end below an offset, and frees their memory. */
  forgetBelow(offset: number): void {
    const expiredCount = this.#firstEndingAt(offset);
    if (expiredCount === 0) return;
    this.#fields = this.#fields.slice(expiredCount * FIELDS, this.#length * FIELDS);
    this.#length -= expiredCount;
  }

  #at(index: number): AbortedTransaction {
    return {
      producerId: this.#field(index, 0),
      firstOffset: this.#field(index, 1),
      endOffset: this.#field(index, END_OFFSET_FIELD),
      stableOffset: this.#field(index, 3),
    };
  }

  #field(index: number, field: number): number {
    return this.#fields[index * FIELDS + field] ?? invariantBroken(`aborted transaction ${index} of ${this.#length} is read`);
  }

  /** The index of the first transaction that ends at this offset or later. */
  #firstEndingAt(offset: number): number {
    let low = 0;
    let high = this.#length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#field(middle, END_OFFSET_FIELD) < offset) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
