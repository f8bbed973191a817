import { abortable, deadline, delay, messageOf } from "@ottla/runtime";
import { originalTopicOf, type pb, type Uuid, uuidFromBytes } from "@ottla/protocol";
import type { CallbackScope } from "../../callback-scope.ts";
import { AdminError } from "../../errors.ts";
import type { AssignmentOptions } from "../assign/assignment.ts";
import type { Commits } from "../offsets/commits.ts";
import type { Consumer } from "../consumer.ts";
import { Partition } from "../partitions/partition.ts";
import type { Partitions } from "../partitions/partitions.ts";
import { SentBackPartitions } from "../partitions/sent-back-partitions.ts";
import { GroupCallbacks } from "./callbacks.ts";
import { deletedTopicErrors } from "./group-end.ts";
import { GroupTopics } from "./group-topics.ts";
import { HeldPartitions, type HeldPartition } from "./held-partitions.ts";
import type { Member } from "./member.ts";
import type { GroupSettings } from "./settings.ts";
import { startPartitions } from "./start-partitions.ts";

/** How long a topic that no broker knows yet, or a leader that is down, may delay the start of the other partitions. */
const MAX_START_DELAY_MS = 2_000;
const RETRY_MS = 500;

export interface HandoverOptions extends AssignmentOptions {
  readonly commits: Commits;
  readonly group: GroupSettings;
  readonly partitions: Partitions;
  /** A function, because the group protocol is chosen when the consumer joins. */
  readonly member: () => Member;
  /** Passed to `onAssigned`, `onRevoked` and `onLost`. */
  readonly consumer: Consumer<unknown>;
  readonly rebalanceScope: CallbackScope;
  /** Called when newly assigned partitions have been added, and when the target assignment is reached. */
  readonly onReady: () => void;
}

/**
 * Reconciles a member's partitions with its target assignment: starts newly assigned partitions, and releases revoked ones once
 * their records in progress are finished.
 */
export class Handover {
  readonly #options: HandoverOptions;
  readonly #topics: GroupTopics;
  readonly #callbacks: GroupCallbacks;
  readonly #held = new HeldPartitions();
  /** Aborts when the group has removed this member, which cancels the reconciliation in progress. */
  #membership = new AbortController();
  /** Settles when the consumer holds the latest target assignment, or that target was replaced. */
  #lastReconciliation: Promise<void> = Promise.resolve();
  /** How many calls of {@link reconcile} are not finished. */
  #unfinished = 0;
  readonly #sentBack: SentBackPartitions;
  /** The last assignment of this membership. */
  #assigned: readonly pb.TopicPartitions[] | null = null;

  constructor(options: HandoverOptions) {
    this.#options = options;
    this.#topics = new GroupTopics(options.cluster);
    this.#sentBack = new SentBackPartitions(options.cluster, options.group.group, options.signal);
    this.#callbacks = new GroupCallbacks(options.cluster, options.group, options.consumer, options.rebalanceScope);
  }

  get callbacksEnded(): Promise<void> {
    return this.#callbacks.ended;
  }

  get isCalledByOnRevoked(): boolean {
    return this.#callbacks.isCaller;
  }

