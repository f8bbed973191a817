import { MAX_DECOMPRESSED_BYTES } from "@ottla/protocol";
import { OptionError } from "../errors.ts";
import { enumOption, rejectUnknownOptions, describeValue, wholeNumberOption } from "../options.ts";
import { checkedName, type Topic } from "../topic/topic.ts";
import type { Assignable, OnDecodeError, SeekTarget } from "./api.ts";
import { onDecodeErrorSetting } from "./deliver/bad-records.ts";
import type { CompactedPosition } from "./fetch/missed-tombstones.ts";
import type { ConsumerOptions, GroupConsumerOptions } from "./options.ts";
import type { Partition } from "./partitions/partition.ts";
import { groupSettings, type GroupSettings } from "./group/settings.ts";

const KIB = 1024;
const MIB = KIB * KIB;
const GIB = KIB * MIB;
const MAX_GROWN_BYTES = 8 * MIB;

/** An entry of `assign` with all its fields. */
export interface Assignment {
  /** The name of the topic. */
  readonly name: string;
  /** The topic object, with its codecs for keys and values; null if the topic was given by name. */
  readonly codecs: Topic<unknown, unknown> | null;
  /** null: all partitions. */
  readonly partition: number | null;
  readonly start: SeekTarget | null;
}

export interface ConsumerSettings {
  /** Empty for a member of a group, which gets its partitions from the cluster. */
  readonly assignments: readonly Assignment[];
  readonly group: string | null;
  /** null for a consumer with the option `assign`, which does not join its group. */
  readonly membership: GroupSettings | null;
  readonly offsetReset: "earliest" | "latest" | "none";
  readonly failsOnLostRecords: boolean;
  readonly onMissedTombstones: ((position: CompactedPosition) => boolean) | null;
  readonly expectsDeletedRecords: boolean;
  readonly expectsOpenTransactions: boolean;
  /** Records that are addressed to another group than this one are skipped. The empty name skips them all, and null skips none. */
  readonly addressee: string | null;
  readonly autoCommit: boolean;
  readonly autoCommitIntervalMs: number;
  /** 0: `read_uncommitted`, 1: `read_committed`. */
  readonly isolation: 0 | 1;
  readonly maxWaitMs: number;
  readonly minBytes: number;
  readonly maxBytes: number;
  readonly maxPartitionBytes: number;
  /** The size to which the two limits above may grow for a distant broker; 0 if the user has set `maxPartitionBytes`. */
  readonly maxGrownBytes: number;
  readonly prefetchBytes: number;
  readonly maxDecompressedBytes: number;
  /** Empty if the option is left out. */
  readonly rack: string;
  readonly untilEnd: boolean;
  readonly onDecodeError: OnDecodeError | null;
  /** The consumer ends after this many records; Infinity by default. */
  readonly count: number;
}

const OPTIONS = [
  ...["assign", "topics", "group", "shareGroup", "offsetReset", "autoCommit", "autoCommitIntervalMs", "isolation", "maxWaitMs", "minBytes"],
  ...["maxBytes", "maxPartitionBytes", "prefetchBytes", "maxDecompressedBytes", "until", "count", "signal", "rack", "onDecodeError"],
];
const OPTIONS_OF_MEMBERS = [
  "instanceId",
  "returns", // Whether the partitions of a static member stay reserved for it after `close`.
  "groupProtocol",
  "assignor",
  "sessionTimeoutMs",
  "rebalanceTimeoutMs",
  "disconnectTimeoutMs",
  "onAssigned",
  "onRevoked",
  "onLost",
];

/** Options of `run`, which users easily pass to the consumer by mistake. */
const OPTIONS_OF_RUN = ["concurrency", "retry", "order", "deadLetterTopic", "eachRecord", "eachBatch", "batch"];

/** Validates the options of a consumer and fills in the defaults.
 * @throws OptionError */
