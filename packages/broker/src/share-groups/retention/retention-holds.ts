import { setMaxListeners } from "node:events";
import { type Clock, type Logger, messageOf } from "@ottla/host";
import { type BoundUsage, usageOfFixed } from "@ottla/metadata";
import {
  DELAYED_JOBS_UNTIL,
  distinctHolds,
  errorName,
  holdLine,
  holdNeedsAttention,
  pb,
  type ShareHold,
  uuidToBytes,
} from "@ottla/protocol";
import { ClientWarnings } from "../../client-warnings.ts";
import type { ControllerLink } from "../../membership/link.ts";
import type { ShareGroupHolds } from "../../partition/environment.ts";
import type { Leader } from "../../partition/leader/leader.ts";
import type { Partition } from "../../partition/partition.ts";
import { ShareTopics } from "./share-topics.ts";
import { survivingEnd } from "../progress/starting-point.ts";

const TIMEOUT_MS = 5_000;
const WARN_EVERY_MS = 600_000;
/** Limits on the holds that are remembered for one partition, and that are reported for the broker. */
const HOLDS_PER_PARTITION_MAX = 10;
const HOLDS_MAX = 100;
const DAY_MS = 86_400_000;
/** A job that is due later than this probably has a wrong time. */
const PLAUSIBLE_DELAY_MS = 366 * DAY_MS;
/** How long expired records may wait for a first worker before that needs attention. */
const FIRST_WORKER_MS = 30 * DAY_MS;

interface HoldComponents {
  readonly clock: Clock;
  readonly logger: Logger;
  controllerLink(): Pick<ControllerLink, "command" | "contact">;
  partitions(): readonly Partition[];
}

/** What the last retention check of a partition has kept for share groups. */
interface Held {
  readonly from: number;
  /** The offset up to which retention would have deleted without the groups. */
  readonly expiredTo: number;
  readonly holds: readonly ShareHold[];
}

/**
 * Keeps the default retention from deleting what a share group has not finished, and the delayed jobs that wait for a first group. The
 * controllers are asked before each deletion, because a leader knows only the groups that have recently fetched from it.
 */
export class RetentionHolds implements ShareGroupHolds {
  readonly #components: HoldComponents;
  readonly #warnings: ClientWarnings;
  readonly #held = new WeakMap<Leader, Held>();
  readonly #topics: ShareTopics;
  readonly #closed = new AbortController();

