import { type Codec, json } from "@ottla/client";
import type { StreamRecord } from "../record.ts";
import { Step, type StepContext, type TopicUse, type StepProcessor } from "../program/step.ts";
import type { Lookup, TableInternals } from "../program/table-internals.ts";
import { fromLatin1, toLatin1 } from "../state/latin1.ts";
import type { Store, StoreDefinition } from "../state/store.ts";

/**
 * The message of a foreign-key join (KIP-213) with which a row of the left table subscribes to its foreign key. It goes to the other
 * table's partition for that key.
 */
export interface Subscription {
  /** The key of the subscribing row, as latin1 text. */
  readonly key: string;
  /** The partition that gets the answers. */
  readonly partition: number;
  /** False to unsubscribe: the row has another foreign key now, or was deleted. */
  readonly isWanted: boolean;
}

/** The response to a subscription: the other table's current value for a foreign key. */
export interface SubscriptionAnswer {
  /** The foreign key, as latin1 text. A row whose foreign key has changed since it subscribed ignores the answer. */
  readonly foreign: string;
  /** The other table's encoded value, as latin1 text; null if it has none. */
  readonly value: string | null;
}

/** Key of the store of subscriptions: one subscriber of a foreign key, or, if `key` is null, the number of its subscribers. */
interface SubscriptionKey {
  readonly foreign: string;
  readonly key: string | null;
}

/** `W` is the value type of the other (right) table. `N` is its key type, which is the type of the foreign key. */
export interface AnswerSubscriptionsOptions<W, N> {
  readonly name: string;
  readonly other: TableInternals<W, N>;
  /** The topic that carries the subscriptions. */
  readonly subscriptions: TopicUse;
  /** The topic that carries the answers back to the left table. */
  readonly answers: TopicUse;
  /** The step that writes the subscriptions. */
  readonly after: Step;
}

/**
 * Creates the steps that store the subscriptions to the keys of the other (right) table, and answer each with the current value of its key.
 * A step is a node of the topology: `open` creates its worker for one task, and the worker's `take` processes one record.
 * @returns the step that writes the answers
 */
export function answerSubscriptions<W, N>({ name, other, subscriptions, answers, after }: AnswerSubscriptionsOptions<W, N>): Step {
  const subscribed = new Step({ kind: "from", reads: subscriptions, after, open: ({ forward }) => ({ take: forward }) });
  const store: StoreDefinition<number, SubscriptionKey> = {
    name: `${name}-subscriptions`,
    meaning: "subscriptions to foreign keys",
    key: subscriptionKeyCodec,
    value: json(),
  };
  const answer = new Step({
    kind: "answer",
    inputs: [subscribed, other.step],
    // A table that was loaded today must not make yesterday's rows late.
    leadingInputs: [subscribed],
    stores: [store],
    open: (context) => new AnswerWorker(context, other, context.store(store)),
  });
  return new Step({
    kind: "to",
    inputs: [answer],
    writes: answers,
    open: ({ send }) => ({
      take(record: StreamRecord<AddressedAnswer>) {
        const { partition, key, answer } = record.value;
        send(answers, { ...record, key: answers.key.decode(fromLatin1(key)), value: answer }, partition);
      },
    }),
  });
}

/** An answer with the subscriber that it is for. */
interface AddressedAnswer extends Pick<Subscription, "key" | "partition"> {
  readonly answer: SubscriptionAnswer;
}

class AnswerWorker<W, N> implements StepProcessor {
  readonly #context: StepContext;
  readonly #other: TableInternals<W, N>;
  /**
   * Has two kinds of entries: `{ foreign, key }` holds the partition of a subscriber, and `{ foreign, key: null }` the number of
   * subscribers of that foreign key. The count saves a scan: a foreign key without a count has no subscribers. Without exactly-once, a
   * crash may lose updates and leave a count too small. So a count that drops to 0 is deleted only after a scan has confirmed it.
   */
  readonly #subscribers: Store<number, SubscriptionKey>;
  readonly #values: Lookup<W, N>;

  constructor(context: StepContext, other: TableInternals<W, N>, subscribers: Store<number, SubscriptionKey>) {
    this.#context = context;
    this.#other = other;
    this.#subscribers = subscribers;
    this.#values = other.lookup(context);
  }

