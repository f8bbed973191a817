import type { Producer } from "@ottla/client";
import { untilTrue } from "../../test/support/wait.ts";

const everyMs = 5;

/** Remembers the longest time between two acknowledgements that a producer gets while it writes all the time. */
export class AcknowledgementGaps {
  /** The error of a record that was not acknowledged. */
  protected failure: unknown = null;
  #acknowledged = 0;
  #lastMs = performance.now();
  #longestMs = 0;

  /** The longest gap since {@link reset}, in milliseconds. */
  get longestMs(): number {
    return this.#longestMs;
  }

  /** Begins to look for the longest gap anew. */
  reset(): void {
    this.#longestMs = 0;
    this.#lastMs = performance.now();
  }

  /** Resolves once so many more records are acknowledged.
   * @throws the error of a record that was not acknowledged */
  async reached(more: number): Promise<void> {
    const target = this.#acknowledged + more;
    const isReached = async (): Promise<boolean> => {
      if (this.failure !== null) throw this.failure;
      return this.#acknowledged >= target;
    };
    await untilTrue(isReached, 120_000, `${more} more acknowledgements`);
  }

  /** Called with each acknowledgement. */
  protected arrived(): void {
    this.#acknowledged += 1;
    const nowMs = performance.now();
    this.#longestMs = Math.max(this.#longestMs, nowMs - this.#lastMs);
    this.#lastMs = nowMs;
  }
}

/** Writes to one partition with our client, and measures the gaps. */
export class GapMeter extends AcknowledgementGaps {
  readonly #producer: Producer;
  readonly #topic: string;
  readonly #partition: number;
  readonly #timer: NodeJS.Timeout;
  #inFlight = 0;

  constructor(producer: Producer, topic: string, partition: number) {
    super();
    this.#producer = producer;
    this.#topic = topic;
    this.#partition = partition;
    this.#timer = setInterval(() => this.#send(), everyMs);
  }

  /** @throws the error of a record that was not acknowledged */
  async stop(): Promise<void> {
    clearInterval(this.#timer);
    await this.#producer.flush();
    if (this.failure !== null) throw this.failure;
  }

  #send(): void {
    // While the partition has no leader, more waiting records would change nothing.
    if (this.#inFlight >= 2_000) return;
    this.#inFlight += 1;
    this.#producer
      .send(this.#topic, { value: `record at ${performance.now()}`, partition: this.#partition })
      .then(
        () => this.arrived(),
        (error: unknown) => {
          this.failure ??= error;
        },
      )
      .finally(() => (this.#inFlight -= 1));
  }
}
