import { messageOf } from "@ottla/runtime";
import type { ErrorName } from "@ottla/protocol";
import { ConsumeError, GroupError } from "../../errors.ts";
import { EARLIEST_TIMESTAMP, LATEST_TIMESTAMP } from "../../transport/timestamps.ts";
import { deletedTopicError, resolveTopic, type AssignmentOptions } from "../assign/assignment.ts";
import type { Commits } from "../offsets/commits.ts";
import { offsetsAt } from "../partitions/locate.ts";
import { Partition } from "../partitions/partition.ts";
import type { Partitions } from "../partitions/partitions.ts";
import { findReadEnds } from "../partitions/stable-ends.ts";
import type { GroupSettings } from "./settings.ts";

const LOG_INTERVAL_MS = 60_000;
export const deletedTopicErrors: ReadonlySet<ErrorName | undefined> = new Set(["UNKNOWN_TOPIC_OR_PARTITION", "UNKNOWN_TOPIC_ID"]);

export interface GroupEndDetectorOptions extends AssignmentOptions {
  readonly commits: Commits;
  readonly group: GroupSettings;
  readonly partitions: Partitions;
}

/**
 * Decides when a group member with the option `until: "end"` stops: once the whole group has processed all records that existed when this
 * member began.
 */
export class GroupEndDetector {
  readonly #options: GroupEndDetectorOptions;
  /** The end offsets that the group has not committed yet; null before {@link captureEndOffsets}. */
  #pendingEnds: Map<Partition, number> | null = null;
  /** Functions that end the metadata subscriptions of the topics. */
  readonly #unwatchers: (() => void)[] = [];
  /** The subscribed topics whose end offsets are captured. */
  topicNames: readonly string[] | null = null;
  #hasSentBackEnds = false;
  /** When the remaining offsets were last logged. */
  #loggedMs = Number.NEGATIVE_INFINITY;
  /** The uncommitted offset ranges at the last check, as text. `#remainingSinceMs` is the time at which they last changed. */
  #remaining = "";
  #remainingSinceMs = 0;

