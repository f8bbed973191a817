import { requiredRights } from "@ottla/metadata";
import { type ErrorName, kafka } from "@ottla/protocol";
import { clusterAuthorizationError } from "../../../../access/checks.ts";
import type { Components } from "../../../../operations/components.ts";
import { defineApi } from "../../api.ts";
import { checkItemCount } from "../limits.ts";
import { countErrorAndGetCode } from "../response-errors.ts";

const api = kafka.apis.alterReplicaLogDirs;

/** A broker has one log directory. As on a Kafka broker with one, a replica can be moved only to where it already is. */
export const alterReplicaLogDirs = defineApi({
  api,
  versions: [1, 2],
  handle({ components, metrics }, { version, context, body }) {
    const moves = body.dirs.flatMap(({ path, topics }) => topics.map(({ name, partitions }) => ({ path, name, partitions })));
    checkItemCount(api.name, moves, ({ partitions }) => partitions);
    const denied = clusterAuthorizationError(components, context, requiredRights.alterReplicaLogDirs);
    const results = moves.map(({ path, name, partitions }) => ({
      topicName: name,
      partitions: partitions.map((partitionIndex) => ({
        partitionIndex,
        errorCode: countErrorAndGetCode(metrics, api.name, version, denied?.error ?? resultOfMove(components, path, name, partitionIndex)),
      })),
    }));
    return { results };
  },
});

function resultOfMove(
  components: Components<"directory" | "image" | "partitions">,
  path: string,
  topicName: string,
  index: number,
): ErrorName {
  if (path !== components.directory.path) return "LOG_DIR_NOT_FOUND";
  const topic = components.image.topicByName(topicName);
  if (topic?.partitions[index] === undefined) return "UNKNOWN_TOPIC_OR_PARTITION";
  // kafka-reassign-partitions.sh retries after this error, until the reassignment has brought the replica to this broker.
  return components.partitions.get(topic.id, index) === undefined ? "REPLICA_NOT_AVAILABLE" : "NONE";
}
