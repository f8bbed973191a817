import { inStableOrder, partitionKey, type AssignorMember, type ClassicAssignor } from "./assignor.ts";

/** The partitions that one member gets. */
interface Share {
  readonly id: string;
  /** Partition numbers for each subscribed topic. Those that the member already owns come first, so that they are moved last. */
  readonly byTopic: ReadonlyMap<string, number[]>;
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
    const shares = inStableOrder(members).map((member) => keepOwned(member, partitionCounts, kept));
    assignUnowned(shares, partitionCounts, kept);
    while (moveOne(shares));
    return new Map(
      shares.map(({ id, byTopic }) => [id, [...byTopic].flatMap(([topic, numbers]) => numbers.map((partition) => ({ topic, partition })))]),
    );
  },
};

function keepOwned({ id, topics, owned }: AssignorMember, partitionCounts: ReadonlyMap<string, number>, kept: Set<string>): Share {
  const share: Share = { id, byTopic: new Map(topics.map((topic) => [topic, []])), size: 0 };
  for (const { topic, partition } of owned) {
    if (!share.byTopic.has(topic) || partition < 0 || partition >= (partitionCounts.get(topic) ?? 0)) continue;
    add(share, topic, partition);
    kept.add(partitionKey({ topic, partition }));
  }
  return share;
}

function assignUnowned(shares: readonly Share[], partitionCounts: ReadonlyMap<string, number>, kept: ReadonlySet<string>): void {
  const topics = [...partitionCounts]
    .map(([topic, count]) => ({ topic, count, subscribers: shares.filter(({ byTopic }) => byTopic.has(topic)) }))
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
  for (const from of shares.toReversed())
    for (const to of shares) {
      if (to.size + 2 > from.size) break;
      const topic = topicToMove(from, to);
      const partition = topic === null ? undefined : from.byTopic.get(topic)?.pop();
      if (topic === null || partition === undefined) continue;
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
    const other = to.byTopic.get(topic);
    if (length === 0 || other === undefined) continue;
    if (best === null || length - other.length > best.lead) best = { topic, lead: length - other.length };
  }
  return best?.topic ?? null;
}

function add(share: Share, topic: string, partition: number): void {
  share.byTopic.get(topic)?.push(partition);
  share.size++;
}
