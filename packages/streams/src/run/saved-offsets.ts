import { json, OptionError, type OutgoingRecord, topic, type TopicPartition, type TopicPartitionOffset } from "@ottla/client";
import { delay, type Logger } from "@ottla/host";
import { streamTopic } from "@ottla/protocol";
import { isSameTopicId } from "@ottla/client/internal";
import { partitionName } from "../task/input.ts";
import type { TopicLayout } from "../topics/layout.ts";
import { warnUser } from "./warnings.ts";
import { createOwnTopics, type OwnTopic, PROGRESS_TOPIC_CONFIGS } from "../topics/own-topics.ts";
import { checkSettingsInForce } from "../topics/settings-in-force.ts";
import type { ProcessParts } from "../task/process-parts.ts";

/** The delay before reading on, while an open transaction hides the last records. */
const RETRY_MS = 50;

/** The value of a record. Its key is the name of the input partition. */
interface SavedOffset {
  readonly offset: number;
  readonly metadata: string;
  /** The offset means nothing in a topic that was deleted and created again. */
  readonly topicId: string;
}

interface FoundOffset extends SavedOffset {
  /** The timestamp of its record. */
  readonly savedMs: number;
}

export interface SavedOffsetsOptions extends Pick<ProcessParts, "ottla" | "clock" | "id"> {
  readonly layout: Pick<TopicLayout, "externalTopicIds" | "ownTopicIds" | "sentBack">;
}

/**
 * A copy of a program's committed offsets in the compacted topic `ID-task-offsets`. Kafka deletes the offsets of a group that has been
 * empty for `offsets.retention.minutes`. The copy counts only for partitions without a committed offset, so an operator can still reset
 * the group's offsets.
 */
export class SavedOffsets {
  readonly topic: string;
  readonly #options: SavedOffsetsOptions;
  /** The results of {@link find}, by the name of the partition. */
  readonly #found = new Map<string, SavedOffset>();

  constructor(options: SavedOffsetsOptions) {
    this.#options = options;
    this.topic = streamTopic(options.id, "offsets");
  }

  /** Creates the topic if it does not exist. */
  async open(): Promise<void> {
    const { ottla, clock } = this.#options;
    const topics: OwnTopic[] = [{ name: this.topic, partitions: 1, configs: PROGRESS_TOPIC_CONFIGS }];
    await createOwnTopics(ottla, topics);
    await checkSettingsInForce(ottla.admin(), clock, topics);
  }

