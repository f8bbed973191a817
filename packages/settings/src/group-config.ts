import { parseDurationMs } from "@ottla/runtime";
import { didYouMean, ProtocolError } from "@ottla/protocol";
import { inertGroupSettings } from "./inert-group-settings.ts";
import type { NodeConfig } from "./node-settings.ts";
import { checkValue, dottedName, InvalidValue, type Setting, type ValuesOf } from "./setting.ts";
import { bool, int, oneOf, string } from "./setting-types.ts";

const BY_DURATION = "by_duration:";

/** The setting share.auto.offset.reset: where a share group begins to read a partition. */
const startOfShareGroup: Setting<string> = {
  type: "string",
  default: "latest",
  allowed: "earliest, latest, or by_duration: and a duration such as PT1H",
  doc: "Where a share group begins to read a partition: at the first record (earliest), after the last record (latest), or a given duration before now (by_duration).",
  parse(text) {
    const value = text.trim();
    if (value === "earliest" || value === "latest") return value;
    if (value.startsWith(BY_DURATION) && durationMs(value.slice(BY_DURATION.length)) !== null) return value;
    throw new InvalidValue(`must be ${startOfShareGroup.allowed}`);
  },
  format: (value) => value,
};

/** How many milliseconds in the past a share group begins to read: null for `earliest`, 0 for `latest`.
 * @param start a valid value of share.auto.offset.reset */
export function shareGroupStartMs(start: string): number | null {
  return start === "earliest" ? null : start === "latest" ? 0 : durationMs(start.slice(BY_DURATION.length));
}

/** Reads a duration of ISO 8601 in days, hours, minutes and seconds, as Java writes them; null for any other text. */
function durationMs(text: string): number | null {
  return /^P(?:\d+D)?(?:T(?:\d+H)?(?:\d+M)?(?:\d+(?:\.\d+)?S)?)?$/i.test(text) ? parseDurationMs(text.replace(/T$/i, "")) : null;
}

/**
 * The per-group settings. They are stored in the cluster metadata, changed by command, and apply at once. A key is the setting's name in
 * camel case. If a row has a `defaultText`, its default comes from the node setting of that name (see {@link groupConfig}), and the docs
 * show that name in place of `default`.
 */
const groupSettingTable = {
  consumerSessionTimeoutMs: {
    ...int({
      default: 45_000,
      min: 1,
      doc: "A consumer that uses server-side assignment (KIP-848) is removed from the group after this time without a heartbeat, in milliseconds.",
    }),
    defaultText: "group.consumer.session.timeout.ms",
  },
  consumerHeartbeatIntervalMs: {
    ...int({
      default: 5_000,
      min: 1,
      doc: "Time between two heartbeats of a consumer that uses server-side assignment (KIP-848), in milliseconds.",
    }),
    defaultText: "group.consumer.heartbeat.interval.ms",
  },
  shareSessionTimeoutMs: {
    ...int({
      default: 45_000,
      min: 1,
      doc: "A member is removed from a share group after this time without a heartbeat, in milliseconds.",
    }),
    defaultText: "group.share.session.timeout.ms",
  },
  shareHeartbeatIntervalMs: {
    ...int({ default: 5_000, min: 1, doc: "Time between two heartbeats of a share group's member, in milliseconds." }),
    defaultText: "group.share.heartbeat.interval.ms",
  },
  shareRecordLockDurationMs: {
    ...int({
      default: 30_000,
      min: 1_000,
      max: 3_600_000,
      doc: "How long a member of a share group holds the lock of a record, in milliseconds.",
    }),
    defaultText: "group.share.record.lock.duration.ms",
  },
  shareDeliveryCountLimit: {
    ...int({ default: 5, min: 2, doc: "The maximum number of times that a share group delivers a record." }),
    defaultText: "group.share.delivery.count.limit",
  },
  sharePartitionMaxRecordLocks: {
    ...int({ default: 2_000, min: 100, doc: "The maximum number of records per partition that a share group can have locked at a time." }),
    defaultText: "group.share.partition.max.record.locks",
  },
  shareAutoOffsetReset: startOfShareGroup,
  shareIsolationLevel: oneOf(["read_uncommitted", "read_committed"], {
    default: "read_committed",
    doc: "Whether a share group waits for the end of transactions, and leaves out the records of aborted ones. Kafka's default is read_uncommitted.",
  }),
  shareOrder: oneOf(["none", "key"], {
    default: "none",
    doc: "With `key`, a share group delivers a record only once all earlier ones with its key are finished.",
  }),
  shareRenewAcknowledgeEnable: bool({
    default: true,
    doc: "Whether a member of a share group may renew the lock of a record, to process it for longer.",
  }),
  errorsDeadletterqueueTopicName: string({
    default: "",
    allowEmpty: true,
    doc: "The dead-letter topic of a share group, for records that were rejected or have reached the delivery limit. The topic must allow it (errors.deadletterqueue.group.enable), and whoever sets this needs permission to write to it. If empty, such records are skipped.",
  }),
  errorsDeadletterqueueCopyRecordEnable: bool({
    default: false,
    doc: "Whether the dead-letter topic gets the key, value and headers of a record. If false, it only gets headers that point to the original record.",
  }),
} as const;

