// What a change of settings would delete, in the words and with the rule for confirmations that the command and the console share.

/** The records of a topic that a change of settings would delete. */
export interface DeletionEstimate {
  readonly topic: string;
  /**
   * `age` and `size`: a lower retention. `compaction`: the topic becomes compacted. `unknown-default`: a setting returns to a default that
   * the cluster does not show.
   */
  readonly cause: "age" | "size" | "compaction" | "unknown-default";
  /**
   * How many records are no longer kept, counted as offsets. For `size` it assumes that all records are equally large; otherwise it is an
   * upper bound. Null if the brokers do not tell the offsets, or the size.
   */
  readonly records: number | null;
  /** How many offsets the topic has; null with `records`. */
  readonly totalRecords: number | null;
}

const reasons = {
  age: "they are too old for the new retention",
  size: "they exceed the new size limit",
  compaction: "compaction keeps only the latest record of each key, and none without a key",
  "unknown-default": "the cluster does not show the default that would apply",
} as const;

/** A count may grow by this factor between its preview and the confirmation, because producers continue to write. */
const TOLERATED_GROWTH = 1.1;

export function describeDeletion({ topic, cause, records, totalRecords }: DeletionEstimate): string {
  if (records === null || totalRecords === null)
    return `This change may delete all records of topic ${topic}. How many is unknown: the brokers do not tell you its offsets or its whole size.`;
  const [some, all] = [records.toLocaleString("en"), totalRecords.toLocaleString("en")];
  const whole = totalRecords === 1 ? "the only record" : `all ${all} records`;
  const amount = records === totalRecords ? whole : `${cause === "size" ? "about" : "up to"} ${some} of the ${all} records`;
  return `This change ${cause === "age" || cause === "size" ? "deletes" : "may delete"} ${amount} of topic ${topic}: ${reasons[cause]}.`;
}

/** Whether a change now deletes more than the user has agreed to. */
export function deletesMore(now: readonly DeletionEstimate[], agreed: readonly DeletionEstimate[]): boolean {
  const agreedByTopic = new Map(agreed.map((each) => [each.topic, each]));
  return now.some(({ topic, records }) => {
    const before = agreedByTopic.get(topic);
    if (before === undefined) return true;
    if (before.records === null || before.records === before.totalRecords) return false;
    return records === null || records > before.records * TOLERATED_GROWTH;
  });
}
