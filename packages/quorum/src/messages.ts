import { pb, ProtocolError, uuidFromBytes, uuidToBytes, type Uuid } from "@ottla/protocol";
import type { Entry, Message, Voters } from "./raft/index.ts";

/** Encodes a Raft message as protobuf, for the stream to another controller. */
export function encodeMessage(message: Message): Uint8Array {
  return pb.RaftMessage.encode({ term: message.term, message: messageToProto(message) });
}

/** @throws ProtocolError INVALID_REQUEST */
export function decodeMessage({ term, message }: pb.RaftMessage): Message {
  switch (message.case) {
    case "voteRequest": {
      const { preVote, lastIndex, lastTerm } = message.value;
      return { kind: "vote-request", term, preVote, last: { index: lastIndex, term: lastTerm } };
    }
    case "voteReply":
      return { kind: "vote-reply", term, preVote: message.value.preVote, granted: message.value.granted };
    case "appendRequest": {
      // `round` numbers the leader's heartbeats. The reply echoes it, which confirms the leadership (ReadIndex).
      const { previousIndex, previousTerm, commitIndex, round, entries } = message.value;
      requireOrder(term, message.value);
      const previous = { index: previousIndex, term: previousTerm };
      return { kind: "append-request", term, previous, commitIndex, round, entries: entries.map(decodeEntry) };
    }
    case "appendReply": {
      const { success, matchIndex, round } = message.value;
      return { kind: "append-reply", term, success, matchIndex, round };
    }
    case "timeoutNow":
      return { kind: "timeout-now", term, last: { index: message.value.lastIndex, term: message.value.lastTerm } };
    case "suspended":
      // The leader tells a voter that has lost acknowledged entries to stop voting and acknowledging.
      return { kind: "suspended", term, matchIndex: message.value.matchIndex };
    default:
      throw new ProtocolError("INVALID_REQUEST", `Cannot read a Raft message of term ${term}: its type is unknown`);
  }
}

/** Encodes the new voters of an entry that changes the membership. The log stores them beside the entry's data. */
export function encodeVoters(voters: Voters): Uint8Array {
  return pb.RaftVoters.encode(votersToProto(voters));
}

/** @throws ProtocolError INVALID_REQUEST */
export function decodeVoters(bytes: Uint8Array): Voters {
  return votersFromProto(pb.RaftVoters.decode(bytes));
}

function decodeEntry({ index, term, data, voters }: pb.RaftEntry): Entry {
  return { index, term, data, voters: voters === undefined ? null : votersFromProto(voters) };
}

function votersFromProto({ voters }: pb.RaftVoters): Voters {
  const found = voters.map(({ nodeId, directoryId }) => ({ nodeId, directoryId: uuidFromBytes(directoryId) }));
  const unsorted = found.some(({ nodeId }, at) => nodeId <= (found[at - 1]?.nodeId ?? -1));
  if (found.length === 0 || unsorted)
    throw new ProtocolError(
      "INVALID_REQUEST",
      `Cannot accept the voters [${found.map(({ nodeId }) => nodeId).join(", ")}]: there must be at least one, and their node ids must be in ascending order`,
    );
  return found;
}

function votersToProto(voters: Voters): pb.RaftVoters {
  return { voters: voters.map(({ nodeId, directoryId }) => ({ nodeId, directoryId: uuidToBytes(directoryId as Uuid) })) };
}

function messageToProto(message: Message): pb.RaftMessage["message"] {
  switch (message.kind) {
    case "vote-request":
      return { case: "voteRequest", value: { preVote: message.preVote, lastIndex: message.last.index, lastTerm: message.last.term } };
    case "vote-reply":
      return { case: "voteReply", value: { preVote: message.preVote, granted: message.granted } };
    case "append-request": {
      const { previous, commitIndex, round, entries } = message;
      return {
        case: "appendRequest",
        value: { previousIndex: previous.index, previousTerm: previous.term, commitIndex, round, entries: entries.map(encodeEntry) },
      };
    }
    case "append-reply":
      return { case: "appendReply", value: { success: message.success, matchIndex: message.matchIndex, round: message.round } };
    case "suspended":
      return { case: "suspended", value: { matchIndex: message.matchIndex } };
    case "timeout-now":
      return { case: "timeoutNow", value: { lastIndex: message.last.index, lastTerm: message.last.term } };
  }
}

function encodeEntry({ index, term, data, voters }: Entry): pb.RaftEntry {
  return { index, term, data, voters: voters === null ? undefined : votersToProto(voters) };
}

/** Checks that the entries follow each other without gaps, and that their terms neither decrease nor exceed the leader's `term`.
 * @throws ProtocolError INVALID_REQUEST */
function requireOrder(term: number, request: pb.AppendRequest): void {
  let index = request.previousIndex;
  let lastTerm = request.previousTerm;
  for (const entry of request.entries) {
    if (entry.index !== index + 1 || entry.term < lastTerm || entry.term > term)
      throw new ProtocolError(
        "INVALID_REQUEST",
        `Cannot accept entry (${entry.index}, term ${entry.term}) after (${index}, term ${lastTerm}) from a leader of term ${term}: indexes must increase by one, and terms must neither decrease nor exceed the term of the leader`,
      );
    index = entry.index;
    lastTerm = entry.term;
  }
}
