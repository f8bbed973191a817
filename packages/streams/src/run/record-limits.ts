import { type Admin, type CallOptions, ProduceError, ProtocolError } from "@ottla/client";
import { type Clock, delay } from "@ottla/host";
import type { Traits } from "@ottla/client/internal";
import { UnencodableStateError } from "../state/store.ts";
import { type LimitedRecord, type LimitSettings, TopicLimits } from "./topic-limits.ts";

/** How often known limits are read again, so that a raised one takes effect. */
const REFRESH_MS = 5_000;
const READ_SILENCE_MS = 10_000;
/** The default of `message.timestamp.after.max.ms`. */
const DEFAULT_AFTER_MS = 3_600_000;
/** The guess for a `retention.ms` that cannot be read. */
const DEFAULT_RETENTION_MS = 604_800_000;

/**
 * The limits of the topics that have rejected a record of this process.
 *
 * A rejection arrives when the record that caused it has long been processed, and aborts the whole transaction. So the process reads the
 * topic's limits, and runs the transaction again. This time the step that breaks a limit throws, like any other step that fails. Topics
 * that reject nothing cost no checks.
 */
export class RecordLimits implements AsyncDisposable {
  readonly #admin: Admin;
  readonly #clock: Clock;
  readonly #traits: Traits;
  readonly #byTopic = new Map<string, TopicLimits>();
  /** The stores whose codec has failed during a commit. */
  readonly #failedStores = new Set<string>();
  /**
   * The topics that have rejected a timestamp. Without the permission to read their settings, they are assumed to have the default limits.
   */
  readonly #rejectsTimestamps = new Set<string>();
  readonly #ending = new AbortController();
  #refreshing: Promise<void> | null = null;

  constructor(admin: Admin, clock: Clock, traits: Traits) {
    this.#admin = admin;
    this.#clock = clock;
    this.#traits = traits;
  }

  get isEmpty(): boolean {
    return this.#byTopic.size === 0;
  }

  /** @returns why the topic would reject the record; null if it would not, or its limits are not known */
  rejectionOf(topic: string, record: LimitedRecord): ProtocolError | null {
    return this.#byTopic.get(topic)?.rejectionOf(record, this.#clock.wallMs()) ?? null;
  }

  /** Whether each change of a store has to be encoded and checked when it is made. */
  mustCheck(store: string, changelog: string): boolean {
    return this.#failedStores.has(store) || this.#byTopic.has(changelog);
  }

  /** Learns from the error of a transaction.
   * @returns whether a single record has caused it, and running the transaction again can find that record */
  async learnFrom(error: unknown): Promise<boolean> {
    if (error instanceof UnencodableStateError) {
      const isNew = !this.#failedStores.has(error.store);
      this.#failedStores.add(error.store);
      return isNew;
    }
    const rejection = rejectionIn(error);
    if (rejection === null) return false;
    if (rejection.error === "INVALID_TIMESTAMP") this.#rejectsTimestamps.add(rejection.topic);
    const known = this.#byTopic.get(rejection.topic);
    try {
      if (await this.#read(rejection.topic)) return true;
    } catch (failure) {
      return failure instanceof ProtocolError && failure.retriable;
    }
    return known?.tighten(rejection.error) ?? false;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#ending.abort(new Error("the program has ended"));
    await this.#refreshing;
  }

  /** @returns whether the limits are new or have changed */
  async #read(topic: string): Promise<boolean> {
    const settings = await this.#settingsOf(topic);
    if (this.#byTopic.get(topic)?.hasSettings(settings) === true) return false;
    this.#byTopic.set(topic, new TopicLimits(topic, settings, this.#traits));
    this.#refreshing ??= this.#refreshRegularly();
    return true;
  }

  async #settingsOf(topic: string): Promise<LimitSettings> {
    const options = { silenceMs: READ_SILENCE_MS, signal: this.#ending.signal };
    const configs = await this.#configsOf(topic, options);
    const numberOf = (name: string): number => Number(configs?.get(name) ?? Infinity);
    const policy = configs?.get("cleanup.policy") ?? "";
    const batchLimits = this.#traits.metadataHasTopicSettings
      ? await this.#admin.batchLimitsOf(topic, options)
      : { maxBatchBytes: numberOf("max.message.bytes"), isCompacted: policy.includes("compact") };
    if (configs === null) {
      const [afterMs, retentionMs] = this.#rejectsTimestamps.has(topic) ? [DEFAULT_AFTER_MS, DEFAULT_RETENTION_MS] : [Infinity, Infinity];
      return { ...batchLimits, beforeMs: Infinity, afterMs, stampsAppendTime: false, retentionMs };
    }
    const retentionMs = policy.includes("delete") && numberOf("retention.ms") >= 0 ? numberOf("retention.ms") : Infinity;
    if (configs.get("message.timestamp.type") === "LogAppendTime")
      return { ...batchLimits, beforeMs: Infinity, afterMs: Infinity, stampsAppendTime: true, retentionMs };
    const limitOf = (name: string): number =>
      this.#traits.hasTimestampDifferenceLimit && numberOf(name) > Number.MAX_SAFE_INTEGER
        ? numberOf("message.timestamp.difference.max.ms")
        : numberOf(name);
    const [beforeMs, afterMs] = [limitOf("message.timestamp.before.max.ms"), limitOf("message.timestamp.after.max.ms")];
    return { ...batchLimits, beforeMs, afterMs, stampsAppendTime: false, retentionMs };
  }

  /** @returns null without the permission to read them */
  async #configsOf(topic: string, options: CallOptions): Promise<ReadonlyMap<string, string | null> | null> {
    try {
      const [described] = await this.#admin.describeConfigs([{ topic }], options);
      // The default retention keeps delayed jobs, so it is no limit.
      const limiting = described?.configs.filter(({ name, source }) => name !== "retention.ms" || source !== "default");
      return new Map(limiting?.map(({ name, value }) => [name, value]));
    } catch (error) {
      if (error instanceof ProtocolError && error.error === "TOPIC_AUTHORIZATION_FAILED") return null;
      throw error;
    }
  }

  async #refreshRegularly(): Promise<void> {
    const { signal } = this.#ending;
    while (!signal.aborted) {
      await delay(this.#clock, REFRESH_MS, signal).catch(() => {});
      // If the limits cannot be read, the known ones stay.
      for (const topic of this.#byTopic.keys()) if (!signal.aborted) await this.#read(topic).catch(() => {});
    }
  }
}

/** Finds the rejection of a record, as opposed to a failure of the cluster, in an error of the client or its causes. */
function rejectionIn(error: unknown): ProduceError | null {
  if (!(error instanceof ProtocolError)) return null;
  const isRejection = error.error === "MESSAGE_TOO_LARGE" || error.error === "INVALID_TIMESTAMP" || error.error === "INVALID_RECORD";
  return error instanceof ProduceError && isRejection ? error : rejectionIn(error.cause);
}
