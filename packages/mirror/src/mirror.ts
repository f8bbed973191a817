import { delay, messageOf } from "@ottla/runtime";
import { followAccess } from "./access.ts";
import { statusesByOffsets } from "./assess.ts";
import { Copier } from "./copy/copier.ts";
import { GroupCopier } from "./copy/group-copier.ts";
import { TopicFollower } from "./copy/topic-follower.ts";
import { MirrorError } from "./errors.ts";
import { compareGroups, type GroupPair, warnOfHiddenGroups } from "./groups.ts";
import { NO_TOPICS, type Route } from "./route.ts";
import { keyOf } from "./side.ts";
import { finishOffsets, isMirrored } from "./topics/pairs.ts";

/** After slow rounds, as with thousands of topics, the pause is this many times as long as a round, up to MAX_PAUSE_MS. */
const PAUSE_PER_BUSY_MS = 4;
const MAX_PAUSE_MS = 30_000;

export interface MirrorOptions {
  readonly bytesPerSecond: number;
  readonly copiesAccess: boolean;
  /** Copies the schemas that are new. Returns warnings. */
  readonly copySchemas: (() => Promise<readonly string[]>) | null;
  /** Called with a sentence when a problem appears, and not again while it lasts. */
  readonly onNotice: (text: string) => void;
}

export interface TopicProgress {
  readonly topic: string;
  /** The number of uncopied offsets. It also counts the offsets of markers and of records that compaction has removed. */
  readonly lag: number;
  /** The time since the copy last had all records of the source. Null unless the topic is being copied. */
  readonly lagMs: number | null;
  readonly problem: string | null;
}

/** Copies until the abort signals of the source and the target fire. Any number of mirrors may work on the same topics. */
export class Mirror {
  readonly route: Route;
  readonly topics: TopicFollower;
  readonly #options: MirrorOptions;
  readonly #copier: Copier;
  readonly #groups: GroupCopier;
  /** What was last reported, by subject. */
  readonly #notices = new Map<string, ReadonlySet<string>>();
  readonly #failing = new Set<string>();
  /** The finished topics whose source has received records since the finish. */
  #late = new Map<string, TopicProgress>();
  /** The topics that had a problem in the last round. */
  #troubled = new Set<string>();

