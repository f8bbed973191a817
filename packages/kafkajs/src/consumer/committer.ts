import { performance } from "node:perf_hooks";
import type { TopicPartitionOffset } from "@ottla/client";
import type { Commits, OffsetToStore } from "@ottla/client/internal";
import { getOrCreate, messageOf } from "@ottla/runtime";
import type { Offsets, TopicPartitionOffsetAndMetadata, Unchecked } from "../api/client.ts";
import { groupOffsets, parseOffsets } from "../session/offset-lists.ts";
import type { Session } from "../session/session.ts";
import type { Topics } from "../session/topics.ts";
import type { Assigned, Owned } from "./assigned.ts";
import type { GroupEvents } from "./group-events.ts";
import type { RunSettings } from "./settings.ts";

/** Short, because `stop` and rebalances wait for such a commit. */
const IDLE_COMMIT_TIMEOUT_MS = 5_000;

type Kind = "resolved" | "idle" | "chosen";

export interface CommitterOptions {
  readonly session: Session;
  readonly topics: Topics;
  readonly run: RunSettings;
  readonly commits: Commits;
  readonly assigned: Assigned;
  readonly events: GroupEvents;
  readonly earliestTopics: ReadonlySet<string>;
}

/** Commits the offsets of a member when kafkajs would. */
export class Committer {
  /** How far offsets were resolved since the last commit, in all partitions together. */
  resolvedCount = 0;
  readonly #options: CommitterOptions;
  #committedMs = performance.now();
  #last: Promise<unknown> = Promise.resolve();
  /** The commits that have not begun. Concurrent callers share them, so at most one of each kind waits. */
  readonly #queued = new Map<Kind, Promise<void>>();
  /** The offsets of the next `chosen` commit by partition label. */
  readonly #chosen = new Map<string, TopicPartitionOffset & { readonly owned: Owned | undefined }>();

  constructor(options: CommitterOptions) {
    this.#options = options;
  }

  /** Whether `autoCommitInterval` or `autoCommitThreshold` is reached. */
  isDue(nowMs: number): boolean {
    const { commitIntervalMs, commitThreshold } = this.#options.run;
    return this.resolvedCount >= commitThreshold || nowMs - this.#committedMs >= commitIntervalMs;
  }

  uncommitted(): Offsets {
    return offsetsOf(this.#moved(wasRead));
  }

  commitResolved(): Promise<void> {
    return this.#commitMoved("resolved", wasRead, this.#options.session.timeoutMs);
  }

  /**
   * With `autoCommit`, commits what has moved outside a callback: by a seek, past the marker of a transaction, or to the end at which a new
   * group starts. Without the last, its next rebalance would skip the messages in between. In any case it waits for the earlier
   * commits, which the program may not have awaited. Never rejects.
   */
  async commitIdle(): Promise<void> {
    const { run, earliestTopics, session } = this.#options;
    const isDue = ({ topic, state, hasMoved, isOverridden }: Owned): boolean =>
      run.autoCommit && !state.processing.isActive && !isOverridden && (hasMoved || state.committed >= 0 || !earliestTopics.has(topic));
    await this.#commitMoved("idle", isDue, IDLE_COMMIT_TIMEOUT_MS).catch((error: unknown) =>
      session.logger.warn("Cannot commit offsets; the next commit includes them", { error: messageOf(error) }),
    );
    await this.#last;
  }

  /** Commits what the program says, also for partitions of other members. */
  async commit(offsets: TopicPartitionOffsetAndMetadata[]): Promise<void> {
    const { assigned, topics, session, commits, events } = this.#options;
    const byLabel = new Map(assigned.all.map((owned) => [owned.state.label, owned]));
    for (const { topic, partition, offset, metadata = "" } of parseOffsets(offsets)) {
      const label = `${topic}-${partition}`;
      this.#chosen.set(label, { topic, partition, offset, metadata, owned: byLabel.get(label) });
    }
    const reported = groupOffsets(offsets);
    await this.#inTurn("chosen", async () => {
      const toStore = [...this.#chosen.values()].map(async ({ topic, partition, offset, metadata, owned }) => {
        if (owned !== undefined) owned.isOverridden = true;
        return { partition: owned?.state ?? (await topics.unreadPartition(topic, partition)), offset, metadata };
      });
      this.#chosen.clear();
      if (toStore.length > 0) await commits.commitOffsets(await Promise.all(toStore), { timeoutMs: session.timeoutMs });
    });
    if (offsets.length > 0) events.onCommitted(reported);
  }

  onCommittedInTransaction(label: string, offset: number): void {
    const owned = this.#options.assigned.all.find(({ state }) => state.label === label);
    if (owned === undefined) return;
    owned.state.apply({ kind: "commitAnswered", committed: { offset, leaderEpoch: -1 } });
    owned.isOverridden = true;
  }

  #moved(include: (owned: Owned) => boolean): Owned[] {
    return this.#options.assigned.all.filter(
      (owned) => owned.state.processed >= 0 && owned.state.processed !== owned.state.committed && include(owned),
    );
  }

  #commitMoved(kind: Kind, include: (owned: Owned) => boolean, timeoutMs: number): Promise<void> {
    return this.#inTurn(kind, () => {
      const moved = this.#moved(include);
      if (kind === "resolved") {
        this.resolvedCount = 0;
        this.#committedMs = performance.now();
      }
      const toStore = moved.map(({ state }) => ({ partition: state, offset: state.processed }));
      return this.#store(toStore, offsetsOf(moved), timeoutMs);
    });
  }

  #inTurn(kind: Kind, commit: () => Promise<void>): Promise<void> {
    return getOrCreate(this.#queued, kind, () => {
      const begin = (): Promise<void> => {
        this.#queued.delete(kind);
        return commit();
      };
      const committed = this.#last.then(begin).catch((error: unknown) => Promise.reject(this.#options.session.translate(error)));
      this.#last = committed.catch(() => {});
      return committed;
    });
  }

  async #store(offsets: readonly OffsetToStore[], reported: Offsets, timeoutMs: number): Promise<void> {
    if (offsets.length === 0) return;
    await this.#options.commits.commitOffsets(offsets, { timeoutMs });
    this.#options.events.onCommitted(reported);
  }
}

/** An offset that the program has committed ahead of the resolved one, as in a transaction, is not taken back. */
function wasRead({ hasMoved, isOverridden, state }: Owned): boolean {
  return hasMoved && !(isOverridden && state.committed > state.processed);
}

/** Here kafkajs gives partitions as text, although it declares numbers. */
function offsetsOf(partitions: readonly Owned[]): Offsets {
  return groupOffsets(
    partitions.map(({ topic, partition, state }) => ({ topic, partition: `${partition}` as Unchecked, offset: `${state.processed}` })),
  );
}