/** The settings of a node that groups inherit. */
type NodeDefaultsForGroups = Pick<
  NodeConfig,
  | "groupConsumerSessionTimeoutMs"
  | "groupConsumerHeartbeatIntervalMs"
  | "groupShareSessionTimeoutMs"
  | "groupShareHeartbeatIntervalMs"
  | "groupShareRecordLockDurationMs"
  | "groupShareDeliveryCountLimit"
  | "groupSharePartitionMaxRecordLocks"
>;

export interface GroupConfig extends ValuesOf<typeof groupSettingTable> {}

/** The per-group settings by their dotted names, such as share.isolation.level. */
export const groupSettingRows: ReadonlyMap<string, Setting<unknown>> = new Map<string, Setting<unknown>>(
  Object.entries(groupSettingTable).map(([key, setting]) => [dottedName(key), setting as Setting<unknown>]),
);

/** Checks a setting of a group before it is stored.
 * @throws ProtocolError INVALID_CONFIG when the setting does not exist or the value is invalid */
export function checkGroupConfig(name: string, value: string): void {
  // Inert settings are those of Kafka that are accepted and stored, but have no effect in Ottla.
  const setting: Setting<unknown> | undefined = groupSettingRows.get(name) ?? inertGroupSettings.get(name);
  if (setting === undefined) {
    const knownNames = [...groupSettingRows.keys(), ...inertGroupSettings.keys()];
    throw new ProtocolError("INVALID_CONFIG", `Groups have no setting "${name}"${didYouMean(name, knownNames)}`);
  }
  checkValue("Group setting", name, setting, value);
  if (name === "errors.deadletterqueue.topic.name" && value.trim().startsWith("__"))
    throw new ProtocolError(
      "INVALID_CONFIG",
      `"${value}" cannot be a dead-letter topic: names that begin with "__" are for internal topics`,
    );
}

/** The effective settings of a group.
 * @param own the overrides stored for the group, which were validated when they were stored */
export function groupConfig(node: NodeDefaultsForGroups, own: ReadonlyMap<string, string>): GroupConfig {
  const table = groupSettingTable;
  const ignoreWarning = (): void => {};
  const valueOf = <T>(key: keyof GroupConfig, setting: Setting<T>, inherited = setting.default): T => {
    const text = own.get(dottedName(key));
    return text === undefined ? inherited : setting.parse(text, ignoreWarning);
  };
  return {
    consumerSessionTimeoutMs: valueOf("consumerSessionTimeoutMs", table.consumerSessionTimeoutMs, node.groupConsumerSessionTimeoutMs),
    consumerHeartbeatIntervalMs: valueOf(
      "consumerHeartbeatIntervalMs",
      table.consumerHeartbeatIntervalMs,
      node.groupConsumerHeartbeatIntervalMs,
    ),
    shareSessionTimeoutMs: valueOf("shareSessionTimeoutMs", table.shareSessionTimeoutMs, node.groupShareSessionTimeoutMs),
    shareHeartbeatIntervalMs: valueOf("shareHeartbeatIntervalMs", table.shareHeartbeatIntervalMs, node.groupShareHeartbeatIntervalMs),
    shareRecordLockDurationMs: valueOf("shareRecordLockDurationMs", table.shareRecordLockDurationMs, node.groupShareRecordLockDurationMs),
    shareDeliveryCountLimit: valueOf("shareDeliveryCountLimit", table.shareDeliveryCountLimit, node.groupShareDeliveryCountLimit),
    sharePartitionMaxRecordLocks: valueOf(
      "sharePartitionMaxRecordLocks",
      table.sharePartitionMaxRecordLocks,
      node.groupSharePartitionMaxRecordLocks,
    ),
    shareAutoOffsetReset: valueOf("shareAutoOffsetReset", table.shareAutoOffsetReset),
    shareIsolationLevel: valueOf("shareIsolationLevel", table.shareIsolationLevel),
    shareOrder: valueOf("shareOrder", table.shareOrder),
    shareRenewAcknowledgeEnable: valueOf("shareRenewAcknowledgeEnable", table.shareRenewAcknowledgeEnable),
    errorsDeadletterqueueTopicName: valueOf("errorsDeadletterqueueTopicName", table.errorsDeadletterqueueTopicName),
    errorsDeadletterqueueCopyRecordEnable: valueOf("errorsDeadletterqueueCopyRecordEnable", table.errorsDeadletterqueueCopyRecordEnable),
  };
}
