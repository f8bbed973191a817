// Sends dead letters back to their topics, for `ottla topic send-back` and the console (ADR 0033).
import type { Ottla, OutgoingRecord, Producer, ReceivedRecord } from "@ottla/client";
import { ensureTopic, type LastOriginal } from "@ottla/client/internal";
import { limits, MOVED_FROM, ONLY_FOR, onlyForValue, ottlaCommand, ProtocolError, SEND_BACK_TOPIC } from "@ottla/protocol";
import { advice, option } from "../advice.ts";
import { InputError, UsageError } from "../errors.ts";
import { type DeadLetter, deadLetterOf, type HeaderPair, originalOf } from "./dead-letter.ts";
import {
  addGroupOffsets,
  BARRIER,
  type DeadLetterTopic,
  describeTopic,
  firstUnsentOffset,
  lastOriginalKey,
  memoryRecord,
  readMemory,
  senderIdOf,
  type SentRanges,
} from "./memory.ts";
import { isInRanges, mergeRanges, type OffsetRange } from "./offset-ranges.ts";
import { cleanupPolicyOf, Routes } from "./routes.ts";

const RECORDS_PER_TRANSACTION = 500;
const BYTES_PER_TRANSACTION = 1024 * 1024;
/** A transaction holds its records in memory, and the originals of small dead letters can be large. */
const ORIGINALS_PER_TRANSACTION = 20;

export interface SendBackOptions {
  /** The dead letters to send, each as PARTITION/OFFSET. All by default. */
  readonly records?: readonly string[] | undefined;
  /** Sends `records` even if they were sent before. */
  readonly again: boolean;
  /** Sends them even if another group may process them twice, or an old value may replace a newer one. */
  readonly force: boolean;
  /** What to send in place of the only one of `records`. */
  readonly edited?: Content | undefined;
  readonly signal: AbortSignal;
}

interface Content extends Pick<OutgoingRecord, "key" | "value"> {
  readonly headers: readonly HeaderPair[];
}

export interface SentBack {
  /** How many records went to each topic. */
  readonly sent: readonly { readonly topic: string; readonly records: number }[];
  /** How many of the chosen records were left out because they had been sent before. */
  readonly sentBefore: number;
  /** How many records lack the headers of a dead letter. */
  readonly skipped: number;
  /** How many dead letters contain no copy of the original record, which is also gone from its topic. */
  readonly lost: number;
  /** What `force` has overridden. */
  readonly risks: readonly string[];
}

/** Sends dead letters back to the topics that they came from, each once and only to the group that failed.
 * @throws InputError before anything is sent, if that cannot be promised, and when another sender takes over; UsageError */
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

/** The records that share a transaction. */
type Part = { readonly record: ReceivedRecord; readonly letter: DeadLetter | null }[];

class Sending {
  readonly #ottla: Ottla;
  readonly #topic: DeadLetterTopic;
  readonly #chosen: Places | null;
  readonly #options: SendBackOptions;
  readonly #routes: Routes;
  readonly #counts = new Map<string, number>();
  #sent: SentRanges = new Map();
  #lastOriginals = new Map<string, number>();
  #skipped = 0;
  #lost = 0;

  constructor(ottla: Ottla, topic: DeadLetterTopic, chosen: Places | null, options: SendBackOptions) {
    this.#ottla = ottla;
    this.#topic = topic;
    this.#chosen = chosen;
    this.#options = options;
    this.#routes = new Routes(ottla, options.signal);
  }