  /** Called before the consumer joins its group. With `offsetReset: "latest"` it notes which partitions exist.
   * A partition that is added later holds only new records, so it is read from its beginning. */
  async prepare(signal: AbortSignal): Promise<void> {
    if (this.#options.settings.offsetReset === "latest") await this.#topics.recordStateBeforeJoin(this.#options.group, signal);
  }

  /** Starts to release and add partitions until the consumer holds exactly those in `topics`. */
  reconcile(topics: readonly pb.TopicPartitions[]): void {
    const member = this.#options.member();
    const { signal } = this.#membership;
    this.#assigned = topics;
    this.#unfinished++;
    member.reportReconciling?.(true);
    this.#lastReconciliation = this.#lastReconciliation
      .then(() => this.#run(signal))
      .then(() => {
        if (--this.#unfinished > 0) return;
        member.reportReconciling?.(false);
        if (!signal.aborted) this.#options.group.dropIn?.onReconciled();
      });
  }

  /** From now on, also reads the dead letters that are sent back to the group.
   * @returns the topics that have them now */
  async readSentBack(originals: () => readonly string[]): Promise<string[]> {
    await this.#sentBack.start(originals, () => void (this.#assigned !== null && this.reconcile(this.#assigned)));
    // A consumer with `until: "end"` could otherwise finish before it holds these partitions, and would not renew their offsets.
    if (this.#sentBack.topics.length > 0) await this.#lastReconciliation;
    return this.#sentBack.topics.map(({ name }) => name);
  }

  #setTarget(): void {
    const assigned = this.#assigned ?? [];
    const sentBack = this.#sentBack.beside((id) => assigned.find(({ topicId }) => uuidFromBytes(topicId) === id)?.partitions ?? []);
    this.#held.setTarget(
      assigned,
      sentBack.map(({ topic, partitions }) => ({ topicId: topic.idBytes, partitions })),
    );
  }

  /** Drops all partitions, because the cluster gives them to others without waiting for this consumer.
   * @returns how many there were */
  dropAll(): number {
    const { partitions } = this.#options;
    this.stop();
    const lost = partitions.all;
    partitions.remove(lost);
    this.#forget(this.#held.all);
    void this.#callbacks.run("onLost", lost, this.#membership.signal).catch(() => {}); // rejects only if the partitions are lost again meanwhile
    return lost.length;
  }

  /** Cancels the reconciliation in progress. */
  stop(): void {
    this.#assigned = null;
    this.#membership.abort(new Error("this consumer is no longer a member of the group"));
    this.#membership = new AbortController();
  }

  /** Revokes all partitions. A record that is in progress for longer than `withinMs` is delivered again to another member.
   * @throws an error if the group takes the partitions meanwhile */
  async releaseAll(withinMs: number): Promise<void> {
    const { cluster, partitions, group } = this.#options;
    this.stop();
    const { signal } = this.#membership;
    const limit = deadline(cluster.host.clock, withinMs, "the last record", signal);
    try {
      await waitUntilIdle(partitions.all, limit.signal);
    } catch (error) {
      signal.throwIfAborted();
      cluster.logger.error(
        { group: group.group, error: messageOf(error) },
        `the consumer leaves group "${group.group}" while a record is still being processed, so that record is delivered again`,
      );
    } finally {
      limit.cancel();
    }
    await this.#release(this.#held.all, signal);
  }

  async #run(signal: AbortSignal): Promise<void> {
    const { cluster, group, onReady } = this.#options;
    while (!signal.aborted) {
      try {
        if (await this.#step(signal)) return onReady();
      } catch (error) {
        if (signal.aborted) return;
        cluster.logger.warn({ group: group.group, error: messageOf(error) }, "cannot take over partitions; trying again");
        await delay(cluster.host.clock, RETRY_MS, signal).catch(() => {});
      }
    }
  }

  /**
   * Releases the partitions that are not in the target, or else starts the missing ones. Releasing comes first, because the group cannot
   * give a partition to another member while this one holds it.
   * @returns whether the consumer holds its target
   */
  async #step(signal: AbortSignal): Promise<boolean> {
    // The target is computed anew in each step, because a topic's sent-back partitions are known only once its metadata was fetched.
    this.#setTarget();
    const { toGiveUp } = this.#held;
    if (toGiveUp.length > 0) {
      await this.#finishRecords(partitionsOf(toGiveUp), signal);
      await this.#release(toGiveUp, signal, this.#options.cluster.requestTimeoutMs);
      return false;
    }
    // Newly assigned partitions are reported to the group as held at once. Each gets its `partition` object later, when it is started.
    if (this.#held.addMissing()) this.#reportHeld();
    const unstarted = this.#held.all.filter(({ partition }) => partition === null);
    if (unstarted.length > 0) await this.#startAssigned(unstarted, signal);
    return unstarted.length === 0;
  }

  /** Waits until no record of the partitions is in progress. */
  async #finishRecords(leaving: readonly Partition[], signal: AbortSignal): Promise<void> {
    const { cluster, group, partitions } = this.#options;
    const limit = deadline(cluster.host.clock, group.rebalanceTimeoutMs / 2, "Finishing the last records", signal);
    const revoke = (): void => {
      // Once the reconciliation is cancelled, the partitions are revoked by whatever has cancelled it.
      if (!signal.aborted) for (const partition of leaving) partition.revoke();
    };
    try {
      // Records that wait for their batch to fill are delivered first.
      await new Promise<void>((resolve) => {
        const onDone = (): void => resolve(revoke());
        if (!partitions.deliverEarly(leaving, onDone, group.rebalanceTimeoutMs / 4)) onDone();
      });
      await waitUntilIdle(leaving, limit.signal);
    } catch {
      signal.throwIfAborted();
      // Half of `rebalanceTimeoutMs` has passed, so wait only for the callbacks that are running, and leave the queued records to the next
      // owner. Pausing keeps queued records from starting. A partition would also stay busy until a queued record has run that a later one
      // has overtaken. That record will never run here now, so stop waiting for it: the committed offset stays before it, and the next
      // owner gets it.
      for (const partition of leaving) {
        partition.paused = true;
        partition.processing.overtaken = false;
      }
      await waitUntilIdle(leaving, signal);
    } finally {
      limit.cancel();
    }
  }

  async #startAssigned(unstarted: readonly HeldPartition[], signal: AbortSignal): Promise<void> {
    const { cluster, commits, partitions, onReady } = this.#options;
    const found = await this.#find(unstarted, signal);
    const added = [...found.values()];
    // Nothing is fetched or delivered until `onAssigned` has run, which may seek.
    for (const partition of added) partition.suspended = true;
    await commits.refreshCommitted(added, { signal });
    for (const [one, partition] of found) one.partition = partition;
    partitions.add(added);
    commits.renewal.onReadingBegun({ mayOverlap: false });
    // Finds the partitions whose records are all new to the group, such as those that were added to a topic after the consumer joined.
    const findNew = (some: readonly Partition[]) => this.#topics.findNewPartitions(some, this.#options.settings.isolation, signal);
    const starting = startPartitions({ ...this.#options, signal, findNewPartitions: findNew }, added);
    const limit = deadline(cluster.host.clock, cluster.withRoundTrips(MAX_START_DELAY_MS), "Finding where partitions begin", signal);
    // Stop waiting at the deadline. `starting` goes on in the background for the partitions whose start offset is not known yet.
    await abortable(starting, limit.signal).catch(() => {});
    limit.cancel();
    signal.throwIfAborted();
    onReady();
    await this.#callbacks.run("onAssigned", added, signal);
    for (const partition of added) partition.suspended = false;
    partitions.start(added);
  }

  /** Looks up the topics of the partitions, and creates their `Partition` objects.
   * A topic that is not found in time is left out, and the next step tries it again.
   * @throws the error of a lookup if no topic was found */
  async #find(unstarted: readonly HeldPartition[], signal: AbortSignal): Promise<Map<HeldPartition, Partition>> {
    const { group } = this.#options;
    const found = new Map<HeldPartition, Partition>();
    const find = async (id: Uuid): Promise<void> => {
      const held = unstarted.filter((one) => one.id === id);
      const [first] = held;
      if (first === undefined) return;
      const info = await this.#topics.find(first.topicId, MAX_START_DELAY_MS, signal);
      const codecs = group.codecs.get((first.isSentBack && originalTopicOf(info.name)) || info.name) ?? null;
      for (const one of held) found.set(one, new Partition(info, one.number, codecs, one.isSentBack));
    };
    const lookups = await Promise.allSettled([...new Set(unstarted.map(({ id }) => id))].map(find));
    const failed = lookups.find((lookup) => lookup.status === "rejected");
    if (failed !== undefined && found.size === 0) throw failed.reason;
    return found;
  }

  /** Commits the processed offsets, and releases the partitions to other members. */
  async #release(held: readonly HeldPartition[], signal: AbortSignal, commitWithinMs?: number): Promise<void> {
    const { partitions, settings, commits } = this.#options;
    const leaving = partitionsOf(held);
    if (settings.autoCommit) await this.#commit(leaving, signal, commitWithinMs);
    await commits.renewal.finish();
    signal.throwIfAborted();
    await this.#callOnRevoked(leaving, signal);
    partitions.remove(leaving);
    this.#forget(held);
    this.#reportHeld();
  }

