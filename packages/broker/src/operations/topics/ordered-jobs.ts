import type { Topic } from "@ottla/metadata";
import { ottlaCommand, ProtocolError } from "@ottla/protocol";
import { askLeaders } from "../../membership/ask-leaders.ts";
import { LATEST } from "../../partition/reading/list-offsets.ts";
import { READ_COMMITTED } from "../../partition/reading/readable.ts";
import type { Components } from "../components.ts";
import type { RequestContext } from "../context.ts";
import { relay } from "../relay.ts";

const GROUPS_NAMED_MAX = 5;

/**
 * Checks that added partitions cannot break the order of waiting jobs: the new jobs of a key may go to another partition, and overtake its
 * older ones. The controllers cannot check this alone, because only the leaders know of jobs that a group has not fetched yet.
 * @returns the error POLICY_VIOLATION, or null if the partitions may be added
 */
export async function orderedJobsError(
  components: Components<"access" | "askBroker" | "clock" | "controllerLink" | "image">,
  context: RequestContext,
  topic: Topic,
  howToForce: string,
): Promise<ProtocolError | null> {
  const command = { topicId: topic.idBytes, partition: undefined, orderedOnly: true, overdueUntilMs: 0 };
  const { backlogs } = await relay(components, context, "readShareBacklogs", command).catch((error: unknown) => {
    // The topic was just deleted, or the active controller has yet to be upgraded.
    if (error instanceof ProtocolError && ["UNKNOWN_TOPIC_ID", "UNSUPPORTED_VERSION"].includes(error.error)) return { backlogs: [] };
    throw error;
  });
  const queries = backlogs.flatMap(({ progress, startOffset }) =>
    progress ? { group: progress.group, log: { topicId: topic.id, partition: progress.partition }, atOffset: startOffset } : [],
  );
  // The offset is -1 if only transaction markers and aborted records follow.
  const firstJobs = await askLeaders(components, queries, { timestamp: LATEST, isolation: READ_COMMITTED }, context.signal);
  const withJobs = queries.filter((query) => (firstJobs.get(query) ?? -1) >= 0);
  const unanswered = queries.find((query) => !firstJobs.has(query));
  const blocking = withJobs.length > 0 || unanswered === undefined ? withJobs : [unanswered];
  const [first] = blocking;
  if (first === undefined) return null;
  const groups = [...new Set(blocking.map(({ group }) => `share group "${group}"`))];
  const named = `${groups.slice(0, GROUPS_NAMED_MAX).join(", ")}${groups.length > GROUPS_NAMED_MAX ? ` and ${groups.length - GROUPS_NAMED_MAX} more` : ""}`;
  const state =
    withJobs.length > 0
      ? `${named} ${groups.length > 1 ? "have" : "has"} share.order=key and unfinished jobs there`
      : `${named} has share.order=key and may have unfinished jobs there (the leader of partition ${first.log.partition} did not respond)`;
  return new ProtocolError(
    "POLICY_VIOLATION",
    `Cannot add partitions to topic "${topic.name}": ${state}. New jobs could go to another partition, and run before older jobs with their key. Pause the producers until ${ottlaCommand("group describe", [first.group])} shows no jobs left, or delete the group if it is unused. To give up the order of the waiting jobs, ${howToForce}`,
  );
}