export function consumerSettings(options: ConsumerOptions | GroupConsumerOptions<string | Topic<unknown, unknown>>): ConsumerSettings {
  const isMember = "topics" in options;
  for (const name of Object.keys(options)) {
    if (OPTIONS_OF_RUN.includes(name))
      throw new OptionError(name, `Cannot use ${name} here: it is an option of run, as in consumer.run({ ${name}: … })`);
    if (!isMember && OPTIONS_OF_MEMBERS.includes(name))
      throw new OptionError(
        name,
        `Cannot use ${name} with assign: it applies only to members of a group; use the option topics instead of assign`,
      );
  }
  // The internal options are taken out, so that the error for an unknown option does not list them.
  const {
    failsOnLostRecords = false,
    onMissedTombstones = null,
    expectsDeletedRecords = false,
    expectsOpenTransactions = false,
    includesSentBack = false,
    dropInMember: _dropIn,
    streamMember: _stream,
    ...publicOptions
  } = options;
  rejectUnknownOptions("the consumer", publicOptions, isMember ? [...OPTIONS, ...OPTIONS_OF_MEMBERS] : OPTIONS);
  const { group = null, rack = "" } = options;
  if (typeof rack !== "string") throw new OptionError("rack", `Cannot use rack: ${describeValue(rack)}: it must be a name`);
  if (group !== null && (typeof group !== "string" || group === ""))
    throw new OptionError("group", `Cannot use group: ${describeValue(group)}: it must be a name`);
  const autoCommit = enumOption("autoCommit", options.autoCommit, group !== null, [true, false]);
  if (autoCommit && group === null)
    throw new OptionError(
      "autoCommit",
      "Cannot use autoCommit: true without a group: offsets are committed for a group; name one, or leave autoCommit out",
    );
  // `offsetReset` defaults to `earliest` in two cases. A new group must not commit past records that it has never read. A consumer that
  // stops at the end of the log would have nothing to read if it started at `latest`.
  const startsAtEarliest = isMember || group !== null || options.until === "end";
  const prefetchBytes = wholeNumberOption("prefetchBytes", options.prefetchBytes, 16 * MIB, { min: 1, max: 8 * GIB, unit: "bytes" });
  return {
    assignments: isMember ? [] : assignments(options.assign),
    group,
    membership: isMember ? groupSettings(options) : null,
    offsetReset: enumOption("offsetReset", options.offsetReset, startsAtEarliest ? "earliest" : "latest", ["earliest", "latest", "none"]),
    failsOnLostRecords,
    onMissedTombstones,
    expectsDeletedRecords,
    expectsOpenTransactions,
    addressee: group ?? (includesSentBack ? null : ""),
    autoCommit,
    autoCommitIntervalMs: wholeNumberOption("autoCommitIntervalMs", options.autoCommitIntervalMs, 5_000, {
      min: 10,
      max: 3_600_000,
      unit: "ms",
    }),
    isolation:
      enumOption("isolation", options.isolation, "read_committed", ["read_uncommitted", "read_committed"]) === "read_committed" ? 1 : 0,
    maxWaitMs: wholeNumberOption("maxWaitMs", options.maxWaitMs, 500, { min: 0, max: 60_000, unit: "ms" }),
    minBytes: wholeNumberOption("minBytes", options.minBytes, 1, { min: 0, max: 8 * MIB, unit: "bytes" }),
    maxBytes: wholeNumberOption("maxBytes", options.maxBytes, 4 * MIB, { min: 1, max: 64 * MIB, unit: "bytes" }),
    maxPartitionBytes: wholeNumberOption("maxPartitionBytes", options.maxPartitionBytes, MIB, { min: 1, max: 64 * MIB, unit: "bytes" }),
    // With half of `prefetchBytes`, the next response can travel while the reader processes the previous one.
    maxGrownBytes: options.maxPartitionBytes === undefined ? Math.min(options.maxBytes ?? MAX_GROWN_BYTES, prefetchBytes / 2) : 0,
    prefetchBytes,
    maxDecompressedBytes: wholeNumberOption("maxDecompressedBytes", options.maxDecompressedBytes, MAX_DECOMPRESSED_BYTES, {
      min: KIB,
      max: 2 * GIB - 1,
      unit: "bytes",
    }),
    rack,
    onDecodeError: onDecodeErrorSetting(options.onDecodeError),
    untilEnd: enumOption<"end" | "never">("until", options.until, "never", ["end"]) === "end",
    count:
      options.count === undefined
        ? Number.POSITIVE_INFINITY
        : wholeNumberOption("count", options.count, 0, { min: 0, max: Number.MAX_SAFE_INTEGER }),
  };
}

export function offsetResetOf(
  { membership, offsetReset }: ConsumerSettings,
  { topic, isSentBack }: Pick<Partition, "topic" | "isSentBack">,
): ConsumerSettings["offsetReset"] {
  return isSentBack || membership?.dropIn?.earliestTopics.has(topic.name) === true ? "earliest" : offsetReset;
}

function assignments(assign: readonly Assignable[]): Assignment[] {
  if (!Array.isArray(assign) || assign.length === 0)
    throw new OptionError(
      "assign",
      'Cannot consume without assign: name topics or partitions, such as assign: ["orders", { topic: "payments", partition: 0 }]; or share topics in a group: { group: "billing", topics: ["orders"] }',
    );
  const all = assign.map(toAssignment);
  for (const { name } of all) checkedName(name);
  all.forEach((each, index) => {
    const other = all.findIndex(({ name, partition }) => name === each.name && partition === each.partition);
    if (other !== index)
      throw new OptionError(
        "assign",
        `Cannot use assign: it names ${each.name}${each.partition === null ? "" : `-${each.partition}`} twice`,
      );
  });
  return all;
}

function toAssignment(entry: Assignable): Assignment {
  if (typeof entry === "string") return { name: entry, codecs: null, partition: null, start: null };
  if ("name" in entry) return { name: entry.name, codecs: entry, partition: null, start: null };
  rejectUnknownOptions("the assignment", entry, ["topic", "partition", "offset"]);
  const { topic, partition = null, offset = null } = entry;
  if (partition !== null && !(Number.isInteger(partition) && partition >= 0))
    throw new OptionError("partition", `Cannot assign partition ${describeValue(partition)}: it must be a whole number, at least 0`);
  if (offset !== null) checkTarget(offset);
  return typeof topic === "string"
    ? { name: topic, codecs: null, partition, start: offset }
    : { name: topic.name, codecs: topic, partition, start: offset };
}

/** @throws OptionError unless the target is "beginning", "end", or a valid offset or timestamp */
export function checkTarget(target: SeekTarget): void {
  if (target === "beginning" || target === "end") return;
  if (typeof target !== "number" && (typeof target !== "object" || target === null))
    throw new OptionError(
      "offset",
      `Cannot seek to the ${typeof target} ${String(target)}: use "beginning", "end", a number or { timestamp }`,
    );
  const number = typeof target === "number" ? target : "offset" in target ? target.offset : target.timestamp;
  if (!Number.isSafeInteger(number) || number < 0)
    throw new OptionError(
      "offset",
      `Cannot seek to ${JSON.stringify(target)}: an offset or a timestamp in ms must be a whole number, at least 0`,
    );
}
