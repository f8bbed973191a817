import { inStableOrder, partitionKey, type AssignorMember, type ClassicAssignor } from "./assignor.ts";

/** The partitions that one member gets. */
interface Share {
  readonly id: string;
  /** Members with the same subscription have the same set. */
  readonly topics: ReadonlySet<string>;
  /** Partition numbers for each topic that has some. Those that the member already owns come first, so that they are moved last. */
  readonly byTopic: Map<string, number[]>;
  size: number;
}

/** Spreads the partitions evenly, and moves as few as that allows. */
export const cooperativeStickyAssignor: ClassicAssignor = {
  name: "cooperative-sticky",
  isCooperative: true,
  // Java's leader before 3.4 looks for the generation only here.
  userData(generation) {
    const bytes = Buffer.alloc(4);
    bytes.writeInt32BE(generation);
    return bytes;
  },
  assign(members, partitionCounts) {
    const kept = new Set<string>();
    const subscriptions = new Map<string, ReadonlySet<string>>();
    const shares = inStableOrder(members).map(({ id, topics: names, owned }) => {
      const key = JSON.stringify(names);
      const topics = subscriptions.get(key) ?? new Set(names);
      subscriptions.set(key, topics);
      const share: Share = { id, topics, byTopic: new Map(), size: 0 };
      keepOwned(share, owned, partitionCounts, kept);
      return share;
    });
    assignUnowned(shares, partitionCounts, kept);
    while (moveOne(shares));
    return new Map(
      shares.map(({ id, byTopic }) => [id, [...byTopic].flatMap(([topic, numbers]) => numbers.map((partition) => ({ topic, partition })))]),
    );
  },
};

function keepOwned(share: Share, owned: AssignorMember["owned"], partitionCounts: ReadonlyMap<string, number>, kept: Set<string>): void {
  for (const { topic, partition } of owned) {
    if (!share.topics.has(topic) || partition < 0 || partition >= (partitionCounts.get(topic) ?? 0)) continue;
    add(share, topic, partition);
    kept.add(partitionKey({ topic, partition }));
  }
}

function assignUnowned(shares: readonly Share[], partitionCounts: ReadonlyMap<string, number>, kept: ReadonlySet<string>): void {
  const topics = [...partitionCounts]
    .map(([topic, count]) => ({ topic, count, subscribers: shares.filter((share) => share.topics.has(topic)) }))
    .filter(({ subscribers }) => subscribers.length > 0)
    // Topics with few subscribers come first, so that the others can even out the load.
    .sort((a, b) => a.subscribers.length - b.subscribers.length || (a.topic < b.topic ? -1 : 1));
  for (const { topic, count, subscribers } of topics)
    for (let partition = 0; partition < count; partition++) {
      if (kept.has(partitionKey({ topic, partition }))) continue;
      const smallest = subscribers.reduce((best, share) => (share.size < best.size ? share : best));
      add(smallest, topic, partition);
    }
}

/** Moves a partition to a member that has at least two fewer.
 * @returns false if there is no such move */
function moveOne(shares: Share[]): boolean {
  shares.sort((a, b) => a.size - b.size);
  // Of the members with one subscription, only the smallest can be the best receiver.
  const receivers = new Map<Share["topics"], Share>();
  for (const share of shares) if (!receivers.has(share.topics)) receivers.set(share.topics, share);
  for (const from of shares.toReversed())
    for (const to of receivers.values()) {
      if (to.size + 2 > from.size) break;
      const topic = topicToMove(from, to);
      const partition = topic === null ? undefined : from.byTopic.get(topic)?.pop();
      if (topic === null || partition === undefined) continue;
      if (from.byTopic.get(topic)?.length === 0) from.byTopic.delete(topic);
      from.size--;
      add(to, topic, partition);
      return true;
    }
  return false;
}

/** The topic in which `from` is furthest ahead of `to`, so that each topic is spread too. */
function topicToMove(from: Share, to: Share): string | null {
  let best: { topic: string; lead: number } | null = null;
  for (const [topic, { length }] of from.byTopic) {
    if ((best !== null && length <= best.lead) || !to.topics.has(topic)) continue;
    const lead = length - (to.byTopic.get(topic)?.length ?? 0);
    if (best === null || lead > best.lead) best = { topic, lead };
  }
  return best?.topic ?? null;
}

function add(share: Share, topic: string, partition: number): void {
  if (share.byTopic.get(topic)?.push(partition) === undefined) share.byTopic.set(topic, [partition]);
  share.size++;
}
