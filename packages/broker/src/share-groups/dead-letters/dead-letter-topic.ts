import type { ClusterImage, Topic } from "@ottla/metadata";
import { ProtocolError } from "@ottla/protocol";
import type { NodeConfig } from "@ottla/settings";
import { effectiveSettings } from "../../partition/settings.ts";

/**
 * Checks that the name of a dead-letter topic has the configured prefix, as Kafka does. The broker writes dead letters with its own
 * permissions, so without this check and the topic's errors.deadletterqueue.group.enable a client could write into any topic.
 * @throws ProtocolError POLICY_VIOLATION
 */
export function requireDeadLetterName({ errorsDeadletterqueueTopicNamePrefix: prefix }: NodeConfig, name: string): void {
  if (!name.startsWith("__") && name.startsWith(prefix)) return;
  throw new ProtocolError(
    "POLICY_VIOLATION",
    `"${name}" cannot be a dead-letter topic: its name must begin with "${prefix}" (errors.deadletterqueue.topic.name.prefix), and not with "__"`,
  );
}

/** Finds the dead-letter topic of a share group, and checks that it accepts dead letters.
 * @param name errors.deadletterqueue.topic.name of the group
 * @throws ProtocolError UNKNOWN_TOPIC_OR_PARTITION, or POLICY_VIOLATION with what has to be changed */
export function deadLetterTopic(config: NodeConfig, image: ClusterImage, name: string): Topic {
  requireDeadLetterName(config, name);
  const topic = image.topicByName(name);
  if (!topic) throw new ProtocolError("UNKNOWN_TOPIC_OR_PARTITION", `There is no dead-letter topic "${name}": create it`);
  if (!effectiveSettings(config, image, topic).errorsDeadletterqueueGroupEnable)
    throw new ProtocolError(
      "POLICY_VIOLATION",
      `Topic "${name}" does not accept dead letters: set errors.deadletterqueue.group.enable=true for it`,
    );
  return topic;
}
