import { UUID_BYTES, uuidFromBytes } from "@ottla/protocol";
import { expect, test } from "vitest";
import type { Topic } from "../side.ts";
import { differingSettings, leftOutDefaults } from "./settings.ts";

type Settings = Record<string, string>;

function topic({ explicit = {}, defaults = {} }: { explicit?: Settings; defaults?: Settings }): Topic {
  const idBytes = new Uint8Array(UUID_BYTES).fill(1);
  const info = {
    name: "orders",
    id: uuidFromBytes(idBytes),
    idBytes,
    partitions: [],
    maxBatchBytes: 1,
    isCompacted: false,
    reportedEpoch: 0,
    inheritsDefaultRetention: false,
  };
  return { ...info, settings: new Map(Object.entries({ ...defaults, ...explicit })), explicit: Object.keys(explicit) };
}

test.each([
  "retention.ms",
  "max.compaction.lag.ms",
  "segment.ms",
  "compression.type",
  "message.timestamp.before.max.ms",
  "delayed.jobs.until.ms",
])("the source's default for %s is copied if it differs", (name) => {
  const source = topic({ defaults: { [name]: "1", "segment.bytes": "1024", "vendor.setting": "1" } });
  const target = topic({ defaults: { [name]: "2", "segment.bytes": "1024" } });
  expect(differingSettings(source, target)).toEqual([{ name, value: "1", whyLeftOut: null }]);
});

test.each(["min.insync.replicas", "local.retention.ms"])("the source's default for %s is reported, but not copied", (name) => {
  const [source, target] = [topic({ defaults: { [name]: "1" } }), topic({ defaults: { [name]: "2" } })];
  expect(differingSettings(source, target)).toEqual([]);
  expect(leftOutDefaults(source, target)).toEqual([`${name}=1`]);
});

test("a topic's own setting is copied even if it is the target's default, which may change", () => {
  const settings = { "segment.bytes": "1024" };
  expect(differingSettings(topic({ explicit: settings }), topic({ defaults: settings }))).toMatchObject([{ name: "segment.bytes" }]);
  expect(differingSettings(topic({ explicit: settings }), topic({ explicit: settings }))).toEqual([]);
});

test("a setting that the source has removed returns to its default, but the target keeps its tiering", () => {
  const source = topic({ defaults: { "segment.bytes": "1024", "remote.storage.enable": "false", "local.retention.ms": "-2" } });
  const target = topic({ explicit: { "segment.bytes": "2048", "remote.storage.enable": "true", "local.retention.ms": "1000" } });
  expect(differingSettings(source, target)).toEqual([{ name: "segment.bytes", value: "1024", whyLeftOut: null }]);
});

test.each([
  ["min.insync.replicas", "replication factor"],
  ["flush.messages", "durability"],
  ["unclean.leader.election.enable", "durability"],
  ["leader.replication.throttled.replicas", "brokers of the source"],
])("%s is left out, with the reason", (name, why) => {
  expect(differingSettings(topic({ explicit: { [name]: "1" } }), topic({}))).toMatchObject([
    { name, whyLeftOut: expect.stringContaining(why) },
  ]);
});

test("the mirror.* settings of a source topic that was once a mirror itself are not copied", () => {
  expect(differingSettings(topic({ explicit: { "mirror.end.offsets": "7" } }), topic({}))).toEqual([]);
});

test("Kafka's largest 64-bit value and Ottla's largest safe integer count as the same setting value", () => {
  const source = topic({ explicit: { "max.compaction.lag.ms": "9223372036854775807" } });
  expect(differingSettings(source, topic({ explicit: { "max.compaction.lag.ms": `${Number.MAX_SAFE_INTEGER}` } }))).toEqual([]);
});
