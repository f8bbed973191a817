import type { AdminResult } from "../api.ts";
import { count, durationText, plural } from "../format.ts";
import { memberName } from "./group-words.ts";

/** Describes one event of a group's history as a sentence. */
export function describeGroupEvent({
  kind,
  instanceId,
  clientId,
  clientHost,
  reason,
  members,
  moved,
  idleMs,
}: AdminResult<"groupHistory">[number]): string {
  const who = memberName({ instanceId, clientId, clientHost });
  const why = reason === "" ? "" : `: ${reason}`;
  switch (kind) {
    case "joined":
      return `${who} joined${why}`;
    case "left":
      return `${who} left${why}`;
    case "timed-out":
      return `${who} sent no heartbeat in time${why}`;
    case "too-slow":
      return `${who} did not revoke its partitions in time${why}`;
    case "replaced":
      return `${who} was replaced by another process${why}`;
    case "subscribed":
      return `${who} changed its subscription${why}`;
    case "topics-changed":
      return `The partitions of the subscribed topics changed${why}`;
    case "rebalanced":
      return `${members === 1 ? "1 member has" : `${plural(members, "member")} share`} the partitions; ${moved === 0 ? "none" : count(moved)} moved${moved === 0 || idleMs === 0 ? "" : `, and were not consumed for up to ${durationText(idleMs)}`}`;
    case "administered":
      return `An administrator changed the group${why}`;
    default:
      return reason;
  }
}
