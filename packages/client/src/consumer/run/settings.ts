import { OptionError } from "../../errors.ts";
import { enumOption, rejectUnknownOptions, describeValue, wholeNumberOption } from "../../options.ts";
import { checkedName } from "../../topic/topic.ts";
import type { Transaction } from "../../producer/api.ts";
import type { ConsumerBatch, ExactlyOnceOptions, RunOptions } from "../api.ts";

export interface RunSettings {
  /** Whether the callback gets one record or a batch. */
  readonly each: "record" | "batch";
  readonly callback: (next: unknown) => void | Promise<void>;
  readonly concurrency: number;
  /** Which records are processed in order: those of one partition, or those with one key. */
  readonly order: "partition" | "key";
  readonly attempts: number;
  readonly backoffMs: number;
  readonly deadLetterTopic: string | null;
}

export interface ExactlyOnceSettings {
  readonly each: "record" | "batch";
  readonly callback: (next: unknown, tx: Transaction) => unknown;
  readonly transactionTimeoutMs: number;
}

/** Validates the options of `Consumer.runExactlyOnce` and fills in the defaults.
 * @throws OptionError */
export function exactlyOnceSettings<R>(options: ExactlyOnceOptions<R>): ExactlyOnceSettings {
  const runOnlyOption = ["concurrency", "retry", "order", "deadLetterTopic"].find((name) => name in options);
  if (runOnlyOption !== undefined)
    throw new OptionError(
      runOnlyOption,
      `Cannot use ${runOnlyOption} with runExactlyOnce: transactions run one at a time, and each fails as a whole; only run has this option`,
    );
  rejectUnknownOptions("runExactlyOnce", options, ["signal", "transactionTimeoutMs", "eachRecord", "eachBatch"]);
  const transactionTimeoutMs = wholeNumberOption("transactionTimeoutMs", options.transactionTimeoutMs, 30_000, {
    min: 1_000,
    max: 86_400_000,
    unit: "ms",
  });
  const { eachRecord, eachBatch } = options;
  // `R` is derived from the codecs of the topics, which have decoded the record.
  if (typeof eachRecord === "function" && eachBatch === undefined)
    return { each: "record", callback: (next, tx) => eachRecord(next as R, tx), transactionTimeoutMs };
  if (typeof eachBatch === "function" && eachRecord === undefined)
    return { each: "batch", callback: (next, tx) => eachBatch(next as ConsumerBatch<R>, tx), transactionTimeoutMs };
  throw new OptionError(
    "eachRecord",
    "Cannot run without a function, or with both functions: give either eachRecord, or eachBatch for many records at a time",
  );
}

/** Validates the options of `Consumer.run` and fills in the defaults.
 * @throws OptionError */
export function runSettings<R>(options: RunOptions<R>): RunSettings {
  const perRecordOptions = ["eachRecord", "order", "deadLetterTopic"];
  rejectUnknownOptions("run", options, ["signal", "concurrency", "retry", "eachBatch", ...perRecordOptions]);
  const { retry } = options;
  if (retry !== undefined && (typeof retry !== "object" || retry === null))
    throw new OptionError("retry", `Cannot use retry: ${describeValue(retry)}: it must be an object, such as retry: { attempts: 3 }`);
  if ("eachRecord" in options && "eachBatch" in options)
    throw new OptionError("eachBatch", "Cannot run with eachRecord and eachBatch together: give one of them");
  if (retry !== undefined) rejectUnknownOptions("retry", retry, ["attempts", "backoffMs"]);
  const common = {
    concurrency: wholeNumberOption("concurrency", options.concurrency, 1, { min: 1, max: 10_000 }),
    attempts: wholeNumberOption("attempts", retry?.attempts, 1, { min: 1, max: 1_000_000 }),
    backoffMs: wholeNumberOption("backoffMs", retry?.backoffMs, 1_000, { min: 0, max: 3_600_000, unit: "ms" }),
  };
  if ("eachRecord" in options) {
    const { eachRecord, order, deadLetterTopic } = options;
    if (typeof eachRecord !== "function") throw noCallback();
    return {
      ...common,
      each: "record",
      // `R` is derived from the codecs of the topics, which have decoded the record.
      callback: (next) => eachRecord(next as R),
      order: enumOption("order", order, "partition", ["partition", "key"]),
      deadLetterTopic: deadLetterTopic === undefined ? null : checkedName(deadLetterTopic),
    };
  }
  if (typeof options.eachBatch !== "function") throw noCallback();
  const misplaced = perRecordOptions.find((name) => name in options);
  if (misplaced !== undefined)
    throw new OptionError(misplaced, `Cannot use ${misplaced} with eachBatch: it applies only to single records; use eachRecord`);
  const { eachBatch } = options;
  return { ...common, each: "batch", callback: (next) => eachBatch(next as ConsumerBatch<R>), order: "partition", deadLetterTopic: null };
}

function noCallback(): OptionError {
  return new OptionError("eachRecord", "Cannot run without a function: give eachRecord, or eachBatch for many records at a time");
}
