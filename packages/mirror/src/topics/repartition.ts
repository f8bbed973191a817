import { ownerOfStreamTopic } from "@ottla/protocol";
import { asBuffer } from "@ottla/runtime";
import { recordsOfTopic } from "../records/decode.ts";
import type { Side, Topic } from "../side.ts";

const OF_KAFKA_STREAMS = /-(?:repartition|subscription-(?:registration|response).*-topic)$/i;

/** Whether this is a repartition topic. A stream application deletes its records once it has processed them, so nobody misses them. */
export async function isRepartitionTopic(side: Side, { name, settings }: Topic): Promise<boolean> {
  if (settings.get("retention.ms") !== "-1" || settings.get("cleanup.policy") !== "delete") return false;
  if (OF_KAFKA_STREAMS.test(name)) return true;
  // @ottla/streams lists its own topics (docs/internals/formats/streams.md).
  for (const other of side.topicNames) {
    const program = ownerOfStreamTopic(other, "program");
    if (program === null || !name.startsWith(`${program}-`)) continue;
    for await (const { key } of recordsOfTopic(side, other)) if (key !== null && asBuffer(key).toString() === `@topic/${name}`) return true;
  }
  return false;
}
