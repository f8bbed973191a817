import { type Consumer, type GroupMember, json, type Ottla, type Producer, type ReceivedRecord, type Topic, topic } from "@ottla/client";
import { streamTopic } from "@ottla/protocol";
import type { TopicLayout } from "../topics/layout.ts";
import { createOwnTopics, PROGRESS_TOPIC_CONFIGS } from "../topics/own-topics.ts";
import type { OutputProgress, TaskNote } from "./task-notes.ts";
import type { ProcessParts } from "../task/process-parts.ts";

// The processes of a streams program share a topic with two kinds of records. A note gives the progress of a task, and its key is the
// task's name. An announcement shows that a process publishes notes, which processes of older versions do not.

/** The key of an announcement is this prefix and the name of the process. No task's name begins with the prefix. */
const PROCESS_PREFIX = "@";
/** Ends the member ids of a process that publishes notes. A member that was removed rejoins with a new id before it can announce that. */
export const MEMBER_ID_SUFFIX = ".notes";

interface WrittenProgress {
  /** A watermark, but under `source` a source time. 0 in an announcement. */
  readonly time: number;
  /** The end offsets of the task's input partitions if it has read them all; otherwise null. */
  readonly ends: TaskNote["ends"];
}

/** A record of the topic: the progress of a task, or the announcement of a process. */
interface WrittenNote extends WrittenProgress {
  /** The progress in the task's external topics alone. */
  readonly source?: WrittenProgress;
  /** The progress of each topic that the task writes, if its records can return to its stage. */
  readonly topics?: Readonly<Record<string, WrittenProgress>>;
  /**
   * Only in an announcement: the member id of the process in the consumer group. The name in the key is not enough: a process of an older
   * version could later run under the same name, and would seem to have announced itself.
   */
  readonly member?: string;
  /** Only in an announcement: true if the group chooses the member id when the process joins, so that the name has to do. */
  readonly byName?: boolean;
}

/** The compacted topic in which the processes of a program publish notes: records with the progress of each task (see {@link TaskNote}).
 * @param id the id of the program */
export function noteTopic<V>(id: string): Topic<V, string> {
  return topic(streamTopic(id, "times"), json<V>());
}

/** Creates the topic of the notes if it does not exist. */
export async function createNoteTopic(ottla: Ottla, id: string): Promise<void> {
  await createOwnTopics(ottla, [{ name: noteTopic(id).name, partitions: 1, configs: PROGRESS_TOPIC_CONFIGS }]);
}

export interface NoteLogOptions extends Pick<ProcessParts, "ottla" | "id" | "name"> {
  readonly layout: Pick<TopicLayout, "traits">;
  /** This process's member id in the group, which may change. */
  memberId(): string;
  /** Called when notes were read. */
  onProgress(): void;
  /** Called when notes cannot be read or written any more. */
  onFailed(error: unknown): void;
}

/** Publishes the progress notes of this process's tasks to the {@link noteTopic}, and reads the notes of all processes from it. */
export class NoteLog implements AsyncDisposable {
  /** The latest note of each task, by its name. */
  readonly notes = new Map<string, TaskNote>();
  /** How many batches of notes were read. */
  batchesRead = 0;
  /** The member ids of the processes that have announced themselves. */
  readonly #members = new Set<string>();
  /** The instance ids of the processes that have announced themselves by name. */
  readonly #names = new Set<string | null>();
  readonly #options: NoteLogOptions;
  readonly #topic: Topic<WrittenNote, string>;
  readonly #producer: Producer;
  readonly #consumer: Consumer<ReceivedRecord<WrittenNote, string>>;
  #reading: Promise<void> = Promise.resolve();
  #writing: Promise<void> | null = null;
  /** The current notes of this process's tasks. */
  #ownNotes: ReadonlyMap<string, TaskNote> = new Map();
  /** The notes as this process last wrote them. */
  readonly #written = new Map<string, TaskNote>();
  /** The member id in the last announcement of this process. */
  #announcedMember = "";
  #isClosed = false;

  constructor(options: NoteLogOptions) {
    const { ottla, id } = options;
    this.#options = options;
    this.#topic = noteTopic(id);
    this.#producer = ottla.producer({ lingerMs: 0 });
    this.#consumer = ottla.consumer({ assign: [this.#topic], offsetReset: "earliest" });
  }

  /** Creates the topic if it does not exist, and announces this process. */
  async open(): Promise<void> {
    const { ottla, id, onFailed } = this.#options;
    await createNoteTopic(ottla, id);
    await this.#announce();
    this.#reading = this.#read().catch(onFailed);
  }

