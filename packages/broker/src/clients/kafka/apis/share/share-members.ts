import { requiredRights } from "@ottla/metadata";
import { ProtocolError } from "@ottla/protocol";
import { groupConfig } from "@ottla/settings";
import { requireRight } from "../../../../access/checks.ts";
import type { Components } from "../../../../operations/components.ts";
import type { RequestContext } from "../../../../operations/context.ts";
import type { ShareSessions } from "./share-sessions.ts";

/** The longest member id. Members choose their own ids, which are UUIDs. */
const MEMBER_ID_MAX = 36;

/** Checks that the client may read from this group, and that both ids are valid.
 * @throws ProtocolError GROUP_AUTHORIZATION_FAILED, INVALID_REQUEST */
export function checkMember(components: Components<"access" | "image">, context: RequestContext, group: string, member: string): void {
  requireRight(components, context, requiredRights.shareFetch, "group", group);
  if (group === "" || member === "" || member.length > MEMBER_ID_MAX)
    throw new ProtocolError(
      "INVALID_REQUEST",
      `A share consumer needs a group id and a member id of 1 to ${MEMBER_ID_MAX} characters; got group "${group}" and member "${member.slice(0, 50)}"`,
    );
}

/**
 * Closes a member's session and releases its records. As in Kafka, this counts as a failed delivery, because the application may be closing
 * its consumer after an exception.
 */
export function endSession(sessions: ShareSessions, { shareGroups }: Components<"shareGroups">, group: string, member: string): void {
  sessions.close(group, member);
  shareGroups.leave(group, member, { countsAsDelivery: true });
}

/** How long the lock on a record lasts in a group. */
export function lockDurationMs({ config, image }: Components<"config" | "image">, group: string): number {
  return groupConfig(config, image.groupConfigs(group)).shareRecordLockDurationMs;
}
