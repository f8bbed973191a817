/**
 * Queues the records of a share group by key, so that only one record of each key is delivered at a time, in the order in which they were
 * added. A `key` here is the hash of a record's key.
 */
export class KeyOrder<Item> {
  /** The unfinished records of each key. Only the first may be delivered. */
  readonly #queues = new Map<number, Set<Item>>();

  /** Appends a record to the queue of its key; does nothing if it is in the queue already.
   * @returns whether the record is the first of its key */
  add(key: number, item: Item): boolean {
    const queue = this.#queues.get(key);
    if (!queue) {
      this.#queues.set(key, new Set<Item>().add(item));
      return true;
    }
    queue.add(item);
    return first(queue) === item;
  }

  /** The record of a key that may be delivered; null if the key has none. */
  firstOf(key: number): Item | null {
    const queue = this.#queues.get(key);
    return queue ? first(queue) : null;
  }

  /** Makes a record the first of its key, whether or not it is in the queue already. */
  moveToFront(key: number, item: Item): void {
    this.#queues.set(key, new Set([item, ...(this.#queues.get(key) ?? [])]));
  }

  /** Removes a finished record.
   * @returns the record that has become the first of its key; null if none has */
  remove(key: number, item: Item): Item | null {
    const queue = this.#queues.get(key);
    if (!queue?.has(item)) return null;
    if (queue.size === 1) {
      this.#queues.delete(key);
      return null;
    }
    const wasFirst = first(queue) === item;
    queue.delete(item);
    return wasFirst ? first(queue) : null;
  }
}

function first<Item>(queue: ReadonlySet<Item>): Item | null {
  for (const item of queue) return item;
  return null;
}
