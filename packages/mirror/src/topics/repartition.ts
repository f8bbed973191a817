import { ownerOfStreamTopic } from "@ottla/protocol";
import { asBuffer } from "@ottla/runtime";
import { recordsOfTopic } from "../records/decode.ts";
import type { Side, Topic } from "../side.ts";

const OF_KAFKA_STREAMS = /-(?:repartition|subscription-(?:registration|response).*-topic)$/i;

/**
 * Whether the topic is a repartition topic. A stream application deletes the records of such a topic once it has processed them, so the
 * mirror may skip records that were deleted before it could copy them.
 */
export async function isRepartitionTopic(side: Side, { name, settings }: Topic): Promise<boolean> {
  if (settings.get("retention.ms") !== "-1" || settings.get("cleanup.policy") !== "delete") return false;
  if (OF_KAFKA_STREAMS.test(name)) return true;
  // An application of @ottla/streams lists its internal topics in its "program" topic (docs/internals/formats/streams.md).
  for (const other of side.topicNames) {
    const program = ownerOfStreamTopic(other, "program");
    if (program === null || !name.startsWith(`${program}-`)) continue;
    for await (const { key } of recordsOfTopic(side, other)) if (key !== null && asBuffer(key).toString() === `@topic/${name}`) return true;
  }
  return false;
}
