import { messageOf } from "@ottla/runtime";
import type { TopicPartition } from "../../records.ts";
import { AssignedTopics } from "./assigned-topics.ts";
import {
  findAssignedPartitions,
  isUnstableOffsetError,
  resolveTopic,
  setStartOfAddedPartitions,
  type AssignmentOptions,
} from "./assignment.ts";
import { MissingTopics } from "./missing-topics.ts";
import { type Cursor, Partition } from "../partitions/partition.ts";
import type { PartitionSource } from "../partitions/partition-source.ts";
import { Partitions } from "../partitions/partitions.ts";
import { SentBackPartitions } from "../partitions/sent-back-partitions.ts";
import { findReadEnds } from "../partitions/stable-ends.ts";

/** The pause before the start is tried again, for example because a topic does not exist yet. */
const START_RETRY_MS = 1_000;

/**
 * The partitions of a consumer with the option `assign` (manual assignment). Finds them and their start offsets, and picks up partitions
 * added later.
 */
export class AssignedPartitions implements PartitionSource {
  readonly partitions: Partitions;
  hasStarted = false;
  readonly #options: AssignmentOptions;
  readonly #topics: AssignedTopics;
  /** The calls of {@link pause} that came before the partitions were found. */
  readonly #earlyPauseCalls: { chosen: readonly TopicPartition[] | undefined; paused: boolean }[] = [];
  readonly #missing: MissingTopics;
  /** null without a group. */
  readonly #sentBack: SentBackPartitions | null;
  #started: Promise<void> | null = null;
  #hasBegunReading = false;

  constructor(options: AssignmentOptions) {
    this.#options = options;
    const { cluster, settings, signal } = options;
    this.partitions = new Partitions(options);
    options.commits?.watch(() => this.partitions.all, signal);
    this.#topics = new AssignedTopics(cluster, settings.assignments);
    this.#sentBack = settings.group === null ? null : new SentBackPartitions(cluster, settings.group, signal);
    this.#missing = new MissingTopics(cluster.host.clock, cluster.logger);
    signal.addEventListener("abort", () => this.#topics.unwatch(), { once: true });
  }

  /** @throws ConsumeError when a topic or partition does not exist; ProtocolError when no broker can be reached */
  start(): Promise<void> {
    this.#started ??= this.#start().catch((error: unknown) => {
      this.#started = null; // the next call tries again
      throw error;
    });
    return this.#started;
  }

  /** Waits for the next records. Unless the consumer has `until: "end"`, it also waits for topics that do not exist yet.
   * @returns a cursor over decoded records of one partition
   * @throws ConsumeError when a partition cannot continue: `seek` may help */
  async next(signal?: AbortSignal): Promise<Cursor | null> {
    const { settings, signal: closing } = this.#options;
    while (!closing.aborted && signal?.aborted !== true) {
      try {
        await this.start();
        break;
      } catch (error) {
        if (closing.aborted) break;
        if (settings.untilEnd) throw error;
        // Retry in two cases: an open transaction has pending offsets for the group (they are unstable), or a topic is missing. Rethrow
        // other errors.
        if (!isUnstableOffsetError(error)) this.#missing.logOrRethrow(error);
        await this.partitions.waitForWake(START_RETRY_MS);
      }
    }
    // A consumer that only asks for its lag or its offsets does not get here, and so does not write to the group.
    if (this.hasStarted && !this.#hasBegunReading && !closing.aborted) {
      this.#hasBegunReading = true;
      this.#options.commits?.renewal.onReadingBegun({ mayOverlap: !settings.autoCommit });
    }
    if (this.hasStarted && this.partitions.readsSentBack) {
      const originals = (): string[] => [...new Set(settings.assignments.map(({ name }) => name))];
      const firstLook = this.#sentBack?.start(originals, () => this.#updateSentBack());
      if (settings.untilEnd) await firstLook;
    }
    return await this.partitions.next(signal);
  }

  /** Adds the partitions of sent-back dead letters that the consumer lacks, and removes those of a deleted topic. Never rejects. */
  async #updateSentBack(): Promise<void> {
    const { cluster, settings, signal } = this.#options;
    const { all } = this.partitions;
    const numbersIn = (id: string): number[] => all.flatMap(({ topic, partition }) => (topic.id === id ? partition : []));
    const wanted = this.#sentBack?.beside(numbersIn) ?? [];
    this.partitions.remove(all.filter(({ isSentBack, topic }) => isSentBack && !wanted.some((each) => each.topic.id === topic.id)));
    for (const { topic, partitions } of wanted.filter((each) => numbersIn(each.topic.id).length === 0))
      try {
        this.#topics.watchAlso(topic.name);
        const info = await resolveTopic(cluster, topic.name, signal);
        const codecs = settings.assignments.find(({ name }) => name === topic.original)?.codecs ?? null;
        const added = partitions.map((partition) => new Partition(info, partition, codecs, true));
        if (settings.untilEnd) for (const [partition, end] of await findReadEnds(this.#options, added, signal)) partition.endOffset = end;
        await this.#add(added);
      } catch (error) {
        if (!signal.aborted)
          cluster.logger.error({ topic: topic.name }, `cannot read the dead letters that were sent back: ${messageOf(error)}`);
      }
  }

  /** There is no group to leave, so this only finishes the renewal of offsets. Never rejects. */
  async leave(): Promise<void> {
    await this.#options.commits?.renewal.finish();
  }

  /** Pauses or resumes partitions. A call before the partitions are found is applied once they are. */
  pause(chosen: readonly TopicPartition[] | undefined, paused: boolean): void {
    if (this.partitions.all.length === 0) this.#earlyPauseCalls.push({ chosen, paused });
    else this.partitions.pause(chosen, paused);
  }

  async #start(): Promise<void> {
    this.#topics.watch();
    let found: readonly Partition[] = [];
    try {
      // A topic that was missing at an earlier attempt is newer than this consumer, so `offsetReset` counts as "earliest" for it.
      const { topics, partitions } = await findAssignedPartitions(this.#options, (name) => this.#missing.wasMissing(name));
      this.#options.signal.throwIfAborted();
      found = partitions;
      this.partitions.add(found);
      for (const { chosen, paused } of this.#earlyPauseCalls) this.partitions.pause(chosen, paused);
      this.#topics.start(topics, () => this.#metadataChanged());
    } catch (error) {
      this.partitions.remove(found);
      this.#topics.unwatch();
      throw error;
    }
    this.partitions.start(found);
    this.hasStarted = true;
  }

  #metadataChanged(): void {
    const deleted = this.#topics.deletedError();
    if (deleted !== null) this.partitions.setFailure(deleted);
    else if (!this.#options.settings.untilEnd) for (const added of this.#topics.newPartitions(this.partitions.all)) void this.#add(added);
    this.partitions.leadersMayHaveMoved();
  }

  async #add(added: readonly Partition[]): Promise<void> {
    this.partitions.add(added);
    try {
      await setStartOfAddedPartitions(this.#options, added);
      this.partitions.start(added);
    } catch (error) {
      // A ConsumeError keeps its own code; any other error is reported as REQUEST_TIMED_OUT.
      for (const partition of added) this.partitions.failPartition(partition, "REQUEST_TIMED_OUT", error);
    }
  }
}
