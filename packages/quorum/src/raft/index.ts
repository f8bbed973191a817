// The Raft state machine. It does no I/O: each step of `Raft` takes an `Input` and returns `Effects`, which the caller carries out.

export { assert } from "./assert.ts";
export { Raft } from "./raft.ts";
export type {
  AppendWindow,
  Effects,
  Entry,
  Envelope, // a message with its receiver
  Input,
  Limits, // timeouts and byte limits
  LinkState,
  LoadRequest, // asks the caller to read entries that are no longer in memory, for a slow follower
  LogPosition,
  Message,
  PersistRequest, // asks the caller for one write to disk
  Proposal, // the content of an entry that the leader is asked to append
  Suspension, // the state of a voter that lacks entries it had acknowledged, because an old copy of its directory was restored
  Voter,
  Voters,
  VoterSet, // the `Voters` that apply from a log index on
} from "./types.ts";
