import { kafka, type pb } from "@ottla/protocol";
import { defineApi, type KafkaComponents, type KafkaRequest } from "../../api.ts";
import { countErrorAndGetCode } from "../response-errors.ts";
import { groupContext, groupErrorName } from "./group-errors.ts";
import { isCoordinatorFor } from "./find-coordinator.ts";

/** Kafka's names, by `pb.GroupType`. */
const types = ["classic", "consumer", "share"];
/**
 * Kafka's names, by `pb.GroupState`. Controllers of Ottla's first version send state 0, which maps to Empty because their groups have no
 * members.
 */
const states = ["Empty", "Empty", "PreparingRebalance", "CompletingRebalance", "Reconciling", "Stable"];

export function stateName(state: pb.GroupState): string {
  return states[state] ?? "Empty";
}

export const listGroups = defineApi<kafka.ListGroupsRequest, kafka.ListGroupsResponse>({
  api: kafka.apis.listGroups,
  versions: [0, 5],
  handle,
});

/** Lists the groups that this broker coordinates. Clients ask every broker and merge the lists. */
async function handle(
  { operations, components, metrics }: KafkaComponents,
  { version, context, body: { statesFilter, typesFilter } }: KafkaRequest<kafka.ListGroupsRequest>,
): Promise<kafka.ListGroupsResponse> {
  const isCoordinatedHere = isCoordinatorFor(components, context);
  try {
    // The controllers know all groups, so the broker relays the request to them.
    const { groups } = await operations.call("listGroups", groupContext(components, context), { withEmptyId: false });
    const listed = groups.map(({ group: groupId, type, state, protocolType }) => ({
      groupId,
      protocolType,
      groupState: stateName(state),
      groupType: types[type] ?? "unknown",
    }));
    const matchesFilters = ({ groupState, groupType }: (typeof listed)[number]): boolean =>
      matchesFilter(statesFilter, groupState) && matchesFilter(typesFilter, groupType);
    return { errorCode: 0, groups: listed.filter((group) => isCoordinatedHere(group.groupId) && matchesFilters(group)) };
  } catch (cause) {
    const reason = groupErrorName(cause);
    // The request names no group whose coordinator the client could look for. On COORDINATOR_NOT_AVAILABLE clients retry with this broker.
    const error = reason === "NOT_COORDINATOR" ? "COORDINATOR_NOT_AVAILABLE" : reason;
    return { errorCode: countErrorAndGetCode(metrics, "ListGroups", version, error), groups: [] };
  }
}

function matchesFilter(filter: readonly string[], what: string): boolean {
  return filter.length === 0 || filter.some((each) => each.toLowerCase() === what.toLowerCase());
}
