import { isThenable, messageOf } from "@ottla/runtime";
import type { Logger, Unchecked } from "../api/client.ts";
import type { ConsumerPayloads, EventNames, InstrumentationEvent } from "../api/events.ts";
import { invalid } from "./options.ts";

export type Role = "producer" | "consumer" | "admin";
type Key = keyof ConsumerPayloads;
type Listener = (event: InstrumentationEvent<Unchecked>) => unknown;

const COMMON: readonly Key[] = ["CONNECT", "DISCONNECT", "REQUEST", "REQUEST_TIMEOUT", "REQUEST_QUEUE_SIZE"];
const OF_GROUPS: readonly Key[] = ["GROUP_JOIN", "REBALANCING", "RECEIVED_UNSUBSCRIBED_TOPICS", "HEARTBEAT", "COMMIT_OFFSETS"];
const OF_RUNS: readonly Key[] = ["FETCH_START", "FETCH", "START_BATCH_PROCESS", "END_BATCH_PROCESS", "STOP", "CRASH"];

let nextId = 0;

/** The instrumentation events of one producer, consumer or admin. */
export class Events<R extends Role = Role> {
  readonly names: EventNames<R, ConsumerPayloads>;
  readonly #logger: Logger;
  /** By the name of the event. A list is replaced and never changed, because a listener may add or remove others. */
  readonly #listeners = new Map<string, readonly { readonly listener: Listener }[]>();

  constructor(role: R, logger: Logger) {
    this.#logger = logger;
    const keys = role === "consumer" ? [...COMMON, ...OF_GROUPS, ...OF_RUNS] : COMMON;
    const entries = keys.map((key) => [key, `${role}.${key.startsWith("REQUEST") ? "network." : ""}${key.toLowerCase()}`]);
    this.names = Object.fromEntries(entries);
  }

  on(name: string, listener: Listener): () => void {
    const known: string[] = Object.values(this.names);
    if (!known.includes(name)) throw invalid("event name", name, `one of ${known.join(", ")}`);
    const entry = { listener };
    this.#listeners.set(name, [...this.#entriesOf(name), entry]);
    return () =>
      void this.#listeners.set(
        name,
        this.#entriesOf(name).filter((each) => each !== entry),
      );
  }

  hasListener(key: Key): boolean {
    return this.#entriesOf(this.names[key]).length > 0;
  }

  /** Errors of listeners are logged. */
  emit<K extends Key>(key: K, payload?: ConsumerPayloads[K]): void {
    if (!this.hasListener(key)) return;
    const type: string = this.names[key];
    // kafkajs declares the id as text, and gives a number.
    const event = { id: nextId++ as Unchecked, type, timestamp: Date.now(), payload };
    const report = (error: unknown): void => this.#logger.error(`A listener has failed: ${messageOf(error)}`, { eventName: type });
    for (const { listener } of this.#entriesOf(type))
      try {
        const result = listener(event);
        if (isThenable(result)) void result.then(undefined, report);
      } catch (error) {
        report(error);
      }
  }

  #entriesOf(name: string): readonly { readonly listener: Listener }[] {
    return this.#listeners.get(name) ?? [];
  }
}
