import { json, type Ottla, topic } from "@ottla/client";
import { type Clock, delay, messageOf, type Random } from "@ottla/host";

// The input topics of the simulated streams programs, and the writer that fills them with random records.

/** The value of a record in the input. */
export interface Event {
  readonly id: string;
  readonly user: string;
  readonly amount: number;
}

export interface User {
  /** Never changes for a user, so that a join gives the same result whenever it happens. */
  readonly factor: number;
  readonly visits: number;
}

export const clicks = topic("clicks", json<Event>());
export const purchases = topic("purchases", json<Event>());
export const users = topic("users", json<User>());
/** Events in the order of their timestamps, each written twice. An event is written only after all earlier ones are stored. */
export const readings = topic("readings", json<Event>());

/** A record read back from an input topic. The expected results are computed from these. */
export interface Row<V> {
  readonly key: string;
  readonly value: V;
  readonly timestamp: number;
  readonly partition: number;
}

/** All records of the topics, those of each partition in order. */
export interface Input {
  readonly clicks: readonly Row<Event>[];
  readonly purchases: readonly Row<Event>[];
  readonly users: readonly Row<User | null>[];
  readonly readings: readonly Row<Event>[];
  /** How many partitions each topic has. */
  readonly partitions: number;
}

const USERS = 12;
/** The number of further users, who have no events. Only these are ever deleted. */
const IDLE_USERS = 4;
const MAX_BURST = 6;
const BURST_EVERY_MS = 400;
/** Most events are written at most this long after they happened, a few much later. */
const LATE_MS = 1_500;
const VERY_LATE_MS = 15_000;
/** Each reading is written again after this time, or a little later. */
export const REPEATED_AFTER_MS = 3_000;

/** Writes the input: first all users, then random events and updates of users until it is stopped. */
export class InputWriter {
  readonly #ottla: Ottla;
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #stop = new AbortController();
  #running: Promise<unknown> = Promise.resolve();
  /** How often each error message occurred. */
  readonly errors = new Map<string, number>();

  constructor(ottla: Ottla, clock: Clock, random: Random) {
    this.#ottla = ottla;
    this.#clock = clock;
    this.#random = random;
  }

  /** Resolves once all users are written. */
  async start(): Promise<void> {
    await this.#ottla.producer().sendAll(
      users,
      Array.from({ length: USERS }, (_, at) => ({ key: `u${at}`, value: userOf(at, 0) })),
    );
    this.#running = Promise.all([this.#writeEventsAndUsers(), this.#writeReadings()]);
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    await this.#running;
    await this.#ottla.close();
  }

  async #writeEventsAndUsers(): Promise<void> {
    const [clock, random] = [this.#clock, this.#random];
    const producer = this.#ottla.producer({ lingerMs: 2, deliveryTimeoutMs: 120_000 });
    const countFailure = (sending: Promise<unknown>): void => void sending.catch((error: unknown) => this.#countError(error));
    for (let count = 0; !this.#stop.signal.aborted;) {
      for (let left = 1 + random.below(MAX_BURST); left > 0; left -= 1) {
        const user = `u${random.below(USERS)}`;
        const timestamp = clock.wallMs() - random.below(random.below(20) === 0 ? VERY_LATE_MS : LATE_MS);
        const value = { id: `e${(count += 1)}`, user, amount: random.below(100) };
        countFailure(producer.send(random.below(3) === 0 ? purchases : clicks, { key: user, value, timestamp }));
      }
      const user = random.below(USERS + IDLE_USERS);
      const isDeleted = user >= USERS && random.below(2) === 0;
      if (random.below(4) === 0) countFailure(producer.send(users, { key: `u${user}`, value: isDeleted ? null : userOf(user, count) }));
      await delay(clock, (BURST_EVERY_MS * (50 + random.below(100))) / 100);
    }
    await producer.close();
  }

  /** All readings of one timestamp are stored before later ones are sent. */
  async #writeReadings(): Promise<void> {
    const [clock, random] = [this.#clock, this.#random];
    const producer = this.#ottla.producer({ lingerMs: 0, deliveryTimeoutMs: 120_000 });
    /** The readings that were written only once so far, the oldest first. */
    const toRepeat: { readonly value: Event; readonly timestamp: number }[] = [];
    let timestamp = clock.wallMs();
    for (let count = 0; !this.#stop.signal.aborted;) {
      timestamp += 1 + random.below(2 * BURST_EVERY_MS);
      // Each round writes the readings that are due for their repetition, and a few new ones.
      const dueCount = toRepeat.filter((each) => each.timestamp + REPEATED_AFTER_MS <= timestamp).length;
      const values = toRepeat.splice(0, dueCount).map(({ value }) => value);
      for (let left = random.below(MAX_BURST); left > 0; left -= 1) {
        const value = { id: `r${(count += 1)}`, user: `u${random.below(USERS)}`, amount: random.below(100) };
        values.push(value);
        toRepeat.push({ value, timestamp });
      }
      try {
        await producer.sendAll(
          readings,
          values.map((value) => ({ key: `${value.id} ${timestamp}`, value, timestamp })),
        );
      } catch (error) {
        this.#countError(error);
        // Stops writing. The failed records may yet be stored, after newer ones, which would break the timestamp order.
        break;
      }
      await delay(clock, (BURST_EVERY_MS * (50 + random.below(100))) / 100);
    }
    await producer.close();
  }

  #countError(error: unknown): void {
    const text = `write the input: ${messageOf(error)}`;
    this.errors.set(text, (this.errors.get(text) ?? 0) + 1);
  }
}

function userOf(number: number, visits: number): User {
  return { factor: 1 + (number % 3), visits };
}

/** Reads the whole input. */
export async function readInput(ottla: Ottla, partitions: number): Promise<Input> {
  const events = { clicks: [] as Row<Event>[], purchases: [] as Row<Event>[], readings: [] as Row<Event>[] };
  const input = { ...events, users: [] as Row<User | null>[], partitions };
  await using reader = ottla.consumer({ assign: [clicks, purchases, readings], offsetReset: "earliest", until: "end" });
  for await (const { topic: from, partition, key, value, timestamp } of reader)
    if (key !== null && value !== null) events[from as keyof typeof events].push({ key, value, timestamp, partition });
  await using table = ottla.consumer({ assign: [users], offsetReset: "earliest", until: "end" });
  for await (const { partition, key, value, timestamp } of table) if (key !== null) input.users.push({ key, value, timestamp, partition });
  return input;
}