  take(record: StreamRecord<unknown, N>, input: number): void {
    if (record.key === null) return;
    // Input 0 has the subscriptions, and input 1 the changes of the other table.
    if (input === 0) this.#subscribe(record as StreamRecord<Subscription, N>, record.key);
    else this.#answerAll(record, record.key);
  }

  #subscribe(record: StreamRecord<Subscription, N>, foreignKey: N): void {
    const { key, partition, isWanted } = record.value;
    const foreign = toLatin1(this.#other.keys.encode(foreignKey));
    const { before } = this.#subscribers.change({ foreign, key }, () => (isWanted ? partition : null));
    const wasSubscribed = before !== null;
    const countKey = { foreign, key: null };
    const storedCount = this.#subscribers.get(countKey) ?? 0;
    // Even if the stored count is too small, the new one is never negative, and is at least 1 after a subscription.
    const count = Math.max(storedCount + Number(isWanted) - Number(wasSubscribed), Number(isWanted));
    if (count !== storedCount) this.#subscribers.set(countKey, count);
    if (count === 0 && wasSubscribed) this.#recount(countKey);
    if (isWanted) this.#sendAnswer(record, { key, partition, answer: { foreign, value: this.#valueOf(foreignKey) } });
  }

  /** Recounts the subscribers of a foreign key. Deletes the count if there are none. */
  #recount(countKey: SubscriptionKey): void {
    const { foreign } = countKey;
    // The next commit waits for this scan.
    void this.#context.later(this.#subscribersOf(foreign), (keys) => {
      if ((this.#subscribers.get(countKey) ?? 0) > 0) return; // others have subscribed meanwhile
      // Some of the keys may have unsubscribed during the scan.
      const count = keys.filter((key) => this.#subscribers.get({ foreign, key }) !== null).length;
      this.#subscribers.set(countKey, count || null);
    });
  }

  /** Sends the new value of a foreign key to all its subscribers. The scan for them is asynchronous, so it runs between records. */
  #answerAll(record: StreamRecord<unknown, N>, foreignKey: N): void {
    const foreign = toLatin1(this.#other.keys.encode(foreignKey));
    if (this.#subscribers.get({ foreign, key: null }) === null) return;
    void this.#context.later(this.#subscribersOf(foreign), (keys) => {
      const answer = { foreign, value: this.#valueOf(foreignKey) };
      for (const key of keys) {
        const partition = this.#subscribers.get({ foreign, key });
        if (partition !== null) this.#sendAnswer(record, { key, partition, answer });
      }
    });
  }

  async #subscribersOf(foreign: string): Promise<readonly string[]> {
    const keys: string[] = [];
    for await (const [{ key }] of this.#subscribers.scan(
      subscriptionKeyBytes(foreign, KEY_SEPARATOR),
      subscriptionKeyBytes(foreign, KEY_SEPARATOR + 1),
    ))
      if (key !== null) keys.push(key);
    return keys;
  }

  #valueOf(foreignKey: N): string | null {
    const value = this.#values.get(foreignKey);
    return value === null ? null : toLatin1(this.#other.values.encode(value));
  }

  #sendAnswer(record: StreamRecord, value: AddressedAnswer): void {
    this.#context.forward({ ...record, value });
  }
}

/** The byte between a foreign key and the key of a subscriber. */
const KEY_SEPARATOR = 1;

function subscriptionKeyBytes(foreign: string, ...rest: readonly number[]): Buffer {
  const length = Buffer.allocUnsafe(4);
  length.writeUInt32BE(foreign.length);
  return Buffer.concat([length, fromLatin1(foreign), Buffer.from(rest)]);
}

/**
 * Encodes the length of the foreign key in 4 bytes, then the foreign key, and for a subscriber also `KEY_SEPARATOR` and the subscriber's
 * key. So all subscribers of one foreign key share a prefix, and one range scan finds them.
 */
const subscriptionKeyCodec: Codec<SubscriptionKey> = {
  name: "foreign key",
  encode: ({ foreign, key }) =>
    key === null ? subscriptionKeyBytes(foreign) : Buffer.concat([subscriptionKeyBytes(foreign, KEY_SEPARATOR), fromLatin1(key)]),
  decode(bytes) {
    const text = toLatin1(bytes);
    const end = 4 + Buffer.from(bytes.buffer, bytes.byteOffset, 4).readUInt32BE();
    return { foreign: text.slice(4, end), key: text.length === end ? null : text.slice(end + 1) };
  },
};
