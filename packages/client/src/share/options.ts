import { defaultDeadLetterTopic } from "@ottla/protocol";
import type { OnDecodeError, RetryOptions } from "../consumer/api.ts";
import { onDecodeErrorSetting } from "../consumer/deliver/bad-records.ts";
import { type RetrySettings, retrySettings, timeoutSetting } from "../consumer/run/retry.ts";
import { OptionError } from "../errors.ts";
import { enumOption, rejectUnknownOptions, describeValue, wholeNumberOption } from "../options.ts";
import type { ReceivedRecord } from "../records.ts";
import { checkedName, topicName, type Topic } from "../topic/topic.ts";
import { type RateLimit, rateLimitSetting } from "./rate-limit.ts";

/** The extra deliveries that a record gets on top of `retry.attempts`, for workers that crash while they hold its lock. */
export const EXTRA_DELIVERIES_FOR_CRASHES = 5;
/** With the default backoff, these attempts span 14 minutes, which outlasts an ordinary outage of a service that the jobs call. */
const DEFAULT_ATTEMPTS = 20;
/** Crashes get fewer attempts by default, because each one takes a worker down and interrupts its other jobs. */
const DEFAULT_CRASH_ATTEMPTS = 5;

/** The options of a consumer in a share group (KIP-932). */
export interface ShareConsumerOptions<T extends string | Topic<unknown, unknown> = string> {
  /** The share group. Each record is delivered to one of its members. There may be more members than partitions. */
  readonly shareGroup: string;
  readonly topics: readonly T[];
  /**
   * Where a new group begins. `earliest` by default: it gets all records, including those written before its first member joined. An
   * existing group resumes where it stopped.
   */
  readonly offsetReset?: "earliest" | "latest";
  /** By default such a record is treated like a job that has failed every attempt. With `stop` it stays in the queue. */
  readonly onDecodeError?: OnDecodeError;
  /** Closes the consumer when it aborts, like `close`. */
  readonly signal?: AbortSignal;
}

/** The second argument of `eachRecord`: details of this delivery of the record. */
export interface Delivery {
  /**
   * Aborts when this consumer has lost the record's lock, because it was not renewed in time or the partition has a new leader. The record
   * is then redelivered. Also aborts when `timeoutMs` has passed.
   */
  readonly signal: AbortSignal;
  /** The delivery count of the record, including this delivery. */
  readonly attempt: number;
}

export interface ShareRunOptions<R> {
  /**
   * Processes a record, which is acknowledged when the callback resolves. If the callback throws, the record is redelivered after a
   * backoff, to this consumer or to another one. Throw an `UnrecoverableError` to reject it without further attempts.
   */
  readonly eachRecord: (record: R, delivery: Delivery) => void | Promise<void>;
  /** The most callbacks that run at the same time. 1 by default. */
  readonly concurrency?: number;
  /** Limits this worker, retries included. While it waits it holds no records, so other workers can take them. */
  readonly rateLimit?: RateLimit;
  /**
   * With `key`, a record waits until all earlier ones with its key are finished, by any member and including their retries. Without `key`,
   * records may overtake each other. The order is a setting of the whole group (`share.order`), which the member that creates the group
   * sets. A later member that asks for `key` is refused if the group does not have it.
   */
  readonly order?: "key";
  /** How often a record is tried, and the backoff between its attempts. 20 attempts by default, which span 14 minutes. */
  readonly retry?: RetryOptions;
  /**
   * The time limit for one call of `eachRecord`; none by default. After it, the callback's signal aborts and the attempt fails with a
   * TimeoutError. A callback that ignores the signal is not waited for, so it may overlap with the next attempt.
   */
  readonly timeoutMs?: number;
  /**
   * The topic for records that failed `retry.attempts` times, or that their codec cannot decode. They get the headers `dead-letter.topic`,
   * `.partition`, `.offset`, `.timestamp`, `.group`, `.attempts` and `.error`. By default it is `ottla-dead-letters-GROUP`. A missing topic is
   * created so that its records do not expire. With `false` such records are dropped, which is logged as an error.
   */
  readonly deadLetterTopic?: string | false;
  readonly signal?: AbortSignal;
}

/**
 * {@link ShareConsumerOptions} after validation. `names` are the topic names; `codecs` has, by name, the topics that were given with
 * codecs.
 */
export interface ShareSettings {
  readonly group: string;
  readonly names: readonly string[];
  readonly codecs: ReadonlyMap<string, Topic<unknown, unknown>>;
  readonly offsetReset: "earliest" | "latest";
  readonly onDecodeError: OnDecodeError | null;
}

