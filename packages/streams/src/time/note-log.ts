import { type Consumer, json, type Ottla, type Producer, type ReceivedRecord, type Topic, topic } from "@ottla/client";
import { streamTopic } from "@ottla/protocol";
import { createOwnTopics, PROGRESS_TOPIC_CONFIGS } from "../topics/own-topics.ts";
import type { OutputProgress, TaskNote } from "./task-notes.ts";
import type { ProcessParts } from "../task/process-parts.ts";

/** Ends the member ids of a process that publishes notes. Processes of release 0.1.0 do not wait for the notes of other members. */
export const MEMBER_ID_SUFFIX = ".notes";

interface WrittenProgress {
  /** A watermark, but under `source` a source time. */
  readonly time: number;
  /** The end offsets of the task's input partitions if it has read them all; otherwise null. */
  readonly ends: TaskNote["ends"];
}

/** A record of the topic: the progress of a task, under the task's name. */
interface WrittenNote extends WrittenProgress {
  /** The progress in the task's external topics alone. */
  readonly source?: WrittenProgress;
  /** The progress of each topic that the task writes, if its records can return to its stage. */
  readonly topics?: Readonly<Record<string, WrittenProgress>>;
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

export interface NoteLogOptions extends Pick<ProcessParts, "ottla" | "id"> {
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
  #isClosed = false;

  constructor(options: NoteLogOptions) {
    const { ottla, id } = options;
    this.#options = options;
    this.#topic = noteTopic(id);
    this.#producer = ottla.producer({ lingerMs: 0 });
    this.#consumer = ottla.consumer({ assign: [this.#topic], offsetReset: "earliest" });
  }

  /** Creates the topic if it does not exist, and starts to read it. */
  async open(): Promise<void> {
    const { ottla, id, onFailed } = this.#options;
    await createNoteTopic(ottla, id);
    this.#reading = this.#read().catch(onFailed);
  }

  /**
   * Publishes the notes that have changed. Only one write of notes runs at a time.
   * @param own the notes of all of this process's tasks
   */
  publish(own: ReadonlyMap<string, TaskNote>): void {
    this.#ownNotes = own;
    if (this.#writing !== null || this.#isClosed) return;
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

  async #read(): Promise<void> {
    for await (const { records } of this.#consumer.batches()) {
      for (const { key, value } of records) if (key !== null && value !== null) this.#onNoteRead(key, fromWritten(value));
      this.batchesRead++;
      this.publish(this.#ownNotes); // restores notes that another process has overwritten
      this.#options.onProgress();
    }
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
