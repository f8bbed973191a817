import type { Clock, Timer } from "@ottla/host";
import { isReadingMethod } from "./read-only.ts";

const MIN_AGE_MS = 2000;
const MAX_AGE_MS = 15_000;
/** A large answer has cost the cluster more, so it is kept longer: a second for each 100 KB. */
const CHARACTERS_PER_MS = 100;
/** So has a slow one, such as the names of topics, for which Kafka sends all their partitions. */
const AGE_PER_MS_OF_CALL = 5;
const MAX_ENTRIES = 1000;
const MAX_CHARACTERS = 64 << 20;

interface Entry {
  readonly json: Promise<string>;
  characters: number;
  expiry: Timer | null;
}

/** Lets all tabs share the results of reading `Admin` methods, while a call runs and for a few seconds. Errors are not kept. */
export class AnswerCache {
  readonly #clock: Clock;
  readonly #entries = new Map<string, Entry>();
  #characters = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  answer(method: string, args: unknown, call: () => Promise<string>): Promise<string> {
    // A user sees the effect of a change immediately, and also that of one which failed halfway.
    if (!isReadingMethod(method)) return call().finally(() => this.clear());
    // A preview decides about a change, so it must be current.
    if (method === "planGroupReset") return call();
    const key = `${method}${JSON.stringify(args)}`;
    return this.#entries.get(key)?.json ?? (this.#entries.size < MAX_ENTRIES ? this.#load(key, call) : call());
  }

  clear(): void {
    for (const [key, entry] of this.#entries) this.#drop(key, entry);
  }

  #load(key: string, call: () => Promise<string>): Promise<string> {
    const beganMs = this.#clock.monotonicMs();
    const entry: Entry = { json: call(), characters: 0, expiry: null };
    this.#entries.set(key, entry);
    const drop = (): void => this.#drop(key, entry);
    const keep = ({ length }: string): void => {
      if (this.#entries.get(key) !== entry) return;
      entry.characters = key.length + length;
      this.#characters += entry.characters;
      const tookMs = this.#clock.monotonicMs() - beganMs;
      const leftMs = Math.min(Math.max(MIN_AGE_MS, length / CHARACTERS_PER_MS, tookMs * AGE_PER_MS_OF_CALL), MAX_AGE_MS) - tookMs;
      if (leftMs <= 0 || this.#characters > MAX_CHARACTERS) drop();
      else entry.expiry = this.#clock.after(leftMs, drop);
    };
    entry.json.then(keep, drop);
    return entry.json;
  }

  #drop(key: string, entry: Entry): void {
    if (this.#entries.get(key) !== entry) return;
    this.#entries.delete(key);
    this.#characters -= entry.characters;
    entry.expiry?.cancel();
  }
}
