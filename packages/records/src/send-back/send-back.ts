// Sends dead letters back, for `ottla topic send-back` and the console (ADR 0033).
import { type Ottla, type OutgoingRecord, ProduceError, type Producer, type ReceivedRecord } from "@ottla/client";
import { ensureTopic } from "@ottla/client/internal";
import { getOrCreate } from "@ottla/host";
import { type ErrorName, limits, ONLY_FOR, ORIGINAL_TIMESTAMP, ottlaCommand, ProtocolError, SEND_BACK_TOPIC } from "@ottla/protocol";
import { advice, commandLineWording, option, worded, type Wording } from "../advice.ts";
import { InputError, UsageError } from "../errors.ts";
import { type DeadLetter, deadLetterOf, type Original, readOriginal } from "./dead-letter.ts";
import { configsOf, type Destination, type DestinationOptions, Destinations, type Obstacle } from "./destinations.ts";
import {
  addGroupOffsets,
  BARRIER,
  type DeadLetterTopic,
  describeTopic,
  firstUnsentOffset,
  memoryRecord,
  readMemory,
  senderIdOf,
  type SentRanges,
} from "./memory.ts";
import { isInRanges, mergeRanges, type OffsetRange } from "./offset-ranges.ts";

const RECORDS_PER_TRANSACTION = 500;
const BYTES_PER_TRANSACTION = 1024 * 1024;
/** A transaction holds its records in memory, and the originals of small dead letters can be large. */
const ORIGINALS_PER_TRANSACTION = 20;
/** The result lists at most this many reasons why dead letters were not sent, and at most this many dead letters for each. */
const MAX_NAMED = 20;

/** The errors with which a topic rejects a single record, and those with which it rejects all. */
const recordErrors: ReadonlySet<ErrorName> = new Set(["MESSAGE_TOO_LARGE", "INVALID_RECORD", "INVALID_TIMESTAMP"]);
const topicErrors: ReadonlySet<ErrorName> = new Set([
  "TOPIC_AUTHORIZATION_FAILED",
  "UNKNOWN_TOPIC_OR_PARTITION",
  "UNKNOWN_TOPIC_ID",
  "POLICY_VIOLATION",
]);

export interface SendBackOptions extends DestinationOptions {
  /** The dead letters to send, each as PARTITION/OFFSET. All by default. */
  readonly records?: readonly string[] | undefined;
  /** Sends `records` even if they were sent before. */
  readonly again: boolean;
  /** What to send in place of the only one of `records`. */
  readonly edited?: Omit<Original, "timestamp"> | undefined;
  /** How the reasons in the result name an option; as a flag by default. */
  readonly wording?: Wording;
}

export interface SentBack {
  /** How many records of each original topic went to each group; `group` is null if they went to all. */
  readonly sent: readonly { readonly topic: string; readonly group: string | null; readonly records: number }[];
  /** How many of the chosen records were left out because they had been sent before. */
  readonly sentBefore: number;
  /** For each reason why records could not go back, a sentence that names them. The next call tries them again. */
  readonly leftBehind: readonly string[];
}

/** Sends dead letters back, each once and only to the group that failed.
 * @throws InputError when another sender takes over; UsageError */
export async function sendBack(ottla: Ottla, topic: string, options: SendBackOptions): Promise<SentBack> {
  const chosen = options.records === undefined ? null : parsePlaces(options.records);
  if (options.again && chosen === null) throw new UsageError(advice`${option("again")} needs ${option("record", "PARTITION/OFFSET")}`);
  if (options.edited !== undefined && options.records?.length !== 1) throw new UsageError("Only one dead letter at a time can be edited");
  try {
    return await new Sending(ottla, await describeTopic(ottla, topic, options.signal), chosen, options).run();
  } catch (cause) {
    if (!(cause instanceof ProtocolError && cause.error === "PRODUCER_FENCED")) throw cause;
    const what = `Somebody else has begun to send back the dead letters of "${topic}"`;
    throw new InputError(`${what}. Try again when they have finished: no dead letter is sent twice`, { cause });
  }
}

/** For each partition, the offsets. */
type Places = ReadonlyMap<number, ReadonlySet<number>>;

