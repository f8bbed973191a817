import type { Topic } from "@ottla/metadata";
import { ottlaCommand, ownerOfStreamTopic, ProtocolError, streamStateOf, uuidFromBytes } from "@ottla/protocol";
import type { Components } from "../components.ts";
import type { RequestContext } from "../context.ts";
import { describeMember } from "../groups/groups.ts";
import { relay } from "../relay.ts";

/**
 * Checks that added partitions cannot end a stream application. It keeps the state of a key with the key's partition, and does not start
 * once keys go to other partitions. Its committed offsets tell whether it has such state for a topic, even while it is stopped.
 * @returns the error POLICY_VIOLATION, or null if the partitions may be added
 */
export async function streamStateError(
  components: Components<"access" | "clock" | "controllerLink" | "image">,
  context: RequestContext,
  topic: Topic,
  howToForce: string,
): Promise<ProtocolError | null> {
  // Each application with state has a topic `ID-program`, so the other groups need not be looked at.
  const ids = Array.from(components.image.topics()).flatMap(({ name }) => ownerOfStreamTopic(name, "program") || []);
  const affected = await Promise.all(
    ids.map(async (group) => {
      const { offsets } = await relay(components, context, "fetchOffsets", { group, partitions: [], forLag: undefined });
      const ofTopic = offsets.filter(({ topicId }) => uuidFromBytes(topicId) === topic.id);
      if (ofTopic.every(({ metadata }) => streamStateOf(metadata, "partition") === null)) return [];
      // The offsets may be left from an earlier version of the application, which read this topic. Only the subscriptions of running
      // members can show that it no longer does.
      const [described] = (await relay(components, context, "describeGroups", { groups: [group] })).groups;
      const read = (described?.members ?? []).map((member) => describeMember(components, member, described?.group?.protocol ?? "").topics);
      return read.length > 0 && read.every((topics) => topics.length > 0 && !topics.includes(topic.name)) ? [] : [group];
    }),
  );
  const [first, ...others] = affected.flat().sort();
  if (first === undefined) return null;
  const named =
    others.length === 0 ? `stream application "${first}" keeps` : `stream application "${first}" and ${others.length} more keep`;
  return new ProtocolError(
    "POLICY_VIOLATION",
    `Cannot add partitions to topic "${topic.name}": ${named} state for each of its partitions, and could not continue once keys go to other partitions. If the topic still has all records that the application needs, stop the application and run ${ottlaCommand("streams reset", [first])} first. If it no longer reads the topic, or to add the partitions anyway, ${howToForce}`,
  );
}
