import { type FactChange, type FactHandlers, type FactKey, putNested } from "@ottla/metadata";
import type { pb } from "@ottla/protocol";
import type { State } from "./state.ts";

const NONE: ReadonlyMap<string, pb.ShareSubscriptionRecord> = new Map();

/** The topic names to which share groups have subscribed. A subscription outlasts the group's members, and the topic itself. */
export class ShareSubscriptions {
  readonly #byGroup = new Map<string, Map<string, pb.ShareSubscriptionRecord>>();
  #count = 0;

  get count(): number {
    return this.#count;
  }

  /** The subscriptions of a group, by topic name. */
  of(group: string): ReadonlyMap<string, pb.ShareSubscriptionRecord> {
    return this.#byGroup.get(group) ?? NONE;
  }

  /** The groups that have subscribed to a topic name. */
  *groupsOf(topic: string): Iterable<string> {
    for (const [group, topics] of this.#byGroup) if (topics.has(topic)) yield group;
  }

  /** The topic names to which any group has subscribed. */
  topics(): Set<string> {
    return new Set([...this.#byGroup.values()].flatMap((topics) => [...topics.keys()]));
  }

  applyChange({ value: { group, topic }, before, after }: FactChange<pb.ShareSubscriptionRecord>): void {
    putNested(this.#byGroup, group, topic, after);
    this.#count += (after ? 1 : 0) - (before ? 1 : 0);
  }
}

/** A group id may contain the separator, so it comes last. */
function subscriptionKey({ group, topic }: pb.RemoveShareSubscriptionRecord): FactKey {
  return `8/share-subscription/${topic}/${group}`;
}

export const shareSubscriptionFacts: FactHandlers<State, "shareSubscription" | "removeShareSubscription"> = {
  shareSubscription: { key: subscriptionKey, updateTables: (change, { shareSubscriptions }) => shareSubscriptions.applyChange(change) },
  removeShareSubscription: (record) => [subscriptionKey(record)],
};