  constructor(options: GroupEndDetectorOptions) {
    this.#options = options;
    options.signal.addEventListener("abort", () => this.#unwatch(), { once: true });
  }

  /** Records the current end offsets of all subscribed topics, on the first successful call.
   * @throws ConsumeError when a topic does not exist, or the leader of a partition does not answer in time */
  async captureEndOffsets(signal: AbortSignal): Promise<void> {
    // A consumer that continues after it has finished has seen the group reach the end already.
    if (this.#pendingEnds !== null || this.#options.partitions.isContinuation) return;
    try {
      const names = await this.#findTopicNames(signal);
      this.#pendingEnds = await this.#findEnds(names, signal);
      this.topicNames = names;
    } catch (error) {
      this.#unwatch();
      throw error;
    }
  }

  async #findEnds(names: readonly string[], signal: AbortSignal): Promise<Map<Partition, number>> {
    const { cluster } = this.#options;
    this.#unwatchers.push(...names.map((name) => cluster.metadata.watch(name)));
    const topics = await Promise.all(names.map((name) => resolveTopic(cluster, name, signal)));
    const all = topics.flatMap((info) => info.partitions.map(({ partition }) => new Partition(info, partition, null)));
    return await findReadEnds(this.#options, all, signal);
  }

  /**
   * Returns whether the group has reached the end. Called when this consumer has delivered its own partitions up to their end offsets.
   * While other members still read, this consumer continues with newer records: a member that started later has later end offsets, and may
   * be waiting for those records to be committed.
   * @param sentBack the topics of the dead letters that were sent back to the group, which it has to read to the end too
   * @throws GroupError with `autoCommit: false`, when no member commits any more; the signal's reason
   */
  async isReached(sentBack: readonly string[], signal: AbortSignal): Promise<boolean> {
    const { cluster, group } = this.#options;
    let remaining = this.#remaining;
    try {
      if (sentBack.length > 0 && !this.#hasSentBackEnds) {
        for (const [partition, end] of await this.#findEnds(sentBack, signal)) this.#pendingEnds?.set(partition, end);
        this.#hasSentBackEnds = true;
      }
      remaining = await this.#findRemaining(signal);
      if (remaining === "") return true;
      await this.#extendEndOffsets(signal);
    } catch (error) {
      signal.throwIfAborted();
      const what = `cannot find out whether group "${group.group}" has reached the end; trying again`;
      cluster.logger.warn({ group: group.group, error: messageOf(error) }, what);
    }
    if (remaining !== "") this.#noteRemaining(remaining);
    return false;
  }

  /** @returns the offset ranges that the group has not committed yet, as text; empty if it has reached the end */
  async #findRemaining(signal: AbortSignal): Promise<string> {
    const { cluster, settings, group, commits, partitions } = this.#options;
    const pendingEnds = this.#pendingEnds ?? new Map<Partition, number>();
    // Commit this consumer's own progress first.
    if (settings.autoCommit) await commits.commitProcessed(partitions.all, { signal });
    // Stop waiting for topics that were deleted. `deletedTopicError` also returns other errors of a topic, which do not count.
    for (const partition of pendingEnds.keys())
      if (deletedTopicErrors.has(deletedTopicError(cluster, partition.topic.name, partition.topic.id)?.error))
        pendingEnds.delete(partition);
    // A run may have named its dead-letter topic after the ends were captured.
    for (const partition of pendingEnds.keys()) if (group.expression?.leftOut.has(partition.topic.name)) pendingEnds.delete(partition);
    if (pendingEnds.size === 0) return "";
    const committedOffsets = await commits.fetchCommitted([...pendingEnds.keys()], { signal });
    for (const [partition, offset] of committedOffsets) if (offset >= (pendingEnds.get(partition) ?? 0)) pendingEnds.delete(partition);
    // The committed offset may never reach the end offset: a partition may be empty, or end with aborted records and transaction markers.
    // So look up the first readable record from the committed offset on. The partition is done if there is none (-1), or none before the
    // end offset.
    const requests = [...pendingEnds.keys()].map((partition) => ({
      partition,
      timestamp: EARLIEST_TIMESTAMP,
      atOffset: committedOffsets.get(partition) ?? 0,
    }));
    for (const [partition, next] of await offsetsAt(cluster, requests, settings.isolation, signal))
      if (next < 0 || next >= (pendingEnds.get(partition) ?? 0)) pendingEnds.delete(partition);
    // With autoCommit: false the program might not commit until its loop over the records has ended. So do not wait for the commits of
    // partitions that this consumer has `finished`, that is, delivered up to their end offsets.
    const ownFinished = settings.autoCommit ? [] : partitions.all.filter(({ finished }) => finished);
    const remaining = [...pendingEnds].filter(
      ([{ topic, partition }]) => !ownFinished.some((own) => own.topic.id === topic.id && own.partition === partition),
    );
    return remaining
      .map(([partition, end]) => `${partition.label} from offset ${committedOffsets.get(partition) ?? 0} to ${end}`)
      .join(", ");
  }

  /** Resumes the partitions that this consumer has finished and that have grown since: moves their `endOffset` to the current end. */
  async #extendEndOffsets(signal: AbortSignal): Promise<void> {
    const { cluster, settings, partitions } = this.#options;
    const requests = partitions.all.filter(({ finished }) => finished).map((partition) => ({ partition, timestamp: LATEST_TIMESTAMP }));
    const ends = await offsetsAt(cluster, requests, settings.isolation, signal);
    const longer = [...ends].filter(([{ endOffset, finished }, end]) => finished && endOffset !== null && end > endOffset);
    for (const [partition, end] of longer) partition.endOffset = end;
    if (longer.length > 0) partitions.start(longer.map(([partition]) => partition));
  }

  async #findTopicNames(signal: AbortSignal): Promise<readonly string[]> {
    const { cluster, group } = this.#options;
    const { names, expression } = group;
    if (expression === null) return names;
    const value = { names: [], topicIds: [], allTopics: true, allowAutoCreation: false };
    const { topics } = await cluster.call("metadata", { case: "metadata", value }, { signal });
    const found = topics.map(({ name }) => name).filter((name) => expression.matches(name, cluster.traits));
    if (found.length > 0) return found;
    const why = `Cannot consume ${String(expression)} until the end: no topic name matches`;
    throw new ConsumeError("UNKNOWN_TOPIC_OR_PARTITION", String(expression), null, why);
  }

  /**
   * Logs the remaining offsets now and then, and detects a deadlock: members that all commit only after their loop has ended wait for each
   * other forever.
   * @throws GroupError with `autoCommit: false`, when the remaining offsets have not changed for `rebalanceTimeoutMs`
   */
  #noteRemaining(remaining: string): void {
    const { cluster, group, settings } = this.#options;
    const nowMs = cluster.host.clock.monotonicMs();
    if (remaining !== this.#remaining) [this.#remaining, this.#remainingSinceMs] = [remaining, nowMs];
    if (!settings.autoCommit && nowMs - this.#remainingSinceMs >= group.rebalanceTimeoutMs) {
      const why = `the other members have committed nothing for ${group.rebalanceTimeoutMs} ms (rebalanceTimeoutMs), and ${remaining} is left`;
      const fix = "with autoCommit: false, commit while you read, not after it";
      this.#remainingSinceMs = nowMs;
      const stall = new GroupError("REQUEST_TIMED_OUT", group.group, `Cannot read group "${group.group}" until the end: ${why}; ${fix}`);
      throw stall;
    }
    if (nowMs - this.#loggedMs < LOG_INTERVAL_MS) return;
    this.#loggedMs = nowMs;
    const what = `the consumer waits until the members of group "${group.group}" have processed ${remaining}`;
    cluster.logger.info({ group: group.group }, what);
  }

  #unwatch(): void {
    for (const unwatch of this.#unwatchers.splice(0)) unwatch();
  }
}
