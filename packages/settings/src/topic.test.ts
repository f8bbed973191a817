import { describe, expect, test } from "vitest";
import { pb, ProtocolError } from "@ottla/protocol";
import { checkBrokerConfig } from "./broker-settings.ts";
import { describeNodeConfig, describeTopicConfig } from "./describe.ts";
import { inertTopicSettings } from "./inert-topic-settings.ts";
import { loadNodeConfig } from "./load.ts";
import { testConfig } from "./test-config.ts";
import { checkTopicName } from "./topic-name.ts";
import { checkTopicConfig, topicConfigNames, topicSetting, mergeTopicSettings, topicSettings } from "./topic.ts";

function refusal(check: () => void): string {
  try {
    check();
  } catch (error) {
    if (error instanceof ProtocolError) return `${error.error}: ${error.message}`;
    throw error;
  }
  return "accepted";
}

const node = testConfig();

test("a topic uses the settings of its node unless it has its own", () => {
  const settings = topicSettings(
    testConfig({ logRetentionMs: 5, messageMaxBytes: 100, logFlushPolicy: { kind: "os" } }),
    new Map([
      ["retention.ms", "-1"],
      ["segment.index.bytes", "77"],
    ]),
  );
  expect(settings).toEqual({
    hasDefaultRetention: false,
    hasDefaultDeleteRetention: true,
    retentionPausedUntilMs: -1,
    delayedJobsUntilMs: -1,
    cleanupPolicy: ["delete"],
    remoteStorageEnable: false,
    localRetentionMs: -2,
    localRetentionBytes: -2,
    remoteLogDeleteOnDisable: false,
    minCleanableDirtyRatio: 0.5,
    minCompactionLagMs: 0,
    maxCompactionLagMs: 604_800_000,
    deleteRetentionMs: 86_400_000,
    retentionMs: -1,
    retentionBytes: -1,
    segmentBytes: 1_073_741_824,
    segmentMs: 604_800_000,
    maxMessageBytes: 100,
    compressionType: "producer",
    compressionGzipLevel: -1,
    compressionZstdLevel: 3,
    compressionValidationEnable: true,
    confluentKeySchemaValidation: false,
    confluentValueSchemaValidation: false,
    messageTimestampType: "CreateTime",
    messageTimestampBeforeMaxMs: Number.MAX_SAFE_INTEGER,
    messageTimestampAfterMaxMs: 3_600_000,
    minInsyncReplicas: -1,
    flushPolicy: { kind: "os" },
    indexIntervalBytes: 4096,
    uncleanLeaderElectionEnable: false,
    errorsDeadletterqueueGroupEnable: false,
    mirrorSource: "",
    mirrorSyncedMs: -1,
    mirrorFirstEpoch: -1,
    mirrorError: "",
    mirrorDefaultRetentionMs: -1,
    mirrorEndOffsets: "",
    leaderReplicationThrottledReplicas: [],
    followerReplicationThrottledReplicas: [],
  });
});

test("flush.messages and flush.ms make a weaker flush policy stricter, and flush.policy wins over them", () => {
  const os = testConfig({ logFlushPolicy: { kind: "os" } });
  const policy = (overrides: Record<string, string>) => topicSettings(os, new Map(Object.entries(overrides))).flushPolicy.kind;
  expect(policy({ "flush.messages": "1" })).toBe("commit");
  expect(policy({ "flush.messages": "2" })).toBe("commit");
  expect(policy({ "flush.messages": "9223372036854775807" })).toBe("os");
  expect(policy({ "flush.ms": "1000" })).toBe("interval");
  const withClusterDefault = (flushPolicy: string) =>
    topicSettings(os, mergeTopicSettings(new Map([["flush.policy", flushPolicy]]), new Map([["flush.ms", "1000"]]))).flushPolicy;
  expect(withClusterDefault("commit")).toEqual({ kind: "commit" });
  expect(withClusterDefault("interval:5000")).toEqual({ kind: "interval", ms: 1000 });
  expect(policy({ "flush.messages": "1", "flush.policy": "interval:5" })).toBe("interval");
});

