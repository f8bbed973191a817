import type { Input } from "../task/input.ts";
import type { TopicProgress } from "./time-limits.ts";

/** From `offset` on, an input has no records with a source time before `watermarkMs`. */
interface PendingWatermark extends TopicProgress {
  readonly offset: number;
}

/** Keeps the watermarks of each input until it has been read far enough for them to hold. */
export class PendingWatermarks {
  readonly #byInput = new WeakMap<Input, PendingWatermark[]>();

  /** Keeps the oldest and the newest. If the newest replaced the oldest too, a slow task would never reach the offset of any. */
  add(input: Input, newest: PendingWatermark): void {
    const [oldest] = this.#byInput.get(input) ?? [];
    this.#byInput.set(input, oldest === undefined ? [newest] : [oldest, newest]);
  }

  /** Removes and returns the watermarks whose offsets the input has reached, the oldest first. */
  takeReached(input: Input): readonly PendingWatermark[] {
    const pending = this.#byInput.get(input) ?? [];
    const firstUnreached = pending.findIndex(({ offset }) => offset > input.position);
    return pending.splice(0, firstUnreached < 0 ? pending.length : firstUnreached);
  }
}