  /** The records to write in the transaction that commits these offsets. */
  recordsOf(offsets: readonly (TopicPartitionOffset & { readonly metadata: string })[]): OutgoingRecord[] {
    return offsets.map((each) => {
      const saved: SavedOffset = { offset: each.offset, metadata: each.metadata, topicId: this.#idOf(each.topic) };
      return { key: partitionName(each), value: JSON.stringify(saved), partition: 0 };
    });
  }

  /** The saved offsets of those partitions that have one. Waits for the transactions that are open or whose markers are missing.
   * @throws OptionError if an offset may be that of a deleted topic with the same name */
  async find(partitions: readonly TopicPartition[], logger: Logger, signal: AbortSignal): Promise<TopicPartitionOffset[]> {
    const found: TopicPartitionOffset[] = [];
    for (const saved of await this.#read(partitions, signal)) {
      if (!(await this.#fitsLog(saved, signal))) {
        const why = `${partitionName(saved)} ends before its saved offset ${saved.offset}, because it was created again or truncated`;
        warnUser(
          logger,
          this.#options.id,
          {},
          `${why}. The program reads it as a new partition, so after a truncation its records count twice`,
        );
        continue;
      }
      this.#found.set(partitionName(saved), saved);
      found.push({ topic: saved.topic, partition: saved.partition, offset: saved.offset });
    }
    return found;
  }

  /** The metadata of the saved offsets of all partitions that the program reads. */
  async allMetadata({ inputs }: Pick<TopicLayout, "inputs">): Promise<string[]> {
    await this.open();
    const all = [...inputs].flatMap(([topic, { partitions }]) =>
      Array.from({ length: partitions }, (_, partition) => ({ topic, partition })),
    );
    return (await this.#read(all)).map(({ metadata }) => metadata);
  }

  /** The saved offsets that certainly are positions in the present logs: the topic's id says so, and the log reaches that far. */
  async findProven(partitions: readonly TopicPartition[]): Promise<TopicPartitionOffset[]> {
    await this.open();
    const saved = (await this.#read(partitions)).filter((each) => !isSameTopicId(each.topic, each.topicId, undefined));
    if (saved.length === 0) return [];
    const ends = await this.#options.ottla.admin().listOffsets(saved.map(({ topic, partition }) => ({ topic, partition, at: "latest" })));
    return saved.filter((each) => ends.some((end) => partitionName(end) === partitionName(each) && end.offset >= each.offset));
  }

  /** The metadata of the offset that {@link find} has returned for a partition; empty if there was none. */
  metadataOf(partition: TopicPartition): string {
    return this.#found.get(partitionName(partition))?.metadata ?? "";
  }

  async #read(partitions: readonly TopicPartition[], signal?: AbortSignal): Promise<(FoundOffset & TopicPartition)[]> {
    const all = await this.#readAll(signal);
    return partitions.flatMap(({ topic: name, partition }) => {
      const saved = all.get(partitionName({ topic: name, partition }));
      return saved !== undefined && isSameTopicId(name, saved.topicId, this.#idOf(name)) ? [{ ...saved, topic: name, partition }] : [];
    });
  }

  /** Without topic ids, only its records show that an input topic was created again since the offset was saved. */
  async #fitsLog(saved: FoundOffset & TopicPartition, signal: AbortSignal): Promise<boolean> {
    const { ottla, clock, id, layout } = this.#options;
    const { topic: name, partition, offset, savedMs } = saved;
    const fitsAnyTopic = isSameTopicId(name, saved.topicId, undefined);
    if (!fitsAnyTopic || !layout.externalTopicIds.has(name)) return true;
    const [end] = await ottla.admin().listOffsets([{ topic: name, partition, at: "latest" }], { signal });
    if (end !== undefined && end.offset < offset) return false;
    const [first] = await ottla.admin().listOffsets([{ topic: name, partition, at: 0 }], { signal });
    // A timestamp in the future does not tell when its record was written.
    if (first === undefined || first.offset >= offset || first.timestamp <= savedMs || first.timestamp > clock.wallMs()) return true;
    // Producers choose timestamps, so this is no proof, and a wrong guess would skip or repeat records.
    throw new OptionError(
      "id",
      `Cannot continue program "${id}" in ${partitionName(saved)}: its group has no offset there, and the first record is newer than the offset ${offset} saved in "${this.topic}". If the topic was created again, call admin.resetGroupOffsets(${JSON.stringify(id)}, [${JSON.stringify(name)}], "beginning"); otherwise commit the saved offset with admin.commitGroupOffsets. Then restart the program`,
    );
  }

  async #readAll(signal: AbortSignal | undefined): Promise<ReadonlyMap<string, FoundOffset>> {
    const { ottla, clock } = this.#options;
    const limits = signal === undefined ? {} : { signal };
    const source = { topic: this.topic, partition: 0 };
    const [end] = await ottla.admin().listOffsets([{ ...source, at: "latest" }], limits);
    const all = new Map<string, FoundOffset>();
    if (end === undefined || end.offset === 0) return all;
    for (let offset = 0; ; await delay(clock, RETRY_MS, signal)) {
      const assign = [{ topic: topic(this.topic, json<SavedOffset>()), partition: 0, offset }];
      await using consumer = ottla.consumer({ assign, offsetReset: "earliest", until: "end", expectsOpenTransactions: true, ...limits });
      for await (const { key, value, timestamp } of consumer)
        if (value === null) all.delete(String(key));
        else all.set(String(key), { ...value, savedMs: timestamp });
      signal?.throwIfAborted();
      offset = await consumer.position(source);
      if (offset >= end.offset) return all;
    }
  }

  #idOf(name: string): string {
    const { externalTopicIds, ownTopicIds, sentBack } = this.#options.layout;
    return externalTopicIds.get(name) ?? ownTopicIds.get(name) ?? sentBack.all.find((each) => each.name === name)?.id ?? "";
  }
}