  constructor(components: HoldComponents) {
    // Each request in flight listens to it.
    setMaxListeners(0, this.#closed.signal);
    this.#components = components;
    this.#warnings = new ClientWarnings(components.clock, components.logger, WARN_EVERY_MS);
    this.#topics = new ShareTopics(components.clock, () => components.controllerLink(), this.#closed.signal);
  }

  /** Refreshes the list of topics with share groups, so that a retention check uses no list from before it began. */
  beginCheck(): void {
    this.#topics.refresh();
  }

  async heldFrom(leader: Leader, expiredTo: number): Promise<number> {
    const { settings, topicId, topicName: topic, name } = leader.replica;
    if (!settings.hasDefaultRetention) return Infinity;
    let backlogs: pb.ShareBacklog[];
    try {
      backlogs = (await this.#topics.has(topicId)) ? await this.#read(leader) : [];
    } catch (error) {
      const text = `The default retention deletes nothing of ${name} until it is known which of its records are unfinished jobs: ${messageOf(error)}`;
      if (!this.#closed.signal.aborted) this.#warnings.warn("read", { partition: name }, text);
      return 0;
    }
    const holds = backlogs.length === 0 ? this.#holdsWithoutGroup(leader, expiredTo) : [];
    let from = holds.length > 0 ? 0 : Infinity;
    for (const { progress, startOffset, firstOverdueOffset, hasMembers, hasSubscribers } of backlogs) {
      if (progress === undefined) continue;
      // After an unclean election, new records may have offsets that the group has stored as finished.
      const end = survivingEnd(leader, progress);
      const start = Math.min(startOffset, end);
      from = Math.min(from, start);
      if (start >= expiredTo) continue;
      const isOverdue = Math.min(firstOverdueOffset, end) < expiredTo;
      const reason = !isOverdue ? "delayed-jobs" : hasSubscribers ? "behind" : hasMembers ? "other-topics" : "no-workers";
      holds.push({ group: progress.group, topic, reason });
    }
    if (holds.length === 0) this.#held.delete(leader);
    else this.#held.set(leader, { from, expiredTo, holds: distinctHolds(holds).slice(0, HOLDS_PER_PARTITION_MAX) });
    return from;
  }

  async keepJobsUntil(leader: Leader, dueMs: number): Promise<boolean> {
    const { topicId, topicName: name } = leader.replica;
    // The time is rounded up to a whole day, so a steady stream of delayed jobs causes only one write at the controllers each day.
    const untilMs = Math.min(Math.ceil(dueMs / DAY_MS) * DAY_MS, Number.MAX_SAFE_INTEGER);
    const changes = [{ name: DELAYED_JOBS_UNTIL, operation: pb.AlterOperation.ALTER_SET, value: String(untilMs) }];
    const command = { resources: [{ type: pb.ResourceType.RESOURCE_TOPIC, name, changes, replace: false }], validateOnly: false };
    const link = this.#components.controllerLink();
    link.contact.throwIfLost();
    const [result] = (await link.command("alterConfigs", command, TIMEOUT_MS, { signal: this.#closed.signal })).resources;
    if (leader.replica.settings.delayedJobsUntilMs >= dueMs) return true;
    if (result === undefined || errorName(result.errorCode) !== "INVALID_CONFIG")
      throw new Error(result?.errorMessage || `${DELAYED_JOBS_UNTIL} has not risen`);
    // The active controller is of an older release, which does not know the setting.
    if (!(await this.#topics.has(topicId))) return false;
    leader.unstoredJobsUntilMs = untilMs;
    return true;
  }

  /** What share groups kept of a partition at the last check; undefined if nothing, or if this broker does not lead it. */
  of({ leader, settings, startOffset }: Partition): Held | undefined {
    const held = leader === null ? undefined : this.#held.get(leader);
    const applies = settings.hasDefaultRetention && settings.cleanupPolicy.includes("delete");
    return applies && held !== undefined && startOffset < held.expiredTo ? held : undefined;
  }

  /** What keeps partitions that this broker leads beyond their retention, the most pressing first. */
  all(): ShareHold[] {
    const nowMs = this.#components.clock.wallMs();
    const holds = this.#components.partitions().flatMap((partition): readonly ShareHold[] => {
      const isPaused = partition.leader !== null && nowMs < partition.settings.retentionPausedUntilMs;
      return isPaused ? [{ group: "", topic: partition.topicName, reason: "paused" }] : (this.of(partition)?.holds ?? []);
    });
    return distinctHolds(holds).slice(0, HOLDS_MAX);
  }

  /** How many partitions are held for overdue jobs, for the metric and the warning of the limit `held_retention`. */
  get usage(): BoundUsage {
    const pressing = this.#components.partitions().flatMap((partition) => this.of(partition)?.holds.find(holdNeedsAttention) ?? []);
    const [first] = distinctHolds(pressing);
    return { ...usageOfFixed("held_retention", pressing.length), ...(first && { message: holdLine(first) }) };
  }

  close(): void {
    this.#closed.abort(new Error("the broker is shutting down"));
  }

  /** The hold of a partition that has no share group, until its topic's delayed jobs have been due for the retention time. */
  #holdsWithoutGroup({ replica: { settings, log, topicName: topic } }: Leader, expiredTo: number): ShareHold[] {
    const { delayedJobsUntilMs: dueMs, retentionMs } = settings;
    const nowMs = this.#components.clock.wallMs();
    if (dueMs < 0 || nowMs >= dueMs + retentionMs) return [];
    // New jobs may keep moving the due time into the future. Then only the age of the records shows that no worker is coming.
    const hasWaitedLong = log.startAfterRetention(nowMs - FIRST_WORKER_MS, expiredTo) > log.startOffset;
    const isExpected = nowMs < dueMs && dueMs < nowMs + PLAUSIBLE_DELAY_MS && !hasWaitedLong;
    return [{ group: "", topic, reason: isExpected ? "delayed-jobs" : "no-group", dueMs }];
  }

  async #read({ replica: { topicId, index, settings } }: Leader): Promise<pb.ShareBacklog[]> {
    const { clock, controllerLink } = this.#components;
    controllerLink().contact.throwIfLost();
    // A delayed job is overdue once it has been due for the retention time, as any other job is.
    const overdueUntilMs = Math.floor(clock.wallMs() - settings.retentionMs);
    const command = { topicId: uuidToBytes(topicId), partition: index, orderedOnly: false, overdueUntilMs };
    return (await controllerLink().command("readShareBacklogs", command, TIMEOUT_MS, { signal: this.#closed.signal })).backlogs;
  }
}
