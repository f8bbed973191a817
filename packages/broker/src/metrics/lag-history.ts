import { getOrCreate } from "@ottla/host";
import type { Uuid } from "@ottla/protocol";

/** An hour at the default interval. */
const SAMPLES = 120;
/** The most pairs of a group and a topic. Each takes 4 bytes per sample, so all of them take under 5 MB. */
const SERIES_MAX = 10_000;

/** The lag of a group in each of its topics at one time; NaN where it is unknown. */
export type TopicLags = ReadonlyMap<Uuid, number>;

interface GroupSamples {
  /** 1 for the samples that include the group. */
  readonly isSampled: Uint8Array;
  /** By topic, because a client sees only the topics that it may describe. */
  readonly lags: Map<Uuid, Float32Array>;
}

/** The latest samples of the groups' lag, in ring buffers. */
export class LagHistory {
  readonly #timesMs = new Float64Array(SAMPLES);
  readonly #groups = new Map<string, GroupSamples>();
  #taken = 0;

  /**
   * @param lags has every group that exists, with null for those that were not sampled this time; other groups are forgotten. If there is
   *   no room for all, the first ones get it.
   */
  add(timeMs: number, lags: ReadonlyMap<string, TopicLags | null>): void {
    const slot = this.#taken++ % SAMPLES;
    this.#timesMs[slot] = timeMs;
    for (const [group, samples] of this.#groups) {
      const topics = lags.get(group);
      samples.isSampled[slot] = 0;
      for (const [topicId, values] of samples.lags) {
        values[slot] = 0;
        if (topics?.has(topicId) === false && values.every((lag) => lag === 0)) samples.lags.delete(topicId);
      }
      if (topics === undefined) this.#groups.delete(group);
    }
    let series = 0;
    for (const [group, topics] of lags) {
      const known = this.#groups.get(group);
      const needed = new Set([...(known?.lags.keys() ?? []), ...(topics?.keys() ?? [])]).size;
      if (series + needed > SERIES_MAX) {
        this.#groups.delete(group);
        continue;
      }
      series += needed;
      if (topics === null || topics.size === 0) continue;
      const samples = known ?? { isSampled: new Uint8Array(SAMPLES), lags: new Map<Uuid, Float32Array>() };
      this.#groups.set(group, samples);
      samples.isSampled[slot] = 1;
      for (const [topicId, lag] of topics) {
        const values = getOrCreate(samples.lags, topicId, () => new Float32Array(SAMPLES));
        values[slot] = lag;
      }
    }
  }

  /** The group's total lag in the topics that `includes` accepts, oldest first. Samples with an unknown part are left out. */
  of(group: string, sinceMs: number, includes: (topicId: Uuid) => boolean): { timesMs: number[]; lags: number[] } {
    const found = { timesMs: new Array<number>(), lags: new Array<number>() };
    const samples = this.#groups.get(group);
    const series = [...(samples?.lags ?? [])].flatMap(([topicId, values]) => (includes(topicId) ? [values] : []));
    if (samples === undefined || series.length === 0) return found;
    for (let sample = Math.max(0, this.#taken - SAMPLES); sample < this.#taken; sample++) {
      const slot = sample % SAMPLES;
      const timeMs = this.#timesMs[slot] ?? 0;
      const lag = series.reduce((sum, values) => sum + (values[slot] ?? 0), 0);
      if (samples.isSampled[slot] === 0 || timeMs < sinceMs || Number.isNaN(lag)) continue;
      found.timesMs.push(timeMs);
      found.lags.push(lag);
    }
    return found;
  }
}