function parsePlaces(texts: readonly string[]): Places {
  const places = new Map<number, Set<number>>();
  for (const text of texts) {
    const match = /^(\d{1,9})\/(\d{1,15})$/.exec(text);
    if (match === null) throw new UsageError(`${JSON.stringify(text)} names no record: write PARTITION/OFFSET, such as 0/17`);
    const partition = Number(match[1]);
    places.set(partition, (places.get(partition) ?? new Set<number>()).add(Number(match[2])));
  }
  return places;
}

interface Unsent {
  readonly record: ReceivedRecord;
  readonly letter: DeadLetter | null;
  /** The offsets of the dead-letter topic to remember as sent with this record: its own, and those of transaction markers before it. */
  readonly range: OffsetRange;
}

interface Copy extends Unsent {
  readonly letter: DeadLetter;
  readonly to: Destination;
  readonly outgoing: OutgoingRecord;
}

class Sending {
  readonly #ottla: Ottla;
  readonly #topic: DeadLetterTopic;
  readonly #chosen: Places | null;
  readonly #options: SendBackOptions;
  readonly #destinations: Destinations;
  readonly #counts = new Map<string, SentBack["sent"][number]>();
  /** By reason. */
  readonly #leftBehind = new Map<string, { count: number; readonly places: string[] }>();
  #sent: SentRanges = new Map();

  constructor(ottla: Ottla, topic: DeadLetterTopic, chosen: Places | null, options: SendBackOptions) {
    this.#ottla = ottla;
    this.#topic = topic;
    this.#chosen = chosen;
    this.#options = options;
    this.#destinations = new Destinations(ottla, options);
  }

