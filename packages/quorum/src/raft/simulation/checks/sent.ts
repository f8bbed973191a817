import type { Message } from "../../types.ts";
import type { SimulatedVoter } from "../voter.ts";
import type { History } from "./history.ts";
import { rule, type Step } from "./step.ts";

/** Checks that messages promise only what is on disk (R9 of docs/invariants.md). */
export class SentChecks {
  readonly #history: History;
  /** The highest term in which each directory has sent a message. */
  readonly #highestTerm = new Map<string, number>();

  constructor(history: History) {
    this.#history = history;
  }

  started({ self, raft }: SimulatedVoter): void {
    const highestSentTerm = this.#highestTerm.get(self.directoryId) ?? 0;
    rule(
      raft.term >= highestSentTerm,
      "R9 PersistBeforeReply",
      () => `node ${self.nodeId} restarts in term ${raft.term} after it sent a message in term ${highestSentTerm}`,
    );
  }

  after({ voter, messages }: Step): void {
    for (const { message } of messages) this.#sent(voter, message);
  }

  #sent({ self, disk, raft }: SimulatedVoter, message: Message): void {
    const isFutureTerm =
      (message.kind === "vote-request" && message.preVote) || (message.kind === "vote-reply" && message.preVote && message.granted);
    if (!isFutureTerm && message.term > (this.#highestTerm.get(self.directoryId) ?? 0))
      this.#highestTerm.set(self.directoryId, message.term);
    if (message.kind !== "append-reply" || !message.success) return;
    const { matchIndex, term } = message;
    rule(
      disk.lastIndex >= matchIndex,
      "R9 PersistBeforeReply",
      () => `node ${self.nodeId} acknowledges entry ${matchIndex}, but its log on disk ends at ${disk.lastIndex}`,
    );
    rule(
      disk.term >= term,
      "R9 PersistBeforeReply",
      () => `node ${self.nodeId} acknowledges in term ${term}, but its disk has term ${disk.term}`,
    );
    const entry = disk.syncedEntryAt(matchIndex);
    // An acknowledgement of an earlier term may be sent while its entry is already being replaced. That has the same effect as a delayed message.
    if (entry === undefined || term < raft.term) return;
    const same = this.#history.prefixHash(entry) === this.#history.hashes(self.nodeId)[matchIndex];
    rule(
      same,
      "R9 PersistBeforeReply",
      () => `node ${self.nodeId} acknowledges entry ${matchIndex}, but its disk has a different entry at that index`,
    );
  }
}