test("message.timestamp.difference.max.ms limits timestamps in each direction that has no setting of its own", () => {
  const own = new Map([
    ["message.timestamp.difference.max.ms", "5000"],
    ["message.timestamp.after.max.ms", "9000"],
  ]);
  expect(topicSettings(testConfig({}), own)).toMatchObject({ messageTimestampBeforeMaxMs: 5000, messageTimestampAfterMaxMs: 9000 });
});

describe("topic settings are checked before they are stored", () => {
  test.each([
    ["retention.ms", "0"],
    ["retention.ms", "-1"],
    ["retention.bytes", "-1"],
    ["segment.bytes", "1024"],
    ["max.message.bytes", "67108864"],
    ["segment.ms", "1"],
    ["min.insync.replicas", "1"],
    ["flush.policy", "interval:10"],
    ["message.timestamp.type", "LogAppendTime"],
    ["cleanup.policy", "delete"],
    ["cleanup.policy", "compact"],
    ["cleanup.policy", "compact, delete"],
    ["compression.type", "producer"],
    ["compression.type", "uncompressed"],
    ["compression.type", "zstd"],
    ["remote.storage.enable", "true"],
    ["min.cleanable.dirty.ratio", "1"],
    ["compression.gzip.level", "9"],
    ["follower.replication.throttled.replicas", "0:1,1:2"],
    ["follower.replication.throttled.replicas", ""],
    ["leader.replication.throttled.replicas", "*"],
    ["retention.ms", "9223372036854775807"],
  ])("%s=%s is accepted", (name, value) => {
    expect(refusal(() => checkTopicConfig(name, value))).toBe("accepted");
  });

  test.each([
    ["retention.ms", "-2", "retention.ms=-2 must be a whole number from -1 (for ever) to 9223372036854775807"],
    ["retention.bytes", "-2", "from -1 (no limit)"],
    ["segment.bytes", "1023", "from 1024 to 2147483647"],
    ["segment.bytes", "2147483648", "from 1024 to 2147483647"],
    ["max.message.bytes", "67108865", "from 0 to 67108864"],
    ["segment.ms", "0", "from 1 to"],
    ["min.insync.replicas", "0", "except 0"],
    ["message.timestamp.type", "Whenever", "must be one of CreateTime, LogAppendTime"],
    ["cleanup.policy", "compacted", "must be delete, compact, both, or empty"],
    ["compression.type", "none", "must be one of producer, uncompressed, gzip, snappy, lz4, zstd"],
    ["min.cleanable.dirty.ratio", "1.01", "a number from 0 to 1"],
    ["local.retention.ms", "-3", "from -2 (as retention.ms)"],
    ["preallocate", "1", "must be true or false"],
    ["leader.replication.throttled.replicas", "1", "partition:broker pairs separated by commas"],
    ["leader.replication.throttled.replicas", "0:1,*", "partition:broker pairs separated by commas"],
    ["compression.gzip.level", "0", "except 0"],
    ["retention.mss", "1", 'Topics have no setting "retention.mss"; did you mean retention.ms?'],
    ["log.segment.bytes", "1", "the topic setting is called segment.bytes"],
    [
      "log.retention.ms",
      "1",
      'Topics have no setting "log.retention.ms"; that is the name of the node setting, and the topic setting is called retention.ms',
    ],
    ["constructor", "1", 'Topics have no setting "constructor"'],
  ])("%s=%s is refused", (name, value, text) => {
    const message = refusal(() => checkTopicConfig(name, value));
    expect(message).toMatch(/^INVALID_CONFIG: /);
    expect(message).toContain(text);
  });

  test.each(["segment.ms", "log.roll.ms"])("%s is refused for one broker, with where it can be set", (name) => {
    expect(refusal(() => checkBrokerConfig(name, "1"))).toBe(
      `INVALID_CONFIG: "${name}" cannot be set for one broker: set segment.ms for a topic, or log.roll.ms for all brokers together`,
    );
  });

  test("the defaults of settings without effect are valid values", () => {
    for (const [name, setting] of inertTopicSettings)
      expect(refusal(() => checkTopicConfig(name, setting.format(setting.default)))).toBe("accepted");
  });
});

