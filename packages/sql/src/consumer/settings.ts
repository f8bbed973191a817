import { type ConsumerBatch, type DatabaseRunOptions, type OnDecodeError, OptionError, type ReceivedRecord } from "@ottla/client";
import { type ConsumerParts, rejectUnknownOptions, type RetrySettings, retrySettings, wholeNumberOption } from "@ottla/client/internal";
import { legalName } from "../outbox/sender.ts";
import { DEFAULT_TIMEOUT_MS } from "../sql/executor.ts";
import { runReturned } from "../sql/lending.ts";

const MAX_GROUP_LENGTH = 255;
/** With this many records, a multi-row INSERT of up to 32 columns stays below every database's limit on the number of values. */
const DEFAULT_MAX_RECORDS = 1_000;

export type Batch = ConsumerBatch<ReceivedRecord<unknown, unknown>>;

export interface RunSettings<Tx> {
  readonly each: "record" | "batch";
  readonly callback: (next: Batch | Batch["records"][number], tx: Tx) => unknown;
  /** The most records in a transaction. */
  readonly maxRecords: number;
  readonly retry: RetrySettings;
  readonly deadLetterTopic: string | null;
  readonly onDecodeError: OnDecodeError;
  readonly timeoutMs: number;
}

/** @throws OptionError */
export function runSettings<R, Tx>(
  { client: { telemetry }, group, settings }: ConsumerParts,
  options: DatabaseRunOptions<R, Tx>,
): RunSettings<Tx> {
  rejectUnknownOptions("runExactlyOnce", options, [
    "database",
    "eachRecord",
    "eachBatch",
    "batch",
    "retry",
    "deadLetterTopic",
    "transactionTimeoutMs",
    "signal",
  ]);
  const { eachRecord, eachBatch } = options;
  // `R` is derived from the codecs of the topics, which have decoded the record.
  const callback = (eachRecord ?? eachBatch) as RunSettings<Tx>["callback"] | undefined;
  if (typeof callback !== "function" || (eachRecord !== undefined && eachBatch !== undefined))
    throw new OptionError("eachRecord", "Cannot run without a function, or with both functions: give either eachRecord or eachBatch");
  // MySQL ignores spaces at the end of a key, so the groups "a" and "a " would share their rows.
  if (group.length > MAX_GROUP_LENGTH || group.endsWith(" "))
    throw new OptionError(
      "group",
      `Cannot store offsets of group "${group}": its name may have ${MAX_GROUP_LENGTH} characters, and no space at the end`,
    );
  const deadLetterTopic = options.deadLetterTopic === undefined ? null : legalName(options.deadLetterTopic);
  const untraced: RunSettings<Tx>["callback"] = (next, tx) => runReturned(callback(next, tx));
  return {
    each: eachRecord === undefined ? "batch" : "record",
    callback: telemetry === null ? untraced : (next, tx) => telemetry.process(next, { group }, () => untraced(next, tx)),
    // The consumer has already validated `batch`, and it is also the consumer that waits for a batch to fill.
    maxRecords: options.batch?.records ?? DEFAULT_MAX_RECORDS,
    retry: retrySettings(options.retry, 1),
    deadLetterTopic,
    onDecodeError: settings.onDecodeError ?? (deadLetterTopic === null ? "stop" : { deadLetterTopic }),
    timeoutMs: wholeNumberOption("transactionTimeoutMs", options.transactionTimeoutMs, DEFAULT_TIMEOUT_MS, {
      min: 1_000,
      max: 86_400_000,
      unit: "ms",
    }),
  };
}
