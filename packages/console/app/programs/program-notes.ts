import { request, textOf } from "../api.ts";

/** A JSON record that a process of `@ottla/streams` writes about itself to an internal topic (docs/internals/formats/streams.md). */
export interface StatusRecord<T> {
  readonly value: T;
  readonly timestamp: number;
  /** The previous note with the same key; null if this page has not seen one. */
  readonly before: Omit<StatusRecord<T>, "before"> | null;
}

/** The latest note for each key in an internal topic of a streams program. Each `read` continues where the previous one ended. */
export class StatusRecords<T> {
  readonly latest = new Map<string, StatusRecord<T>>();
  readonly #path: string;
  readonly #prefix: string;
  #nextOffset = 0;

  /** @param prefix only keys with this prefix are kept, without the prefix */
  constructor(topic: string, prefix: string) {
    this.#path = `api/topics/${encodeURIComponent(topic)}/records`;
    this.#prefix = prefix;
  }

  /** Fetches the new records of the topic and updates `latest`.
   * @throws Error when the node refuses the request */
  async read(): Promise<void> {
    const response = await request(`${this.#path}?from=${this.#nextOffset}&contains=${encodeURIComponent(this.#prefix)}`);
    for (const line of (await textOf(response)).split("\n")) if (line !== "") this.#apply(JSON.parse(line) as NoteRecord<T>);
  }

  #apply({ offset, timestamp, key, value }: NoteRecord<T>): void {
    this.#nextOffset = Math.max(this.#nextOffset, offset + 1);
    if (typeof key !== "string" || !key.startsWith(this.#prefix)) return;
    const name = key.slice(this.#prefix.length);
    const previous = this.latest.get(name);
    if (value === null) this.latest.delete(name);
    else
      this.latest.set(name, {
        value,
        timestamp,
        before: previous === undefined ? null : { value: previous.value, timestamp: previous.timestamp },
      });
  }
}

interface NoteRecord<T> {
  readonly offset: number;
  readonly timestamp: number;
  readonly key: unknown;
  readonly value: T | null;
}