  hasAnnounced({ memberId, instanceId }: GroupMember): boolean {
    return memberId.endsWith(MEMBER_ID_SUFFIX) || this.#members.has(memberId) || this.#names.has(instanceId);
  }

  /** Whether this process has read all notes that are in the topic. */
  async isUpToDate(signal: AbortSignal): Promise<boolean> {
    const place = { topic: this.#topic.name, partition: 0 };
    const [end] = await this.#options.ottla.admin().listOffsets([{ ...place, at: "latest" }], { signal });
    return (await this.#consumer.position(place)) >= (end?.offset ?? Infinity);
  }

  /**
   * Publishes the notes that have changed, and announces this process again if its member id has changed. Only one write of notes runs at a
   * time.
   * @param own the notes of all of this process's tasks
   */
  publish(own: ReadonlyMap<string, TaskNote>): void {
    this.#ownNotes = own;
    if (this.#writing !== null || this.#isClosed) return;
    if (this.#announcedMember !== this.#options.memberId()) void this.#announce().catch(this.#options.onFailed);
    const changedNotes = [...own].filter(([task, note]) => !isSameNote(note, this.#written.get(task)));
    if (changedNotes.length === 0) return;
    const records = changedNotes.map(([key, note]) => ({ key, value: toWritten(note) }));
    this.#writing = this.#producer.sendAll(this.#topic, records).then(() => {
      for (const [task, note] of changedNotes) this.#written.set(task, note);
      this.#writing = null;
      this.publish(this.#ownNotes); // publishes notes that changed during the write
    }, this.#options.onFailed);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isClosed = true;
    await this.#consumer.close();
    await this.#reading;
    await this.#producer.close(); // aborts a write that no broker accepts
    await this.#writing;
  }

  async #announce(): Promise<void> {
    const member = this.#options.memberId();
    this.#announcedMember = member;
    const { name, layout } = this.#options;
    const value = { time: 0, ends: null, member, ...(layout.traits.hasClassicGroups && { byName: true }) };
    await this.#producer.send(this.#topic, { key: PROCESS_PREFIX + name, value });
  }

  async #read(): Promise<void> {
    for await (const { records } of this.#consumer.batches()) {
      for (const { key, value } of records) {
        if (key === null || value === null) continue;
        if (key.startsWith(PROCESS_PREFIX)) this.#onAnnouncement(key.slice(PROCESS_PREFIX.length), value);
        else this.#onNoteRead(key, fromWritten(value));
      }
      this.batchesRead++;
      this.publish(this.#ownNotes); // restores notes that another process has overwritten
      this.#options.onProgress();
    }
  }

  #onAnnouncement(name: string, { member = "", byName = false }: WrittenNote): void {
    this.#members.add(member);
    if (byName) this.#names.add(name);
    else this.#names.delete(name);
  }

  #onNoteRead(task: string, note: TaskNote): void {
    this.notes.set(task, note);
    // The former owner of a task may resume after a long pause and overwrite this process's note. So if the note differs from the one
    // written here, forget that write, and `publish` writes the note again. Skip this check during a write: the note may be from that
    // write, which `#written` does not have yet.
    if (this.#writing === null && !isSameNote(note, this.#written.get(task))) this.#written.delete(task);
  }
}

function toWritten({ source, topics, ...output }: TaskNote): WrittenNote {
  const write = ({ watermarkMs, ends }: OutputProgress): WrittenProgress => ({ time: watermarkMs, ends });
  return {
    ...write(output),
    ...(source !== undefined && { source: { time: source.sourceMs, ends: source.ends } }),
    ...(topics && { topics: Object.fromEntries(Object.entries(topics).map(([name, progress]) => [name, write(progress)])) }),
  };
}

function fromWritten({ source, topics, ...output }: WrittenNote): TaskNote {
  const read = ({ time, ends }: WrittenProgress): OutputProgress => ({ watermarkMs: time, ends });
  return {
    ...read(output),
    ...(source !== undefined && { source: { sourceMs: source.time, ends: source.ends } }),
    ...(topics && { topics: Object.fromEntries(Object.entries(topics).map(([name, progress]) => [name, read(progress)])) }),
  };
}

function isSameNote(one: TaskNote, other: TaskNote | undefined): boolean {
  return other !== undefined && JSON.stringify(toWritten(one)) === JSON.stringify(toWritten(other));
}
