import { abortable, backoffMs, delay, errorLogger, explainTimeout, type Logger, messageOf, type Runtime } from "@ottla/runtime";
import type { Codec } from "./codec.ts";
import { StalledSends } from "./stalled-sends.ts";
import type { CodecContext, CodecStep, SchemaRegistryOptions, TopicCodec } from "./topic-codec.ts";
import type { Topic } from "./topic.ts";

const RETRY = { firstMs: 100, maxMs: 2_000 };
/** A shorter outage, such as a restart of the registry, is only a warning. */
const REPORT_AFTER_MS = 3_000;

/** The results of `forTopic` for a topic's codecs; null for a codec without that method. */
export interface BoundCodecs {
  readonly key: TopicCodec<unknown> | null;
  readonly value: TopicCodec<unknown> | null;
}

/** Calls `forTopic` of codecs for one client, once for each topic, and runs their steps. */
export class TopicCodecs {
  readonly stalledSends: StalledSends;
  readonly #host: Pick<Runtime, "clock" | "random">;
  readonly #logger: Logger;
  readonly #schemaRegistry: SchemaRegistryOptions | undefined;
  readonly #bound = { key: new WeakMap<object, Map<string, unknown>>(), value: new WeakMap<object, Map<string, unknown>>() };
  /** The topics whose steps fail at present. Many steps may wait for one registry, and they are logged together. */
  readonly #outages = new Map<string, { readonly sinceMs: number; isReported: boolean }>();

  constructor(host: Pick<Runtime, "clock" | "random">, logger: Logger, schemaRegistry: SchemaRegistryOptions | undefined) {
    this.stalledSends = new StalledSends(host.clock);
    this.#host = host;
    this.#logger = logger;
    this.#schemaRegistry = schemaRegistry;
  }

  /** @returns null if neither codec has `forTopic`
   * @throws what `forTopic` throws */
  bindTopic(topic: string | Topic<unknown, unknown> | null): BoundCodecs | null {
    // Untyped programs may have left a codec out.
    if (topic === null || typeof topic === "string" || (topic.key?.forTopic === undefined && topic.value?.forTopic === undefined))
      return null;
    return { key: this.bind(topic.key, topic.name, "key"), value: this.bind(topic.value, topic.name, "value") };
  }

  /** @returns null if the codec has no `forTopic`
   * @throws what `forTopic` throws */
  bind<T, Input>(codec: Codec<T, Input>, topic: string, part: CodecContext["part"]): TopicCodec<T, Input> | null {
    if (codec.forTopic === undefined) return null;
    let byTopic = this.#bound[part].get(codec);
    if (byTopic === undefined) this.#bound[part].set(codec, (byTopic = new Map()));
    if (!byTopic.has(topic)) byTopic.set(topic, codec.forTopic({ topic, part, schemaRegistry: this.#schemaRegistry }));
    return byTopic.get(topic) as TopicCodec<T, Input>;
  }

  /** Runs a step until it succeeds.
   * @param onRetry called with each retriable error
   * @throws the first error that is not retriable; the reason of the signal */
  async run<R>(step: CodecStep<R>, topic: string, signal: AbortSignal, onRetry?: (error: unknown) => void): Promise<R> {
    const { clock, random } = this.#host;
    let lastError: unknown = null;
    using _ = explainTimeout(signal, () => lastError);
    for (let failures = 1; ; failures++) {
      signal.throwIfAborted();
      try {
        const result = await abortable(step(signal), signal);
        if (failures > 1) this.#endOutage(topic);
        return result;
      } catch (error) {
        signal.throwIfAborted();
        if (!isRetriable(error)) throw error;
        lastError = error;
        onRetry?.(error);
        this.#noteOutage(topic, error);
      }
      await delay(clock, backoffMs(random, failures, RETRY), signal);
    }
  }

  #noteOutage(topic: string, cause: unknown): void {
    const { clock } = this.#host;
    const error = messageOf(cause);
    const text = `the records of "${topic}" wait for their codec: ${error}. Trying again`;
    const outage = this.#outages.get(topic);
    if (outage === undefined) {
      this.#outages.set(topic, { sinceMs: clock.monotonicMs(), isReported: false });
      this.#logger.warn({ topic, error }, text);
    } else if (!outage.isReported && clock.monotonicMs() - outage.sinceMs >= REPORT_AFTER_MS) {
      outage.isReported = true;
      this.#logger.error({ topic, error, code: "CODEC_WAITS" }, text);
    }
  }

  #endOutage(topic: string): void {
    const { clock } = this.#host;
    const outage = this.#outages.get(topic);
    this.#outages.delete(topic);
    if (outage?.isReported !== true) return;
    const seconds = Math.round((clock.monotonicMs() - outage.sinceMs) / 1000);
    // The default logger shows errors only. It has shown the outage, so it should show the recovery too.
    this.#logger[this.#logger === errorLogger ? "error" : "info"](
      { topic, seconds },
      `the codec of "${topic}" works again after ${seconds} s`,
    );
  }
}

function isRetriable(error: unknown): boolean {
  return typeof error === "object" && error !== null && "retriable" in error && error.retriable === true;
}
