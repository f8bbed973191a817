import { ProtocolError } from "@ottla/protocol";

/** Both the broker that gets a request and the active controller check this, so that the setting protects in either role. */
export function requireTopicDeletion({
  nodeId,
  deleteTopicEnable,
}: {
  readonly nodeId: number;
  readonly deleteTopicEnable: boolean;
}): void {
  if (deleteTopicEnable) return;
  throw new ProtocolError(
    "TOPIC_DELETION_DISABLED",
    `Cannot delete topics: node ${nodeId} has delete.topic.enable=false; to allow it, restart the nodes without that setting`,
  );
}
