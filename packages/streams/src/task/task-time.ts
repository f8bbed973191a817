import type { Plan, Stage } from "../program/plan.ts";
import type { Step, StepTimeOptions } from "../program/step.ts";
import type { StepTiming } from "../program/timing.ts";
import { type CurrentRecord, StepTime } from "../state/step-time.ts";
import type { Store, StoreDefinition } from "../state/store.ts";
import { SourceTimes } from "./source-times.ts";

export interface TaskTimeOptions {
  readonly stage: Stage;
  readonly topicNames: Plan["topicNames"];
  /** The internal topics whose readers advance to a time only when all their writers have reached it. */
  readonly heldTopics: ReadonlySet<string>;
  readonly current: CurrentRecord;
}

/** Results that a step holds until its stream time has advanced. */
export interface HeldResults {
  /** The name of the step's state. */
  readonly step: string;
  /** The step's stream time. */
  readonly time: number;
  /** The stream time at which the first of the results is due. */
  readonly until: number;
}

/** A step that has its own stream time, such as a window step. */
interface TimedStep {
  readonly step: Step;
  readonly timing: StepTiming;
  readonly options: StepTimeOptions;
  readonly time: StepTime;
  readonly onAdvance: () => Promise<void>;
  /** The held topics that limit this step's stream time. */
  readonly heldTopics: readonly string[];
  readonly upstream: readonly TimedStep[];
  /** The time to which the clock has advanced the step while its task has had no records. */
  idleTimeMs: number;
}

/**
 * The stream times of the steps of one task. A step's time is limited by that of its slowest writer: the tasks that write its held topics,
 * and the steps before it that hold results. Limits rise only in {@link runDueWork}, step by step, so no record can overtake work that a
 * higher limit makes due.
 */
export class TaskTime {
  readonly sources: SourceTimes;
  readonly #options: TaskTimeOptions;
  /** By the store that keeps the time. Each step comes after its inputs. */
  readonly #steps = new Map<StoreDefinition<number, string>, TimedStep>();
  /** A watermark for each held topic that the task reads: no record with an earlier source time will follow. */
  readonly #watermarks = new Map<string, number>();
  /** See {@link follow}. */
  #followedMs = 0;
  /** How often the time of a step has advanced. */
  advanceCount = 0;

  constructor(options: TaskTimeOptions) {
    const { stage, heldTopics } = options;
    this.#options = options;
    this.sources = new SourceTimes(stage.timing.sources);
    for (const topic of heldTopics) if (stage.sourceSteps.has(topic)) this.#watermarks.set(topic, 0);
  }

