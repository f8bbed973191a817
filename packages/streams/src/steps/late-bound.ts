import type { Stores } from "../program/step.ts";
import type { StepTime } from "../state/step-time.ts";
import type { Store, StoreDefinition } from "../state/store.ts";

/** The key in the store of the step's stream time. */
const KEY = "late-before";

interface StoredBound {
  /** The stream time at which the bound was stored. If the step's time is later, a version that stores no bound has run since. */
  readonly now: number;
  readonly before: number;
}

/**
 * The time before which a step with sessions or a join takes no more records. The step has emitted or deleted what it knew of that past, so
 * the bound must not move back when the application restarts with a longer grace: a closed session would be emitted again, with a part of
 * its records.
 */
export class LateBound {
  readonly #store: Store<StoredBound, string>;
  readonly #time: StepTime;
  readonly #lagMs: number;
  /** The bound that earlier runs have reached. */
  readonly #floorMs: number;

  /** @param lag how far the bound is behind stream time, and how far it was in versions that did not store it */
  constructor(
    stores: Stores,
    times: StoreDefinition<number, string>,
    time: StepTime,
    lag: { readonly presentMs: number; readonly formerMs: number },
  ) {
    this.#store = stores.store(times as StoreDefinition as StoreDefinition<StoredBound, string>);
    this.#time = time;
    this.#lagMs = lag.presentMs;
    const { now, before } = this.#store.get(KEY) ?? { now: 0, before: 0 };
    this.#floorMs = now === time.streamMs ? before : Math.max(before, time.streamMs - lag.formerMs);
  }

  at(streamMs: number): number {
    return Math.max(streamMs - this.#lagMs, this.#floorMs);
  }

  /** Called whenever stream time has advanced. */
  save(): void {
    const now = this.#time.streamMs;
    this.#store.set(KEY, { now, before: this.at(now) });
  }
}