  async run(): Promise<SentBack> {
    const hasWork = (await this.#readMemory(null)).length > 0;
    let sentBefore = this.#countSentBefore();
    if ((await this.#check()) > 0 || hasWork) {
      await this.#ensureMemoryTopic();
      await using producer = this.#ottla.producer({ transactionalId: senderIdOf(this.#topic.name) });
      // This transaction fences any other sender for the topic. What the memory says after it stays true until we are fenced ourselves.
      const barrier = await producer.transaction((tx) => tx.send(SEND_BACK_TOPIC, BARRIER));
      for (const partition of await this.#readMemory(barrier.offset)) await this.#commit(producer, new Map([[partition, []]]), []);
      sentBefore = this.#countSentBefore();
      for await (const part of this.#unsent()) await this.#send(producer, part);
    }
    const sent = Array.from(this.#counts, ([topic, records]) => ({ topic, records }));
    return { sent, sentBefore, skipped: this.#skipped, lost: this.#lost, risks: this.#routes.risks };
  }

  /** @returns the partitions in which release 0.1.0 has sent back dead letters that the memory topic does not list yet */
  async #readMemory(barrier: number | null): Promise<number[]> {
    const memory = await readMemory(this.#ottla, this.#topic, barrier, this.#options.signal);
    this.#sent = memory.sent;
    this.#lastOriginals = memory.lastOriginals;
    return await addGroupOffsets(this.#ottla, this.#topic, this.#sent, this.#options.signal);
  }

  #isSent(partition: number, offset: number): boolean {
    return !this.#options.again && isInRanges(this.#sent.get(partition) ?? [], offset);
  }

  #countSentBefore(): number {
    return [...(this.#chosen ?? [])].flatMap(([partition, offsets]) => [...offsets].filter((each) => this.#isSent(partition, each))).length;
  }

  /** Looks at all records before the first is sent, so that a refusal has changed nothing.
   * @returns their number */
  async #check(): Promise<number> {
    let count = 0;
    for await (const letters of this.#unsent()) {
      count += letters.length;
      for (const { letter } of letters) if (letter !== null) await this.#routes.of(letter);
    }
    const missing = [...(this.#chosen?.values() ?? [])].reduce((sum, { size }) => sum + size, 0) - this.#countSentBefore() - count;
    if (this.#chosen !== null && missing > 0)
      throw new InputError(`Nothing was sent back: topic "${this.#topic.name}" lacks ${missing} of the chosen records`);
    this.#requireNoRisk("Nothing was sent back.");
    return count;
  }

  #requireNoRisk(outcome: string): void {
    const { risks } = this.#routes;
    if (risks.length > 0 && !this.#options.force)
      throw new InputError(advice`${outcome} ${risks.join(" ")} To send the dead letters anyway, use ${option("force")}`);
  }

  async #ensureMemoryTopic(): Promise<void> {
    const { signal } = this.#options;
    await ensureTopic(this.#ottla.context.cluster, SEND_BACK_TOPIC, { "cleanup.policy": "compact" }, signal);
    const policy = await cleanupPolicyOf(this.#ottla, SEND_BACK_TOPIC, signal);
    if (policy === null || policy === "compact") return;
    const fix = ottlaCommand("topic alter", [SEND_BACK_TOPIC], ["--set", "cleanup.policy=compact"]);
    throw new InputError(`Nothing was sent back: topic "${SEND_BACK_TOPIC}" remembers what was sent, and must not expire. Run ${fix}`);
  }

  /** Reads the records that are to be sent, up to the present end of each partition. */
  async *#unsent(): AsyncGenerator<Part> {
    let [part, bytes, size]: [Part, number, number] = [[], 0, RECORDS_PER_TRANSACTION];
    for await (const record of this.#candidates()) {
      if (this.#isSent(record.partition, record.offset)) continue;
      const letter = deadLetterOf(record);
      part.push({ record, letter });
      bytes +=
        (record.key?.length ?? 0) + (record.value?.length ?? 0) + record.headers.reduce((sum, { value }) => sum + (value?.length ?? 0), 0);
      if (letter?.lacksOriginal) size = ORIGINALS_PER_TRANSACTION;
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

  async #send(producer: Producer, letters: Part): Promise<void> {
    const outgoing: [string, OutgoingRecord][] = [];
    const notes = new Map<string, LastOriginal>();
    for (const { record, letter } of letters) {
      const copy = letter && (await this.#copyOf(record, letter));
      if (letter === null) this.#skipped++;
      else if (copy === null) this.#lost++;
      else {
        // A topic that is deleted meanwhile must not be created again.
        producer.pinTopic(letter.topic, (await this.#routes.of(letter)).topicId);
        outgoing.push([letter.topic, copy]);
        await this.#noteOriginal(letter, notes);
      }
    }
    this.#requireNoRisk("Dead letters that arrived just now were not sent back.");
    // Unless single records were chosen, all earlier offsets have been handled too. So the range begins at 0, and also covers the
    // transaction markers between the dead letters.
    const rangeOf = ({ record: { offset } }: Part[number]): OffsetRange => [this.#chosen === null ? 0 : offset, offset + 1];
    const byPartition = Map.groupBy(letters, ({ record }) => record.partition);
    const ranges = new Map(Array.from(byPartition, ([partition, some]) => [partition, some.map(rangeOf)]));
    const noted = Array.from(notes, ([key, note]): [string, OutgoingRecord] => [
      SEND_BACK_TOPIC,
      { partition: 0, key, value: JSON.stringify(note) },
    ]);
    await this.#commit(producer, ranges, [...outgoing, ...noted]);
    for (const [topic] of outgoing) this.#counts.set(topic, (this.#counts.get(topic) ?? 0) + 1);
  }

  /** Adds the original to `notes` if it is the last of its partition so far. A reset of the group reads these notes. */
  async #noteOriginal(letter: DeadLetter, notes: Map<string, LastOriginal>): Promise<void> {
    const { onlyFor: group, topicId } = await this.#routes.of(letter);
    const { partition, offset } = letter;
    if (group === null || partition === null || offset === null) return;
    const original = { group, topicId, partition, offset };
    const key = lastOriginalKey(this.#topic, original);
    if (offset <= (this.#lastOriginals.get(key) ?? -1)) return;
    this.#lastOriginals.set(key, offset);
    notes.set(key, original);
  }

  /** @returns null if the original is lost */
  async #copyOf(record: ReceivedRecord, letter: DeadLetter): Promise<OutgoingRecord | null> {
    const { edited, signal } = this.#options;
    const { onlyFor, partitionCount } = await this.#routes.of(letter);
    const stored = { key: record.key, value: record.value, headers: letter.headers };
    const content = edited ?? (letter.lacksOriginal ? await originalOf(this.#ottla, letter, signal) : stored);
    if (content === null) return null;
    const { key = null, value } = content;
    // The record returns to the partition that it was read from, which another producer's partitioner may have chosen.
    const hasSameKey = edited === undefined || (key === null ? record.key === null : record.key?.equals(Buffer.from(key)) === true);
    const place = hasSameKey && letter.partition !== null && letter.partition < partitionCount && { partition: letter.partition };
    const address: HeaderPair[] = onlyFor === null ? [] : [[ONLY_FOR, onlyForValue(letter.topic, onlyFor)]];
    if (onlyFor !== null && place === false && letter.partition !== null && letter.offset !== null)
      address.unshift([MOVED_FROM, `${letter.partition}/${letter.offset}`]);
    const own = content.headers
      .filter(([name]) => name !== ONLY_FOR && name !== MOVED_FROM)
      .slice(0, limits.recordHeaders - address.length);
    return { key, value, headers: [...own, ...address], ...place };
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
