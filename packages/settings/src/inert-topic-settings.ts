import { bool, int, long, oneOf, string } from "./setting-types.ts";
import type { Setting } from "./setting.ts";

const unlimited = Number.MAX_SAFE_INTEGER;

const TOPIC_NAME_STRATEGY = "io.confluent.kafka.serializers.subject.TopicNameStrategy";

function subjectNameStrategy(part: "key" | "value"): Setting<string> {
  return oneOf([TOPIC_NAME_STRATEGY], {
    default: TOPIC_NAME_STRATEGY,
    refused: `RecordNameStrategy and TopicRecordNameStrategy are not supported, because the broker does not parse schemas; register the schemas under <topic>-${part} too, where they keep their ids`,
    doc: `How confluent.${part}.schema.validation finds the subject. Only the subject <topic>-${part} is supported.`,
  });
}

/**
 * Kafka's topic settings that have no effect in Ottla. Their values are checked, stored and shown, because tools set and read them. Some
 * accept only the value that matches what Ottla does: another one is refused, because users would rely on it. The exceptions are
 * flush.messages, flush.ms and message.timestamp.difference.max.ms: they protect data, so `topicSettings` translates them into settings
 * that have an effect.
 */
export const inertTopicSettings: ReadonlyMap<string, Setting<unknown>> = new Map<string, Setting<unknown>>(
  Object.entries({
    "compression.lz4.level": int({ default: 9, min: 1, max: 17, doc: "The lz4 level. Ottla's lz4 library has only one level." }),
    "confluent.key.subject.name.strategy": subjectNameStrategy("key"),
    "confluent.value.subject.name.strategy": subjectNameStrategy("value"),
    "file.delete.delay.ms": long({ default: 60_000, doc: "Delay before a removed segment's file is deleted." }),
    "flush.messages": long({ default: unlimited, min: 1, doc: "Any limit means flush.policy=commit, unless the topic sets flush.policy." }),
    "flush.ms": long({
      default: unlimited,
      doc: "Tightens a weaker policy to flush.policy=interval:<ms>, unless the topic sets flush.policy.",
    }),
    "internal.segment.bytes": int({
      default: 1_073_741_824,
      min: 1,
      doc: "Allows small segments in Kafka's own tests. Ottla does not need it: segment.bytes may be as low as 1024.",
    }),
    "max.decompressed.message.bytes": int({
      default: 2_147_483_639,
      min: 1,
      max: 2_147_483_639,
      doc: "The maximum size of a decompressed batch. In Ottla the limit is always 64 MiB.",
    }),
    "message.downconversion.enable": bool({ default: true, doc: "Conversion to old record formats." }),
    "message.format.version": string({ default: "3.0-IV1", allowEmpty: false, doc: "The record format. Ottla always uses version 2." }),
    "message.timestamp.difference.max.ms": long({
      default: unlimited,
      doc: "Lowers message.timestamp.before.max.ms and message.timestamp.after.max.ms, unless they are set.",
    }),
    preallocate: bool({ default: false, doc: "Allocation of segment files in advance." }),
    "remote.copy.lag.bytes": long({ default: -1, min: -1, doc: "Bytes that are not yet copied to tiered storage." }),
    "remote.copy.lag.ms": long({ default: 0, min: -1, doc: "Delay before a segment is copied to tiered storage." }),
    "remote.log.copy.disable": bool({
      default: false,
      doc: "Stops the copying to tiered storage. In Ottla the backup copies every topic.",
    }),
    "segment.index.bytes": int({ default: 10_485_760, min: 4, doc: "The size of an index file." }),
    "segment.jitter.ms": long({ default: 0, doc: "Random part of segment.ms." }),
  }),
);
