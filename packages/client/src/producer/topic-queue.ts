import type { TopicInfo } from "../connection/topics.ts";
import { ProduceError } from "../errors.ts";
import { Fifo } from "@ottla/runtime";
import type { Traits } from "../transport/traits.ts";
import { needsExtensionsError } from "../transport/unsupported.ts";
import type { TopicCodecs } from "../topic/topic-codecs.ts";
import { PartitionQueue } from "./partition-queue.ts";
import type { SerializedRecord } from "./outgoing.ts";
import type { TopicPartitioner } from "./partitioner.ts";
import { RecordCompletion } from "./record-completion.ts";
import type { SendCall } from "./send-call.ts";
import { missingKey, unusableTopicError } from "./unsent-errors.ts";

export interface TopicQueueOptions {
  readonly partitioner: TopicPartitioner;
  readonly idempotent: boolean;
  readonly topicCodecs: TopicCodecs;
  /** Known once there is metadata. */
  readonly traits: () => Traits;
  /** Whether the buffer has room for this many more bytes. */
  readonly hasRoom: (bytes: number) => boolean;
  /** Adds the next record of a call to the buffer. */
  readonly append: (queue: PartitionQueue, outgoing: SerializedRecord, call: SendCall) => void;
  /** Refreshes the metadata of the topic. Never rejects. */
  readonly refresh: () => Promise<void>;
}

/**
 * Passes the records of one topic to its partitions, in the order of the `send` and `sendAll` calls. Calls wait while the topic is unknown,
 * a codec's step runs or the producer's buffer is full. A call is admitted when all its records have been added to the buffer.
 */
export class TopicQueue {
  readonly name: string;
  /** The memory of the waiting calls, as of the time when each began to wait. The producer counts it. */
  waitingBytes = 0;
  readonly #options: TopicQueueOptions;
  readonly #queues: PartitionQueue[] = [];
  #info: TopicInfo | null = null;
  readonly #calls = new Fifo<SendCall>();
  /**
   * A record is never refused because of cached metadata, which may be outdated. It starts a refresh instead, and waits ("refreshing").
   * After the refresh the waiting calls are tried once more ("fresh"), and now records may be refused. Then the state is "cached" again.
   */
  #metadata: "cached" | "refreshing" | "fresh" = "cached";
  /** How many refreshes are running because the cached metadata is known to be outdated. No call is admitted meanwhile. */
  #holds = 0;
  /** Set while the next record of the first call is one that needs steps. */
  #completion: RecordCompletion | null = null;

  constructor(name: string, options: TopicQueueOptions) {
    this.name = name;
    this.#options = options;
  }

  get info(): TopicInfo | null {
    return this.#info;
  }

  /** Whether calls are waiting for a metadata refresh, which decides if their records are refused. */
  get refreshing(): boolean {
    return this.#metadata === "refreshing" || this.#holds > 0;
  }

  /** The steps for which the calls are waiting, if any. */
  get runningSteps(): Pick<RecordCompletion, "lastError"> | null {
    return this.#completion?.result === null ? this.#completion : null;
  }

  /** Whether no record is waiting, buffered or in flight. */
  get idle(): boolean {
    return this.#calls.length === 0 && this.#queues.every(({ idle }) => idle);
  }

  get queues(): readonly PartitionQueue[] {
    return this.#queues;
  }

  /** The calls that are waiting, oldest first. */
  get waitingSends(): Fifo<SendCall> {
    return this.#calls;
  }

