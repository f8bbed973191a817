import { OptionError } from "../../errors.ts";
import { describeValue, enumOption, rejectUnknownOptions, wholeNumberOption } from "../../options.ts";
import type { ConsumerBatch } from "../../records.ts";
import { checkedName } from "../../topic/topic.ts";
import type { Transaction } from "../../producer/api.ts";
import type { Attempt, BatchOptions, ExactlyOnceOptions, RunOptions } from "../api.ts";
import { type RetrySettings, retrySettings, timeoutSetting } from "./retry.ts";

export interface RunSettings {
  /** Whether the callback gets one record or a batch. */
  readonly each: "record" | "batch";
  readonly callback: (next: unknown, attempt?: Attempt) => void | Promise<void>;
  readonly concurrency: number;
  /** Which records are processed in order: those of one partition, or those with one key. */
  readonly order: "partition" | "key";
  readonly retry: RetrySettings;
  readonly timeoutMs: number | null;
  readonly deadLetterTopic: string | null;
  readonly batch: BatchOptions | null;
}

export interface ExactlyOnceSettings {
  readonly each: "record" | "batch";
  readonly callback: (next: unknown, tx: Transaction) => unknown;
  readonly transactionTimeoutMs: number;
  readonly batch: BatchOptions | null;
}

/** Validates the option `batch` of any kind of run.
 * @returns null if it is left out
 * @throws OptionError */
export function batchSetting({ batch, eachRecord }: { readonly batch?: BatchOptions; readonly eachRecord?: unknown }): BatchOptions | null {
  if (batch === undefined) return null;
  if (eachRecord !== undefined)
    throw new OptionError("batch", "Cannot use batch with eachRecord, which gets single records: use eachBatch");
  const example = "as in batch: { records: 10_000, waitMs: 5_000 }";
  if (typeof batch !== "object" || batch === null)
    throw new OptionError("batch", `Cannot use batch: ${describeValue(batch)}: it must be an object, ${example}`);
  rejectUnknownOptions("batch", batch, ["records", "waitMs"]);
  for (const name of ["records", "waitMs"] as const)
    if (batch[name] === undefined) throw new OptionError(`batch.${name}`, `Cannot use batch without ${name}: give both limits, ${example}`);
  return {
    records: wholeNumberOption("batch.records", batch.records, 0, { min: 1, max: 1_000_000 }),
    waitMs: wholeNumberOption("batch.waitMs", batch.waitMs, 0, { min: 0, max: 3_600_000, unit: "ms" }),
  };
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
  if ("timeoutMs" in options)
    throw new OptionError("timeoutMs", "Cannot use timeoutMs with runExactlyOnce: its time limit is transactionTimeoutMs");
  rejectUnknownOptions("runExactlyOnce", options, ["signal", "transactionTimeoutMs", "eachRecord", "eachBatch", "batch"]);
  const transactionTimeoutMs = wholeNumberOption("transactionTimeoutMs", options.transactionTimeoutMs, 30_000, {
    min: 1_000,
    max: 86_400_000,
    unit: "ms",
  });
  const { eachRecord, eachBatch } = options;
  const batch = batchSetting(options);
  // `R` is derived from the codecs of the topics, which have decoded the record.
  if (typeof eachRecord === "function" && eachBatch === undefined)
    return { each: "record", callback: (next, tx) => eachRecord(next as R, tx), transactionTimeoutMs, batch };
  if (typeof eachBatch === "function" && eachRecord === undefined)
    return { each: "batch", callback: (next, tx) => eachBatch(next as ConsumerBatch<R>, tx), transactionTimeoutMs, batch };
  throw new OptionError(
    "eachRecord",
    "Cannot run without a function, or with both functions: give either eachRecord, or eachBatch for many records at a time",
  );
}

/** Validates the options of `Consumer.run` and fills in the defaults.
 * @throws OptionError */
export function runSettings<R>(options: RunOptions<R>): RunSettings {
  const perRecordOptions = ["eachRecord", "order", "deadLetterTopic"];
  rejectUnknownOptions("run", options, ["signal", "concurrency", "retry", "timeoutMs", "eachBatch", "batch", ...perRecordOptions]);
  if ("eachRecord" in options && "eachBatch" in options)
    throw new OptionError("eachBatch", "Cannot run with eachRecord and eachBatch together: give one of them");
  const common = {
    concurrency: wholeNumberOption("concurrency", options.concurrency, 1, { min: 1, max: 10_000 }),
    retry: retrySettings(options.retry, 1),
    timeoutMs: timeoutSetting(options.timeoutMs),
    batch: batchSetting(options),
  };
  if ("eachRecord" in options) {
    const { eachRecord, order, deadLetterTopic } = options;
    if (typeof eachRecord !== "function") throw noCallback();
    return {
      ...common,
      each: "record",
      // `R` is derived from the codecs of the topics, which have decoded the record.
      callback: eachRecord as RunSettings["callback"],
      order: enumOption("order", order, "partition", ["partition", "key"]),
      deadLetterTopic: deadLetterTopic === undefined ? null : checkedName(deadLetterTopic),
    };
  }
  if (typeof options.eachBatch !== "function") throw noCallback();
  const misplaced = perRecordOptions.find((name) => name in options);
  if (misplaced !== undefined)
    throw new OptionError(misplaced, `Cannot use ${misplaced} with eachBatch: it applies only to single records; use eachRecord`);
  return { ...common, each: "batch", callback: options.eachBatch as RunSettings["callback"], order: "partition", deadLetterTopic: null };
}

function noCallback(): OptionError {
  return new OptionError("eachRecord", "Cannot run without a function: give eachRecord, or eachBatch for many records at a time");
}
