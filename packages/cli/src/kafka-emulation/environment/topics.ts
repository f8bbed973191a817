import type { NewTopic } from "@ottla/client";
import { withoutCredentials } from "@ottla/protocol";
import { UsageError } from "../../exit-codes.ts";
import type { KafkaVariables } from "./kafka-variables.ts";

/**
 * Parses the topics to create at startup from `KAFKA_CREATE_TOPICS=orders:3:1,prices:1:1:compact`.
 * @param kafka the `KAFKA_…` environment variables. `take("create.topics")` returns the value of KAFKA_CREATE_TOPICS and hides that
 *   variable from the node
 * @throws UsageError for a malformed entry
 */
export function topicsToCreate(kafka: KafkaVariables): NewTopic[] {
  const separators = separatorsOf(kafka);
  return (kafka.take("create.topics") ?? "")
    .split(new RegExp(`[\\n${separators.replaceAll(/\W/g, "\\$&")}]`))
    .map((entry) => entry.trim())
    .filter((entry) => entry !== "")
    .map((entry) => {
      // Matches name[:partitions[:replicas]][:cleanup.policy].
      const match = /^([\w.-]+)(?::(\d+))?(?::(\d+))?(?::(compact|delete|compact,delete|delete,compact))?$/.exec(
        entry.replaceAll(/\s*:\s*/g, ":"),
      );
      if (match === null)
        throw new UsageError(
          `KAFKA_CREATE_TOPICS has the entry "${withoutCredentials(entry)}"; write name:partitions:replicas, such as orders:3:1, or orders:3:1:compact`,
        );
      const [, name = "", partitions = "1", replicas = "1", policy] = match;
      return {
        name,
        partitions: Number(partitions),
        replicationFactor: Number(replicas),
        ...(policy === undefined ? {} : { configs: { "cleanup.policy": policy } }),
      };
    });
}

/** The characters that separate entries, beside the end of a line. */
function separatorsOf(kafka: KafkaVariables): string {
  // The raw variable is read because the separator may be a space, which `kafka.take` would trim. `take` only removes the variable here.
  const written = kafka.env[kafka.variableOf("create.topics.separator")] ?? "";
  kafka.take("create.topics.separator");
  // The manual of the Docker image wurstmeister/kafka writes a line break as a shell does: $'\n'. That text is dropped: line breaks always
  // separate entries.
  return written === "" ? "," : written.replace("$'\\n'", "");
}