test("the description of a topic has its own values, those of the node, the defaults, and settings without effect", () => {
  const rows = new Map(
    describeTopicConfig(
      testConfig({ logSegmentBytes: 2048 }),
      new Map([
        ["retention.ms", "5"],
        ["flush.ms", "9"],
      ]),
    ).map((row) => [row.name, row]),
  );
  expect([...rows.keys()].sort()).toEqual(topicConfigNames().sort());
  expect(rows.get("retention.ms")).toMatchObject({
    value: "5",
    source: pb.ConfigSource.SOURCE_TOPIC,
    withoutEffect: false,
    valueType: 5,
    readOnly: false,
  });
  expect(rows.get("segment.bytes")).toMatchObject({ value: "2048", source: pb.ConfigSource.SOURCE_STATIC, valueType: 3 });
  expect(rows.get("cleanup.policy")).toMatchObject({
    value: "delete",
    source: pb.ConfigSource.SOURCE_DEFAULT,
    withoutEffect: false,
    valueType: 7,
  });
  expect(rows.get("flush.ms")).toMatchObject({ value: "9", source: pb.ConfigSource.SOURCE_TOPIC, withoutEffect: true });
  expect(rows.get("flush.policy")).toMatchObject({ value: "commit", source: pb.ConfigSource.SOURCE_DEFAULT });
});

test("flush.messages=1 is shown as what it does", () => {
  const rows = new Map(
    describeTopicConfig(testConfig({ logFlushPolicy: { kind: "os" } }), new Map([["flush.messages", "1"]])).map((row) => [row.name, row]),
  );
  expect(rows.get("flush.messages")).toMatchObject({ withoutEffect: false });
  expect(rows.get("flush.policy")).toMatchObject({ value: "commit", source: pb.ConfigSource.SOURCE_TOPIC });
});

test("the description of a node names the source of each value and includes durations in other units", () => {
  const rows = new Map(describeNodeConfig(loadNodeConfig({ flags: { "log.retention.minutes": "90" } })).map((row) => [row.name, row]));
  expect(rows.get("log.retention.ms")).toMatchObject({ value: "5400000", source: pb.ConfigSource.SOURCE_STATIC, readOnly: true });
  expect(rows.get("log.retention.minutes")?.value).toBe("90");
  expect(rows.get("log.retention.hours")?.value).toBeUndefined();
  expect(rows.get("log.roll.hours")?.value).toBe("168");
  expect(rows.get("num.partitions")).toMatchObject({ value: "1", source: pb.ConfigSource.SOURCE_DEFAULT });
});

test("every value in the description of a topic can be set", () => {
  for (const { name, value } of describeTopicConfig(node, new Map())) {
    expect(topicSetting(name)).toBeDefined();
    if (value !== undefined) expect(refusal(() => checkTopicConfig(name, value))).toBe("accepted");
  }
});

test.each(["a", "a".repeat(249), "A.b_c-9", "__proto__", "constructor", "..."])("%s is a topic name", (name) => {
  expect(refusal(() => checkTopicName(name))).toBe("accepted");
});

test.each([
  ["", "is empty"],
  [".", "directory"],
  ["..", "directory"],
  ["a".repeat(250), "has 250 characters, the limit is 249"],
  ["a b", 'contains " "'],
  ["a/b", 'contains "/"'],
  ["ä", 'contains "ä"'],
  ["a\n", 'contains "\\n"'],
  ["__cluster_metadata", "log of the controllers"],
])("%j is no topic name", (name, text) => {
  const message = refusal(() => checkTopicName(name));
  expect(message).toMatch(/^INVALID_TOPIC_EXCEPTION: /);
  expect(message).toContain(text);
});
