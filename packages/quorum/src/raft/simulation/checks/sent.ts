import type { Message } from "../../types.ts";
import type { SimulatedVoter } from "../voter.ts";
import type { History } from "./history.ts";
import { assertInvariant, type Step } from "./step.ts";

/** Checks that messages promise only what is on disk (R9 of docs/internals/invariants.md), and confirm only rounds that began (R14). */
export class SentChecks {
  readonly #history: History;
  /** The highest term in which each voter has sent a message, by its directory id. A voter that loses its disk gets a new directory id. */
  readonly #highestTerm = new Map<string, number>();
  /** The highest heartbeat round that a leader has sent, by term. */
  readonly #highestRound = new Map<number, number>();

  constructor(history: History) {
    this.#history = history;
  }

  /** Called when a voter starts or restarts. */
  onStarted({ self, raft }: SimulatedVoter): void {
    const highestSentTerm = this.#highestTerm.get(self.directoryId) ?? 0;
    assertInvariant(
      raft.term >= highestSentTerm,
      "R9 PersistBeforeReply",
      () => `node ${self.nodeId} restarts in term ${raft.term} after it sent a message in term ${highestSentTerm}`,
    );
  }

  /** Called after each step of a voter, with the messages that the step has sent. */
  afterStep({ voter, messages }: Step): void {
    for (const { message } of messages) {
      this.#checkSent(voter, message);
      this.#checkRound(voter, message);
    }
  }

  #checkRound({ self }: SimulatedVoter, message: Message): void {
    const highest = this.#highestRound.get(message.term) ?? 0;
    if (message.kind === "append-request" && message.round > highest) this.#highestRound.set(message.term, message.round);
    if (message.kind !== "append-reply") return;
    assertInvariant(
      message.round <= highest,
      "R14 LinearizableRead",
      () => `node ${self.nodeId} confirms round ${message.round} of term ${message.term}, whose leader has sent only round ${highest}`,
    );
  }

  #checkSent({ self, disk, raft }: SimulatedVoter, message: Message): void {
    // A pre-vote request, and a reply that grants it, carry a term that the sender has not entered yet.
    const isFutureTerm =
      (message.kind === "vote-request" && message.preVote) || (message.kind === "vote-reply" && message.preVote && message.granted);
    if (!isFutureTerm && message.term > (this.#highestTerm.get(self.directoryId) ?? 0))
      this.#highestTerm.set(self.directoryId, message.term);
    if (message.kind !== "append-reply" || !message.success) return;
    const { matchIndex, term } = message;
    assertInvariant(
      disk.lastIndex >= matchIndex,
      "R9 PersistBeforeReply",
      () => `node ${self.nodeId} acknowledges entry ${matchIndex}, but its log on disk ends at ${disk.lastIndex}`,
    );
    assertInvariant(
      disk.term >= term,
      "R9 PersistBeforeReply",
      () => `node ${self.nodeId} acknowledges in term ${term}, but its disk has term ${disk.term}`,
    );
    const entry = disk.syncedEntryAt(matchIndex);
    // An acknowledgement of an earlier term may be sent while its entry is already being replaced. That has the same effect as a delayed
    // message.
    if (entry === undefined || term < raft.term) return;
    // Compares the hash of the log up to this entry, as the entry's author had it, with the hash of this node's log up to the same index.
    const same = this.#history.prefixHash(entry) === this.#history.hashes(self.nodeId)[matchIndex];
    assertInvariant(
      same,
      "R9 PersistBeforeReply",
      () => `node ${self.nodeId} acknowledges entry ${matchIndex}, but its disk has a different entry at that index`,
    );
  }
}