  constructor(route: Route, options: MirrorOptions) {
    this.route = route;
    this.#options = options;
    this.#copier = new Copier(route, options.bytesPerSecond);
    this.topics = new TopicFollower(route, this.#copier);
    this.#groups = new GroupCopier(route.target);
  }

  get copiedBytes(): number {
    return this.#copier.copiedBytes;
  }

  /**
   * The kinds of work whose last round has failed, by the `subject` that was passed to {@link attempt}. `run` uses "topics", "groups",
   * "schemas" and "access" (ACLs and quotas), and `ottla mirror finish` also uses "topics and groups".
   */
  get failing(): ReadonlySet<string> {
    return this.#failing;
  }

  /** The progress of each topic. A finished topic is listed only if its source has newer records. */
  get progress(): TopicProgress[] {
    const nowMs = this.route.source.clock.wallMs();
    return this.topics.pairs.flatMap((pair) => {
      if (pair.state === "finished") return this.#late.get(pair.name) ?? [];
      const copy = this.topics.copies.get(pair.name);
      const lag = copy?.partitions.reduce((sum, each) => sum + each.lag, 0) ?? 0;
      return {
        topic: pair.name,
        lag,
        lagMs: copy === undefined ? null : Math.max(0, nowMs - copy.completeMs),
        problem: this.topics.problemOf(pair),
      };
    });
  }

  /**
   * Copies topics, group offsets, schemas and ACLs, each in repeated rounds. A round that fails is reported and tried again. Resolves when
   * the source's signal aborts.
   */
  async run(): Promise<void> {
    // Once all topics are finished, schemas and ACLs are managed in the target, and are no longer copied.
    const whileCopying = (round: () => Promise<void>) => async (): Promise<void> => {
      if (this.topics.copies.size > 0) await round();
    };
    await this.attempt("topics", () => this.followTopics());
    await Promise.all([
      this.#repeat("topics", 3_000, () => this.followTopics()),
      this.#repeat("groups", 1_000, async () => requireNoneRejected(await this.followGroups())),
      this.#repeat(
        "schemas",
        10_000,
        whileCopying(() => this.followSchemas()),
      ),
      this.#repeat(
        "access",
        10_000,
        whileCopying(() => this.followAccess()),
      ),
    ]);
  }

  async followTopics(): Promise<void> {
    await this.topics.runRound();
    const { pairs, notes } = this.topics;
    const finished = await statusesByOffsets(
      this.route,
      pairs.filter(({ state }) => state === "finished"),
    );
    const problem = "it is finished, but the source has newer records";
    this.#late = new Map(finished.flatMap(({ topic, lag }) => (lag ? [[topic, { topic, lag, lagMs: null, problem }] as const] : [])));
    const { progress } = this;
    const changes = progress.flatMap((each) => {
      if (each.problem !== null) return `Topic "${each.topic}" is not being copied: ${each.problem}`;
      return this.#troubled.has(each.topic) ? `Topic "${each.topic}" is being copied again` : [];
    });
    this.#troubled = new Set(progress.flatMap((each) => (each.problem === null ? [] : each.topic)));
    const idle = pairs.length + notes.length === 0 ? NO_TOPICS : "All topics are finished: stop the mirror once every group has moved";
    this.#report("topics", [...(progress.length === 0 ? [idle] : []), ...changes, ...notes]);
  }

  /** @returns the groups as they were before this round */
  async followGroups(): Promise<GroupPair[]> {
    const groups = await compareGroups(this.route, this.topics.pairs);
    const failures = await this.#groups.copy(groups, this.#copiedEnds());
    const troubled = groups.filter(({ state, detail }) => state === "not copied" || (state === "moved" && detail !== ""));
    this.#report(
      "groups",
      troubled.map(({ group, state, detail }) => `Group ${JSON.stringify(group)} is ${state}: ${detail}`),
    );
    if (failures.length > 0) throw new MirrorError("INCOMPLETE", failures.sort().join("; "));
    return groups;
  }

  async followSchemas(): Promise<void> {
    this.#report("schemas", (await this.#options.copySchemas?.()) ?? []);
  }

  async followAccess(): Promise<void> {
    this.#report("hidden groups", await warnOfHiddenGroups(this.route.source));
    if (!this.#options.copiesAccess) return;
    const { notes, failures } = await followAccess(this.route, "copy", this.topics.pairs);
    this.#report("access", notes);
    if (failures.length > 0) throw new MirrorError("INCOMPLETE", failures.join("; "));
  }

  /**
   * Runs one round of work. `subject` names what the round copies, in notices and in {@link failing}.
   * @returns the round's result, or null if the round has failed and its error was reported
   */
  async attempt<T>(subject: string, round: () => Promise<T>): Promise<T | null> {
    try {
      const result = await round();
      this.#failing.delete(subject);
      this.#report(`${subject} failure`, []);
      return result;
    } catch (error) {
      this.#failing.add(subject);
      this.#report(`${subject} failure`, [`Cannot copy the ${subjectText(subject)}; trying again: ${messageOf(error)}`]);
      return null;
    }
  }

  async #repeat(subject: string, pauseMs: number, round: () => Promise<unknown>): Promise<void> {
    const { clock, limits } = this.route.source;
    for (let lastBusyMs = 0; !limits.signal.aborted;) {
      const startMs = clock.monotonicMs();
      const hasFailed = (await this.attempt(subject, round)) === null;
      const busyMs = hasFailed ? 0 : clock.monotonicMs() - startMs;
      // Only two slow rounds in a row lengthen the pause. A single slow round has probably just waited for a broker.
      const restMs = Math.min(MAX_PAUSE_MS, PAUSE_PER_BUSY_MS * Math.min(busyMs, lastBusyMs));
      lastBusyMs = busyMs;
      await delay(clock, Math.max(pauseMs, restMs), limits.signal).catch(() => {});
    }
  }

  #copiedEnds(): Map<string, number> {
    const ends = new Map<string, number>();
    for (const { name, target: topic } of this.topics.pairs.filter(isMirrored)) {
      const copy = this.topics.copies.get(name);
      if (copy === undefined) finishOffsets(topic)?.forEach((end, partition) => ends.set(keyOf({ topic, partition }), end));
      else for (const each of copy.partitions) if (each.state.kind === "located") ends.set(keyOf(each), each.state.endOffset);
    }
    return ends;
  }

  #report(subject: string, notices: readonly string[]): void {
    if (this.route.source.limits.signal.aborted) return;
    for (const notice of notices) if (this.#notices.get(subject)?.has(notice) !== true) this.#options.onNotice(notice);
    this.#notices.set(subject, new Set(notices));
  }
}

/**
 * Fails the round if a cluster has rejected a request for a group's offsets. Nobody watches `ottla mirror status` for a standby cluster, so
 * this must show in the mirror's output and metrics. The finish lists such groups among its blockers instead.
 */
function requireNoneRejected(groups: readonly GroupPair[]): void {
  const rejected = groups.flatMap(({ group, detail, isRejected }) =>
    isRejected === true ? `Group ${JSON.stringify(group)}: ${detail}` : [],
  );
  if (rejected.length > 0) throw new MirrorError("INCOMPLETE", rejected.join("; "));
}

/** How messages name the subject of {@link Mirror.attempt}. */
export function subjectText(subject: string): string {
  return subject === "access" ? "ACLs and quotas" : subject;
}
