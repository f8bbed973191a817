import { deadline } from "@ottla/runtime";
import { Admin } from "../admin/admin.ts";
import type { ClientContext } from "../client-context.ts";
import { OptionError } from "../errors.ts";
import type { Transaction } from "../producer/api.ts";
import { Producer } from "../producer/producer.ts";
import type { ReceivedRecord } from "../records.ts";
import type { RunSettings } from "./options.ts";
import type { Plan } from "./plan.ts";
import { parsePlan, PLAN_KEY, readTail, TAIL_GROWTH } from "./read-plan.ts";

const TAKEOVER_KEY = "takeover";
/** The broker replaces this timestamp with its own time. If it comes back unchanged, the topic does not use LogAppendTime. */
const NO_TIMESTAMP = -1;
const DELIVERY_TIMEOUT_MS = 30_000;
const MAX_TAKEOVER_RECORDS = 5;
/**
 * The largest distance between the offsets of two successive plans of one producer. Between them is a transaction marker, which Kafka may
 * write twice. Another producer's takeover, with its two markers, would make the distance at least 6.
 */
const MAX_PLAN_DISTANCE = 5;

export const TOPIC_CONFIGS = { "cleanup.policy": "compact", "message.timestamp.type": "LogAppendTime" };

/**
 * The schedule's topic, as its only writer sees it. The topic stores the plan, and the append times of its records tell the cluster's time.
 * After any failure the stored plan is unknown, so the caller must take over again with a new instance.
 */
export class PlanLog implements AsyncDisposable {
  readonly #client: ClientContext;
  readonly #settings: RunSettings;
  readonly #producer: Producer;
  /** The offset of this producer's last record. */
  #offset = -1;
  /** The cluster's time minus this process's monotonic time. */
  #clockOffsetMs = 0;

  constructor(client: ClientContext, settings: RunSettings) {
    this.#client = client;
    this.#settings = settings;
    const timeouts = { transactionTimeoutMs: settings.timeoutMs + DELIVERY_TIMEOUT_MS, deliveryTimeoutMs: DELIVERY_TIMEOUT_MS };
    this.#producer = new Producer(client, { transactionalId: settings.topic, ...timeouts }, () => {});
  }

  /** The cluster's time, estimated from the last response. The estimate lags by that response's latency, so no tick is early. */
  nowMs(): number {
    return Math.floor(this.#client.cluster.host.clock.monotonicMs() + this.#clockOffsetMs);
  }

  /**
   * Fences all earlier producers, and reads their last plan. The last stable offset may not yet have passed a transaction that is already
   * committed. So this method writes a record of its own, and trusts only a read that gets as far as that record.
   * @returns null if the schedule has never run
   */
  async takeOver(signal: AbortSignal): Promise<Plan | null> {
    const { topic } = this.#settings;
    const record = { partition: 0, key: TAKEOVER_KEY, value: "", timestamp: NO_TIMESTAMP };
    let firstOffset = -1;
    // If the record is not readable yet, the loop writes another. Kafka begins a transaction only after it has written the markers of the
    // previous transaction, so the first record is readable then.
    for (let written = 0; written < MAX_TAKEOVER_RECORDS; written++) {
      this.#offset = (await this.#producer.transaction((tx) => tx.send(topic, record), { signal })).offset;
      // A broker that recognizes a retry as a duplicate may not report its offset.
      if (this.#offset < 0) continue;
      if (firstOffset < 0) firstOffset = this.#offset;
      const read = await this.#readBack(firstOffset, signal);
      if (read === null) continue;
      if (read.last.timestamp === NO_TIMESTAMP) throw this.#unusableTopic("the topic must have message.timestamp.type=LogAppendTime");
      this.#setTime(read.last.timestamp);
      return read.plan === null ? null : this.#parse(read.plan);
    }
    throw new Error(`the records that were written to topic "${topic}" cannot be read back`);
  }

  /** Stores the plan, in one transaction with whatever `send` sends. */
  async write(plan: Plan, send?: (tx: Transaction) => Promise<unknown>): Promise<void> {
    const { topic } = this.#settings;
    await this.#producer.transaction(async (tx) => {
      // The plan goes first, so that a process that has been replaced finds out before it calls the application.
      const record = { partition: 0, key: PLAN_KEY, value: JSON.stringify(plan), timestamp: NO_TIMESTAMP };
      const { offset, timestamp } = await tx.send(topic, record);
      const acknowledgedMs = this.#client.cluster.host.clock.monotonicMs();
      // Fencing does not cover a process that was frozen until the transactional id expired, or a topic that was restored or created again.
      if (offset <= this.#offset || offset > this.#offset + MAX_PLAN_DISTANCE) throw this.#changedTopic();
      this.#offset = offset;
      this.#setTime(timestamp === NO_TIMESTAMP ? await this.#readAppendTime(offset) : timestamp, acknowledgedMs);
      await send?.(tx);
    });
  }

  /** Why the records of the open transaction have not been acknowledged yet; null if nothing has failed. */
  lastSendError(): unknown {
    return this.#producer.lastBatchError();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#producer.close();
  }

  #setTime(appendTimeMs: number, atMs = this.#client.cluster.host.clock.monotonicMs()): void {
    this.#clockOffsetMs = appendTimeMs - atMs;
  }

  /** Redpanda 24 stores the append time but leaves it out of its Produce response, so this reads the uncommitted record back. */
  async #readAppendTime(offset: number): Promise<number> {
    const { topic } = this.#settings;
    const limit = deadline(this.#client.cluster.host.clock, DELIVERY_TIMEOUT_MS, `Reading topic "${topic}"`);
    const { last } = await readTail(this.#client, { topic, offset }, "read_uncommitted", limit.signal).finally(() => limit.cancel());
    if (last?.offset !== offset || last.timestamp === NO_TIMESTAMP) throw this.#changedTopic();
    return last.timestamp;
  }

  /** Reads ever longer tails of the topic, until one has a plan.
   * @returns null if the record at `offset` is not readable */
  async #readBack(offset: number, parent: AbortSignal): Promise<{ plan: ReceivedRecord | null; last: ReceivedRecord } | null> {
    const { cluster } = this.#client;
    const { topic } = this.#settings;
    const limit = deadline(cluster.host.clock, DELIVERY_TIMEOUT_MS, `Reading topic "${topic}"`, parent);
    const { signal } = limit;
    try {
      const starts = await new Admin(cluster).listOffsets([{ topic, partition: 0, at: "earliest" }], { signal });
      const startOffset = Math.max(...starts.map((start) => start.offset));
      for (let tail = TAIL_GROWTH; ; tail *= TAIL_GROWTH) {
        const from = Math.max(startOffset, offset - tail);
        const { plan, last } = await readTail(this.#client, { topic, offset: from }, "read_committed", signal);
        if (last === null || last.offset < offset) return null;
        if (plan !== null || from === startOffset) return { plan, last };
      }
    } finally {
      limit.cancel();
    }
  }

  #parse(record: ReceivedRecord): Plan {
    const plan = parsePlan(record);
    if (plan !== null) return plan;
    throw this.#unusableTopic(`the record at offset ${record.offset} is not from a schedule; delete the topic, or choose another name`);
  }

  #changedTopic(): Error {
    return new Error(`topic "${this.#settings.topic}" has changed since this process last wrote to it`);
  }

  #unusableTopic(why: string): OptionError {
    const { name, topic } = this.#settings;
    return new OptionError("name", `Cannot run schedule "${name}" with topic "${topic}": ${why}`);
  }
}