  /** Gives a step its stream time. Steps must be opened from upstream to downstream. */
  open(
    step: Step,
    [definition, store]: readonly [StoreDefinition<number, string>, Store<number, string>],
    onAdvance: () => Promise<void>,
    options: StepTimeOptions,
  ): StepTime {
    const { stage, topicNames, current } = this.#options;
    const timing = stage.timing.steps.get(step) as StepTiming;
    const topics = (options.waitsForAll === true ? stage.steps : timing.sources).map(({ reads }) => (reads && topicNames.get(reads)) ?? "");
    const heldTopics = topics.filter((topic) => this.#watermarks.has(topic));
    const time = new StepTime(store, {
      settledMs: options.settledMs ?? ((latestMs) => latestMs),
      // The writers of held topics report their progress. Of any other topic, only its records tell.
      withoutRecords: heldTopics.length < topics.length ? "never" : timing.isAwaited ? "always" : "until settled",
      current: timing.usesSourceTime ? current : null,
    });
    const upstream = [...this.#steps.values()].filter((other) => timing.upstream.includes(other.step));
    const timed = { step, timing, options, time, onAdvance, heldTopics, upstream, idleTimeMs: 0 };
    if (timing.hasOvertaking || this.#limitOf(timed) < Infinity) time.holdAt(0);
    this.#steps.set(definition, timed);
    return time;
  }

  find(definition: StoreDefinition<number, string>): StepTime | undefined {
    return this.#steps.get(definition)?.time;
  }

  /** The stream time of the step with this name; 0 if the task has no such step. */
  streamMsOf(name: string): number {
    return [...this.#steps.values()].find(({ options }) => options.name === name)?.time.streamMs ?? 0;
  }

  /** Advances each step as far as it may, and lets it emit what has become due.
   * @param afterStep called with the new time of a step; resolves once the step's output has reached the steps after it */
  async runDueWork(afterStep: (streamMs: number) => Promise<void>): Promise<void> {
    for (let isOver = false; !isOver;) {
      isOver = true;
      for (const timed of this.#steps.values()) {
        const { time } = timed;
        time.observe(this.#observedMsOf(timed));
        time.holdAt(this.#limitOf(timed));
        if (!time.storeIfAdvanced()) continue;
        this.advanceCount++;
        await timed.onAdvance();
        await afterStep(time.streamMs);
        isOver = false; // a step may advance the time of one before it, as joined tables do
      }
    }
    // Until the next call of this method, asynchronous calls may be under way for records that later ones have overtaken.
    for (const { time, timing } of this.#steps.values()) if (timing.hasOvertaking) time.holdAt(time.streamMs);
  }

  /** Whether {@link runDueWork} would advance the time of a step. */
  get hasAdvanced(): boolean {
    // A step that has nothing to emit does not advance, but its new limit may let a later step do so.
    const limits = new Map<TimedStep, number>();
    for (const timed of this.#steps.values()) {
      const limitMs = this.#limitOf(timed, limits);
      if (timed.time.advancesAt(limitMs) || this.#observedMsOf(timed) > timed.time.latestMs) return true;
      limits.set(timed, limitMs);
    }
    return false;
  }

  /** Advances the stream time of all steps to `streamMs` without a record. */
  advanceTo(streamMs: number): void {
    for (const { time } of this.#steps.values()) time.observe(streamMs);
  }

  /** Makes {@link advanceIdleTime} count from the steps' present times. */
  startIdlePeriod(): void {
    for (const timed of this.#steps.values()) timed.idleTimeMs = Math.max(timed.time.streamMs, timed.time.latestMs);
  }

  /**
   * Advances the stream time of all steps with the clock, except for steps whose time has not begun. Time by which other partitions have
   * advanced a step meanwhile is not added a second time.
   * @param lagMs how far behind the clock stream time stays
   */
  advanceIdleTime(byMs: number, lagMs: number): void {
    for (const timed of this.#steps.values()) {
      if (timed.time.streamMs === 0) continue;
      timed.idleTimeMs = Math.max(timed.idleTimeMs + byMs, timed.time.streamMs - lagMs);
      timed.time.observe(timed.idleTimeMs);
    }
  }

  /**
   * Lets the steps whose results other tasks wait for advance to the time of other partitions. The task must have read its external topics
   * to the end.
   */
  follow(followedMs: number): void {
    this.#followedMs = Math.max(this.#followedMs, followedMs);
  }

  /** Infinity if it is not a held topic. */
  watermarkOf(topic: string): number {
    return this.#watermarks.get(topic) ?? Infinity;
  }

  raiseWatermark(topic: string, watermarkMs: number): void {
    if (watermarkMs > this.watermarkOf(topic)) this.#watermarks.set(topic, watermarkMs);
  }

  /**
   * The latest time that has reached the steps which wait for a held topic, from any of their inputs. The topic is complete up to that time
   * if its writers are afterwards found to have nothing more to write.
   */
  latestMsOfReaders(topic: string): number {
    const readers = [...this.#steps.values()].filter(({ heldTopics }) => heldTopics.includes(topic));
    const { sourceSteps, timing } = this.#options.stage;
    // The answers of a foreign-key join can have the time of the other table, which the writers do not follow.
    const carried = timing.outputsByTopic.size > 0 ? (sourceSteps.get(topic) ?? []).map((step) => this.sources.of(step)) : [];
    return Math.max(0, ...carried, ...readers.map(({ time }) => time.latestMs));
  }

  /** Whether a step has seen records that are later than the time up to which its held topics are complete. */
  get waitsForOthers(): boolean {
    for (const timed of this.#steps.values())
      if (timed.time.latestMs > Math.max(timed.time.streamMs, this.#topicsLimitOf(timed))) return true;
    return false;
  }

  /**
   * The earliest source time of a result that one of these steps may still emit because it holds it; Infinity without such steps.
   */
  watermarkOfHolders(outputHolders: readonly Step[]): number {
    return Math.min(...[...this.#steps.values()].flatMap((timed) => (outputHolders.includes(timed.step) ? [limitAfter(timed, 0)] : [])));
  }

  /** Reads from the stores which steps hold results. The task must have no uncommitted changes. */
  async heldResults(): Promise<HeldResults[]> {
    const found: HeldResults[] = [];
    for (const { step, time, options } of this.#steps.values()) {
      const until = (await options.nextDueMs?.()) ?? Infinity;
      if (until < Infinity) found.push({ step: options.name ?? step.kind, time: time.streamMs, until });
    }
    return found;
  }

  #observedMsOf({ step, timing }: TimedStep): number {
    const followedMs = this.#options.stage.timing.outputHolders.includes(step) ? this.#followedMs : 0;
    return Math.max(followedMs, ...timing.follows.map((source) => this.sources.of(source)));
  }

  #topicsLimitOf({ heldTopics }: TimedStep): number {
    return Math.min(...heldTopics.map((topic) => this.watermarkOf(topic)));
  }

  /** @param newLimits limits of earlier steps that are not in force yet */
  #limitOf(timed: TimedStep, newLimits?: ReadonlyMap<TimedStep, number>): number {
    let limitMs = this.#topicsLimitOf(timed);
    for (const other of timed.upstream) {
      limitMs = Math.min(limitMs, newLimits?.get(other) ?? other.time.limitMs);
      if (other.step.time === "holds results") limitMs = Math.min(limitMs, limitAfter(other, timed.options.graceMs ?? 0));
    }
    return limitMs;
  }
}

/** How far a step with this grace period can advance without missing a result that `holder` has yet to emit. */
function limitAfter(holder: TimedStep, graceMs: number): number {
  return Math.min(holder.time.streamMs, (holder.options.pendingMs?.() ?? Infinity) + graceMs);
}