  async run(): Promise<SentBack> {
    const hasOldProgress = (await this.#readMemory(null)).length > 0;
    let sentBefore = this.#countSentBefore();
    if ((await this.#hasUnsent()) || hasOldProgress) {
      await this.#ensureMemoryTopic();
      // The original may have fitted its topic only because it was compressed.
      await using producer = this.#ottla.producer({ transactionalId: senderIdOf(this.#topic.name), compression: "gzip" });
      // This transaction fences any other sender for the topic. What the memory says after it stays true until we are fenced ourselves.
      const barrier = await producer.transaction((tx) => tx.send(SEND_BACK_TOPIC, BARRIER));
      for (const partition of await this.#readMemory(barrier.offset)) await this.#commit(producer, new Map([[partition, []]]), []);
      sentBefore = this.#countSentBefore();
      for await (const part of this.#unsent()) await this.#send(producer, await this.#copiesOf(part));
    }
    const leftBehind = Array.from(this.#leftBehind, ([reason, { count, places }]) => {
      const more = count > places.length ? ` and ${count - places.length} more` : "";
      return `Not sent back: ${places.join(", ")}${more}. ${reason}`;
    });
    return { sent: [...this.#counts.values()], sentBefore, leftBehind };
  }

  /** @returns the partitions in which release 0.1.0 has sent back dead letters that the memory topic does not list yet */
  async #readMemory(barrier: number | null): Promise<number[]> {
    this.#sent = await readMemory(this.#ottla, this.#topic, barrier, this.#options.signal);
    return await addGroupOffsets(this.#ottla, this.#topic, this.#sent, this.#options.signal);
  }

  #isSent(partition: number, offset: number): boolean {
    return !this.#options.again && isInRanges(this.#sent.get(partition) ?? [], offset);
  }

  #countSentBefore(): number {
    return [...(this.#chosen ?? [])].flatMap(([partition, offsets]) => [...offsets].filter((each) => this.#isSent(partition, each))).length;
  }

  /** @throws InputError if a chosen record does not exist */
  async #hasUnsent(): Promise<boolean> {
    let count = 0;
    for await (const part of this.#unsent()) {
      if (this.#chosen === null) return true;
      count += part.length;
    }
    const missing = [...(this.#chosen?.values() ?? [])].reduce((sum, { size }) => sum + size, 0) - this.#countSentBefore() - count;
    if (missing > 0) throw new InputError(`Nothing was sent back: topic "${this.#topic.name}" lacks ${missing} of the chosen records`);
    return count > 0;
  }

  async #ensureMemoryTopic(): Promise<void> {
    const { signal } = this.#options;
    await ensureTopic(this.#ottla.context.cluster, SEND_BACK_TOPIC, { "cleanup.policy": "compact" }, signal);
    const configs = await configsOf(this.#ottla, SEND_BACK_TOPIC, signal);
    if (configs === null || configs.get("cleanup.policy")?.value === "compact") return;
    const fix = ottlaCommand("topic alter", [SEND_BACK_TOPIC], ["--set", "cleanup.policy=compact"]);
    throw new InputError(`Nothing was sent back: topic "${SEND_BACK_TOPIC}" remembers what was sent, and must not expire. Run ${fix}`);
  }

  /** Reads the records that are to be sent, up to the present end of each partition, in parts that share a transaction. */
  async *#unsent(): AsyncGenerator<Unsent[]> {
    let [part, bytes, size]: [Unsent[], number, number] = [[], 0, RECORDS_PER_TRANSACTION];
    const nextOffsets = new Map<number, number>();
    for await (const record of this.#candidates()) {
      const { partition, offset } = record;
      const range = [this.#chosen === null ? (nextOffsets.get(partition) ?? 0) : offset, offset + 1] as const;
      nextOffsets.set(partition, offset + 1);
      if (this.#isSent(partition, offset)) continue;
      const letter = deadLetterOf(record);
      part.push({ record, letter, range });
      bytes +=
        (record.key?.length ?? 0) + (record.value?.length ?? 0) + record.headers.reduce((sum, { value }) => sum + (value?.length ?? 0), 0);
      if (letter?.original === null) size = ORIGINALS_PER_TRANSACTION;
      if (part.length < size && bytes < BYTES_PER_TRANSACTION) continue;
      yield part;
      [part, bytes, size] = [[], 0, RECORDS_PER_TRANSACTION];
    }
    this.#options.signal.throwIfAborted();
    if (part.length > 0) yield part;
  }

  /** Reads the chosen records, or else each partition from its first record that is not sent yet. */
  async *#candidates(): AsyncGenerator<ReceivedRecord> {
    if (this.#chosen === null)
      return yield* this.#read(
        this.#topic.partitions.map(({ partition }) => [partition, firstUnsentOffset(this.#sent.get(partition) ?? [])]),
      );
    for (const { partition } of this.#topic.partitions) {
      const chosen = this.#chosen.get(partition);
      if (chosen === undefined) continue;
      const offsets = [...chosen].toSorted((one, other) => one - other);
      for await (const record of this.#read([[partition, offsets[0] ?? 0]])) {
        if (chosen.has(record.offset)) yield record;
        if (record.offset >= (offsets.at(-1) ?? 0)) break;
      }
    }
  }

  async *#read(starts: readonly (readonly [partition: number, offset: number])[]): AsyncGenerator<ReceivedRecord> {
    const { signal } = this.#options;
    const assign = starts.map(([partition, first]) => ({
      topic: this.#topic.name,
      partition,
      offset: first === 0 ? ("beginning" as const) : first,
    }));
    await using consumer = this.#ottla.consumer({ assign, until: "end", offsetReset: "earliest", signal });
    yield* consumer;
  }

  async #copiesOf(part: readonly Unsent[]): Promise<Copy[]> {
    const copies: Copy[] = [];
    for (const unsent of part) {
      const copy = await this.#copyOf(unsent);
      if ("reason" in copy) this.#leaveBehind(unsent.record, copy);
      else copies.push(copy);
    }
    return copies;
  }

  async #copyOf({ record, letter, range }: Unsent): Promise<Copy | Obstacle> {
    const { edited, signal } = this.#options;
    if (letter === null) return { reason: 'No header says where they come from, such as "dead-letter.topic"' };
    const to = await this.#destinations.of(letter);
    if ("reason" in to) return to;
    const original = letter.original ?? (await readOriginal(this.#ottla, letter, signal));
    const content = edited ?? original;
    if (content === null) return { reason: "They contain no copy of the original record, which is also gone from its topic" };
    const { key, value } = content;
    const { timestamp } = original ?? record;
    // The record returns to the partition that it was read from, which another producer's partitioner may have chosen.
    const hasSameKey = edited === undefined || (key === null ? record.key === null : record.key?.equals(Buffer.from(key)) === true);
    const place = hasSameKey && letter.partition !== null && { partition: letter.partition % to.partitionCount };
    const headers = content.headers.filter(([name]) => name !== ONLY_FOR).slice(0, limits.recordHeaders - 1);
    if (to.group !== null)
      return {
        record,
        letter,
        range,
        to,
        outgoing: { key, value, headers: [...headers, [ORIGINAL_TIMESTAMP, String(timestamp)]], ...place },
      };
    if (timestamp >= 0 && timestamp < this.#ottla.context.cluster.host.clock.wallMs() - to.retentionMs)
      return { reason: `They are older than the retention of "${to.topic}", which could delete them unread. Raise its retention.ms` };
    return { record, letter, range, to, outgoing: { key, value, headers, ...(timestamp >= 0 && { timestamp }), ...place } };
  }

  /** Sends the copies in one transaction. If a topic rejects any, halves of them are tried, until the rejected ones are found. */
  async #send(producer: Producer, copies: readonly Copy[]): Promise<void> {
    const [first] = copies;
    if (first === undefined) return;
    const byPartition = Map.groupBy(copies, ({ record }) => record.partition);
    try {
      // A topic that is deleted meanwhile must not be created again.
      for (const { to } of copies) producer.pinTopic(to.topic, to.topicId);
      const ranges = new Map(Array.from(byPartition, ([partition, some]) => [partition, some.map(({ range }) => range)]));
      await this.#commit(
        producer,
        ranges,
        copies.map(({ to, outgoing }) => [to.topic, outgoing]),
      );
    } catch (error) {
      const isRejected = error instanceof ProduceError && error.topic !== SEND_BACK_TOPIC;
      if (!isRejected || !(recordErrors.has(error.error) || topicErrors.has(error.error))) throw error;
      const obstacle = { reason: error.message };
      if (topicErrors.has(error.error)) {
        for (const { record, letter } of copies.filter(({ to }) => to.topic === error.topic)) {
          this.#destinations.block(letter, obstacle);
          this.#leaveBehind(record, obstacle);
        }
        return await this.#send(
          producer,
          copies.filter(({ to }) => to.topic !== error.topic),
        );
      }
      if (copies.length === 1) return this.#leaveBehind(first.record, obstacle);
      await this.#send(producer, copies.slice(0, copies.length >> 1));
      return await this.#send(producer, copies.slice(copies.length >> 1));
    }
    for (const { letter, to } of copies) {
      const records = (this.#counts.get(to.topic)?.records ?? 0) + 1;
      this.#counts.set(to.topic, { topic: letter.topic, group: to.group, records });
    }
  }

  #leaveBehind({ partition, offset }: ReceivedRecord, { reason }: Obstacle): void {
    const text = worded(reason, this.#options.wording ?? commandLineWording);
    const key = this.#leftBehind.has(text) || this.#leftBehind.size < MAX_NAMED ? text : "To see why, choose them one at a time";
    const left = getOrCreate(this.#leftBehind, key, () => ({ count: 0, places: [] }));
    if (++left.count <= MAX_NAMED) left.places.push(`${partition}/${offset}`);
  }

  /** Writes the records, and in the same transaction remembers their dead letters as sent. */
  async #commit(producer: Producer, added: SentRanges, records: [string, OutgoingRecord][]): Promise<void> {
    const merged = Array.from(added, ([partition, ranges]) => [partition, mergeRanges(this.#sent.get(partition) ?? [], ranges)] as const);
    const all = [
      ...records,
      ...merged.map(([partition, ranges]) => [SEND_BACK_TOPIC, memoryRecord(this.#topic, partition, ranges)] as const),
    ];
    await producer.transaction((tx) => Promise.all(all.map(([topic, record]) => tx.send(topic, record))));
    for (const [partition, ranges] of merged) this.#sent.set(partition, ranges);
  }
}