  /** Applies new metadata of the topic. */
  update(info: TopicInfo): void {
    const recreated = this.#info !== null && this.#info.id !== info.id;
    this.#info = info;
    for (const queue of this.#queues) {
      if (recreated) queue.onTopicRecreated(info, { isSentByName: this.#options.traits().producesByTopicName });
      else queue.topic = info;
    }
    this.admitWaitingCalls();
  }

  /** Lets all calls wait for a refresh, which must never reject. */
  holdUntil(refreshed: Promise<void>): void {
    this.#holds++;
    void refreshed.then(() => {
      this.#holds--;
      this.admitWaitingCalls();
    });
  }

  /** @returns whether all records of the call were appended at once; otherwise the call waits for its turn */
  add(call: SendCall): boolean {
    if (this.#calls.length === 0 && this.#admitCall(call)) return true;
    this.#calls.push(call);
    return false;
  }

  /** Removes a call that its caller has aborted. */
  remove(call: SendCall): void {
    this.#calls.remove(call);
    this.#cancelSteps(call);
  }

  /** Appends the records of waiting calls as far as there is room. */
  admitWaitingCalls(): void {
    for (let call = this.#calls.first; call !== undefined && this.#admitCall(call); call = this.#calls.first) {
      this.#calls.shift();
      call.onWaitEnded?.();
    }
  }

  /** Rejects the waiting calls that were made at `beforeMs` or earlier. */
  rejectWaitingCalls(beforeMs: number, reason: () => ProduceError): void {
    for (let call = this.#calls.first; call !== undefined && call.startedMs <= beforeMs; call = this.#calls.first) {
      this.#calls.shift();
      call.refuse(reason());
      call.onWaitEnded?.();
    }
    if (this.#completion !== null && this.#completion.call !== this.#calls.first) this.#cancelSteps(this.#completion.call);
  }

  #cancelSteps(call: SendCall): void {
    if (this.#completion?.call !== call) return;
    this.#completion.cancel();
    this.#completion = null;
  }

  /** The call's next record after its steps; null while they run. */
  #completed(call: SendCall): SerializedRecord | ProduceError | null {
    if (this.#completion !== null) return this.#completion.result;
    this.#completion = new RecordCompletion(call);
    // Cancelled steps end here too, which admits the calls behind theirs.
    void this.#completion.run(this.#options.topicCodecs, this.name).then(() => this.admitWaitingCalls());
    return null;
  }

  /** Appends the remaining records of the call. Returns false if it has to wait for metadata, for a codec, or for room in the buffer. */
  #admitCall(call: SendCall): boolean {
    const info = this.#info;
    if (info === null || this.#holds > 0) return false;
    for (; call.nextIndex < call.count; call.nextIndex++, this.#completion = null) {
      let outgoing = call.record(call.nextIndex);
      if (outgoing.pending !== null) {
        const completed = this.#completed(call);
        if (completed === null) return false;
        if (completed instanceof ProduceError) {
          call.failed(completed, call.nextIndex);
          continue;
        }
        outgoing = completed;
      }
      if (!this.#options.hasRoom(outgoing.bytes)) return false;
      if (outgoing.isDelayed && !this.#options.traits().hasExtensions) {
        call.failed(unusableTopicError(this.name, needsExtensionsError("deliverAt")), call.nextIndex);
        continue;
      }
      if (info.isCompacted && outgoing.key === null) {
        if (this.#refreshBeforeRefusing()) return false;
        call.failed(missingKey(this.name), call.nextIndex);
        continue;
      }
      try {
        this.#options.append(this.#partitionQueue(info, this.#options.partitioner.choose(info, outgoing)), outgoing, call);
      } catch (error) {
        if (!(error instanceof ProduceError)) throw error;
        if (error.error === "UNKNOWN_TOPIC_OR_PARTITION" && this.#refreshBeforeRefusing()) return false;
        call.failed(error, call.nextIndex);
      }
    }
    call.release();
    return true;
  }

  /** Refreshes the metadata before a record is refused: another client may have added the partition, or changed the topic's settings.
   * @returns true if the record must wait for the refresh; false if the metadata is fresh, so that the record can be refused */
  #refreshBeforeRefusing(): boolean {
    if (this.#metadata === "cached") {
      this.#metadata = "refreshing";
      void this.#options.refresh().then(() => {
        this.#metadata = "fresh";
        this.admitWaitingCalls();
        this.#metadata = "cached";
      });
    }
    return this.#metadata === "refreshing";
  }

  #partitionQueue(info: TopicInfo, partition: number): PartitionQueue {
    while (this.#queues.length <= partition)
      this.#queues.push(new PartitionQueue(info, this.#queues.length, this.#options.idempotent, this.#options.partitioner));
    const queue = this.#queues[partition];
    if (queue === undefined) throw new Error(`Invariant broken: no queue for partition ${partition} of ${this.#queues.length}`);
    return queue;
  }
}
