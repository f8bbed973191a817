import { requiredRights } from "@ottla/metadata";
import type { pb } from "@ottla/protocol";
import { requireRight } from "../../access/checks.ts";
import type { Components } from "../components.ts";
import type { RequestContext } from "../context.ts";
import { relay } from "../relay.ts";

/** Checks the ACLs for the heartbeat of a share group's member, and relays it to the controllers.
 * @throws ProtocolError GROUP_AUTHORIZATION_FAILED, TOPIC_AUTHORIZATION_FAILED, and the errors that the controllers return */
export async function shareHeartbeat(
  components: Components<"access" | "clock" | "controllerLink" | "image">,
  context: RequestContext,
  call: pb.ShareHeartbeatCall,
): Promise<pb.ShareHeartbeatAnswer> {
  requireRight(components, context, requiredRights.shareHeartbeat, "group", call.group);
  for (const topic of call.topics) requireRight(components, context, requiredRights.shareHeartbeat, "topic", topic);
  return relay(components, context, "shareHeartbeat", call);
}
