import { type FactChange, type FactKey, type FactHandlers, putNested } from "@ottla/metadata";
import type { pb } from "@ottla/protocol";
import type { State } from "./state.ts";

/** The controller's cached replies, by broker and command sequence number. A broker that resends a command gets the cached reply. */
export class ReplyCache {
  readonly #byNode = new Map<number, Map<number, pb.ReplyRecord>>();

  get(nodeId: number, sequence: number): pb.ReplyRecord | undefined {
    return this.#byNode.get(nodeId)?.get(sequence);
  }

  of(nodeId: number): Iterable<pb.ReplyRecord> {
    return this.#byNode.get(nodeId)?.values() ?? [];
  }

  count(nodeId: number): number {
    return this.#byNode.get(nodeId)?.size ?? 0;
  }

  /** Adds, replaces or removes a reply when a record is applied. */
  applyChange({ value: { nodeId, sequence }, after }: FactChange<pb.ReplyRecord>): void {
    putNested(this.#byNode, nodeId, sequence, after);
  }
}

/**
 * The key of a reply in the controller's state. The first character sets the sort order of the record types: see
 * `packages/metadata/src/facts/facts.ts`.
 */
const replyKey = (nodeId: number, sequence: number): FactKey => `9/reply/${nodeId}/${sequence}`;

/**
 * How reply records change the state: the key that each one sets, or the keys that it removes. A fact is the record that is stored under a
 * key.
 */
export const replyFacts: FactHandlers<State, "reply" | "removeReply"> = {
  reply: { key: ({ nodeId, sequence }) => replyKey(nodeId, sequence), updateTables: (change, { replies }) => replies.applyChange(change) },
  *removeReply({ nodeId, belowSequence }, { replies }) {
    for (const { sequence } of replies.of(nodeId)) if (sequence < belowSequence) yield replyKey(nodeId, sequence);
  },
};
