import { requiredRights } from "@ottla/metadata";
import type { pb } from "@ottla/protocol";
import { requireRight } from "../../access/checks.ts";
import type { BrokerParts, RequestContext } from "../context.ts";
import { relay } from "../relay.ts";
import { requireShareGroups } from "./require-share-groups.ts";

/** Checks the ACLs for the heartbeat of a share group's member, and relays it to the controllers.
 * @throws ProtocolError UNSUPPORTED_VERSION if metadata.version is too low for share groups;
 * GROUP_AUTHORIZATION_FAILED, TOPIC_AUTHORIZATION_FAILED, and the errors that the controllers return */
export async function shareHeartbeat(
  parts: BrokerParts,
  context: RequestContext,
  call: pb.ShareHeartbeatCall,
): Promise<pb.ShareHeartbeatAnswer> {
  requireShareGroups(parts);
  requireRight(parts, context, requiredRights.shareHeartbeat, "group", call.group);
  for (const topic of call.topics) requireRight(parts, context, requiredRights.shareHeartbeat, "topic", topic);
  return relay(parts, context, "shareHeartbeat", call);
}