/** {@link ShareRunOptions} after validation, with the defaults filled in. */
export interface ShareRunSettings {
  readonly callback: (record: unknown, delivery: Delivery) => void | Promise<void>;
  readonly concurrency: number;
  readonly rateLimit: RateLimit | null;
  readonly keepsOrder: boolean;
  readonly retry: RetrySettings;
  /** The delivery at which a record counts as failed, even if all its attempts ended in crashes. */
  readonly deliveryLimit: number;
  /** After this many crashes in a row, a record is processed alone. */
  readonly crashAttempts: number;
  readonly timeoutMs: number | null;
  /** null if dead jobs are dropped. */
  readonly deadLetterTopic: string | null;
}

/** @throws OptionError */
export function shareSettings(options: ShareConsumerOptions<string | Topic<unknown, unknown>>): ShareSettings {
  const { shareGroup: group, topics } = options;
  const conflictingOption = ["group", "assign"].find((name) => name in options);
  if (conflictingOption !== undefined)
    throw new OptionError(
      conflictingOption,
      `Cannot use ${conflictingOption} together with shareGroup: a share group distributes single records, while group and assign read whole partitions`,
    );
  rejectUnknownOptions("the consumer", options, ["shareGroup", "topics", "offsetReset", "onDecodeError", "signal"]);
  if (typeof group !== "string" || group === "")
    throw new OptionError("shareGroup", `Cannot use shareGroup: ${describeValue(group)}: it must be a name`);
  const expression = [topics].flat().find((each: unknown) => each instanceof RegExp);
  if (expression !== undefined)
    throw new OptionError(
      "topics",
      `Cannot use topics: ${describeValue(expression)}: a share group accepts topic names, not a regular expression`,
    );
  if (typeof topics === "string")
    throw new OptionError(
      "topics",
      `Cannot use topics: ${describeValue(topics)}: it must be a list, such as topics: [${describeValue(topics)}]`,
    );
  if (!Array.isArray(topics) || topics.length === 0)
    throw new OptionError("topics", 'Cannot consume without topics: name them, such as topics: ["orders"]');
  return {
    group,
    names: [...new Set(topics.map((each) => checkedName(topicName(each))))],
    codecs: new Map(topics.flatMap((each) => (typeof each === "string" ? [] : [[each.name, each]]))),
    offsetReset: enumOption("offsetReset", options.offsetReset, "earliest", ["earliest", "latest"]),
    onDecodeError: onDecodeErrorSetting(options.onDecodeError),
  };
}

/** @throws OptionError */
export function shareRunSettings<R>(options: ShareRunOptions<R>, group: string): ShareRunSettings {
  rejectUnknownOptions("run", options, [
    "eachRecord",
    "concurrency",
    "rateLimit",
    "order",
    "retry",
    "timeoutMs",
    "deadLetterTopic",
    "signal",
  ]);
  const { eachRecord, deadLetterTopic = defaultDeadLetterTopic(group) } = options;
  if (typeof eachRecord !== "function")
    throw new OptionError("eachRecord", "Cannot run without a function: pass eachRecord, which is called for each record");
  if (deadLetterTopic !== false && typeof deadLetterTopic !== "string")
    throw new OptionError(
      "deadLetterTopic",
      `Cannot use deadLetterTopic: ${describeValue(deadLetterTopic)}: it must be a topic name, or false to drop the jobs that fail for good`,
    );
  const retry = retrySettings(options.retry, DEFAULT_ATTEMPTS);
  return {
    // The cast is safe: the topics' codecs have decoded the record, and `R` is derived from their types.
    callback: (record, delivery) => eachRecord(record as R & ReceivedRecord, delivery),
    concurrency: wholeNumberOption("concurrency", options.concurrency, 1, { min: 1, max: 2_000 }),
    rateLimit: rateLimitSetting(options.rateLimit),
    keepsOrder: enumOption<"key" | "none">("order", options.order, "none", ["key"]) === "key",
    retry,
    deliveryLimit: retry.attempts + EXTRA_DELIVERIES_FOR_CRASHES,
    crashAttempts: options.retry?.attempts === undefined ? DEFAULT_CRASH_ATTEMPTS : retry.attempts,
    timeoutMs: timeoutSetting(options.timeoutMs),
    deadLetterTopic: deadLetterTopic === false ? null : checkedName(deadLetterTopic),
  };
}
