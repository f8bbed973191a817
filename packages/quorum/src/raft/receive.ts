import { sendWithTerm, type Core } from "./core.ts";
import { becomeFollower, onVoteReply, onVoteRequest } from "./election.ts";
import { onAppendRequest } from "./follower.ts";
import { onAppendReply } from "./replication.ts";
import { onSuspended } from "./suspension.ts";
import { onTimeoutNow } from "./transfer.ts";
import type { Message, Voter } from "./types.ts";

/**
 * Handles a message. Requests are answered even if the sender is not a known voter, because this node may not know the newest voters yet.
 * Replies count only from voters. A node is `suspended` once it is known to have lost entries that it had acknowledged; it then ignores all
 * messages.
 */
export function receive(core: Core, from: Voter, message: Message): void {
  if (from.nodeId === core.self.nodeId || core.suspended) return;
  if (message.term > core.term && provesTerm(message)) becomeFollower(core, message.term, null);
  if (message.term < core.term) return rejectOldTerm(core, from, message);
  switch (message.kind) {
    case "vote-request":
      return onVoteRequest(core, from, message);
    case "vote-reply":
      return onVoteReply(core, from, message);
    case "append-request":
      return onAppendRequest(core, from, message);
    case "append-reply":
      return core.role === "leader" ? onAppendReply(core, from, message) : undefined;
    case "timeout-now":
      return onTimeoutNow(core, message);
    case "suspended":
      return onSuspended(core, message);
  }
}

/** Answers a request from an older term with the current one. Replies from an older term are ignored. */
function rejectOldTerm(core: Core, from: Voter, message: Message): void {
  const { term } = core;
  if (message.kind === "append-request") {
    // The sender may lead the current term too, and rounds start again in each term. An echo would confirm a round that never arrived.
    sendWithTerm(core, from, { kind: "append-reply", term, success: false, matchIndex: 0, round: 0 });
  } else if (message.kind === "vote-request") {
    sendWithTerm(core, from, { kind: "vote-reply", term, preVote: message.preVote, granted: false });
  }
}

/** Whether the message proves that its term has begun. A pre-vote request, or a granted pre-vote, names a future term. */
function provesTerm(message: Message): boolean {
  if (message.kind === "vote-request") return !message.preVote;
  if (message.kind === "vote-reply") return !(message.preVote && message.granted);
  return true;
}
