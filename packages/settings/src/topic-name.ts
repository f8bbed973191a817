import { ProtocolError } from "@ottla/protocol";

const maxLength = 249;

/** Kafka's name for the log of the controllers. */
export const METADATA_TOPIC = "__cluster_metadata";

const internalTopics: ReadonlySet<string> = new Set(["__consumer_offsets", "__transaction_state", "__share_group_state"]);

/**
 * Whether the name belongs to a topic in which Kafka's brokers keep their own state. Kafka's clients leave such topics out when they list
 * or copy topics. In Ottla the controllers keep that state.
 */
export function isInternalTopic(name: string): boolean {
  return internalTopics.has(name);
}

/** @throws ProtocolError INVALID_TOPIC_EXCEPTION */
export function checkTopicName(name: string): void {
  if (name === METADATA_TOPIC)
    throw new ProtocolError("INVALID_TOPIC_EXCEPTION", `"${name}" is reserved for the log of the controllers and cannot be a topic name`);
  const fault =
    name === ""
      ? "is empty"
      : name === "." || name === ".."
        ? "is a special directory name"
        : name.length > maxLength
          ? `has ${name.length} characters, the limit is ${maxLength}`
          : /^[A-Za-z0-9._-]+$/.test(name)
            ? null
            : `contains ${JSON.stringify(/[^A-Za-z0-9._-]/u.exec(name)?.[0])}`;
  if (fault === null) return;
  const shown = name.length > 80 ? `${name.slice(0, 80)}…` : name;
  throw new ProtocolError(
    "INVALID_TOPIC_EXCEPTION",
    `Topic name ${JSON.stringify(shown)} ${fault}: a name is 1 to ${maxLength} of the characters A-Z a-z 0-9 . _ -, and neither "." nor ".."`,
  );
}