  #callOnRevoked(leaving: readonly Partition[], signal: AbortSignal): Promise<void> {
    const { group } = this.#options;
    const run = (): Promise<void> => this.#callbacks.run("onRevoked", leaving, signal);
    // Stream programs and the drop-in for kafkajs always pass the offsets that they commit.
    const mayCommitAll = group.callbacks.onRevoked !== undefined && group.dropIn === null && group.stream === null;
    return mayCommitAll ? this.#callbacks.follow(run) : run();
  }

  async #commit(leaving: readonly Partition[], signal: AbortSignal, withinMs?: number): Promise<void> {
    const { commits } = this.#options;
    try {
      await commits.commitLast(leaving, signal, withinMs);
    } catch (error) {
      signal.throwIfAborted();
      // Partitions are also revoked when their topic is deleted. Its offsets are gone then, so the failed commit does not matter.
      if (error instanceof AdminError && error.failures.every((failure) => deletedTopicErrors.has(failure.error))) return;
      commits.logLastCommitFailure(error);
    }
  }

  #forget(held: readonly HeldPartition[]): void {
    for (const partition of partitionsOf(held)) partition.apply({ kind: "released" });
    this.#held.remove(held);
    this.#topics.unwatchAllExcept(new Set(this.#held.all.map(({ id }) => id)));
  }

  #reportHeld(): void {
    this.#options.member().reportHeld(this.#held.toTopics());
  }
}

function partitionsOf(held: readonly HeldPartition[]): Partition[] {
  return held.flatMap(({ partition }) => partition ?? []);
}

async function waitUntilIdle(partitions: readonly Partition[], signal: AbortSignal): Promise<void> {
  await abortable(Promise.all(partitions.map((partition) => partition.processing.idle())), signal);
}
