/** The members of these groups only elect one process of a schedule or an outbox. They read nothing. */
const ELECTION_GROUP = /^ottla-(?:schedule|outbox)-/;

/**
 * Whether a group's lag includes the partitions of its topics in which it has never committed. Members subscribe to whole topics. A
 * consumer that assigns partitions itself never joins, and may have chosen only some. Such a consumer shows in its commits, which have the
 * leader epoch of a record that it has read. The offsets that an administrator sets have none.
 */
export function readsWholeTopics(
  { group, protocolType }: { readonly group: string; readonly protocolType: string },
  offsets: readonly { readonly leaderEpoch: number }[],
): boolean {
  if (protocolType === "") return offsets.every(({ leaderEpoch }) => leaderEpoch < 0);
  return protocolType === "consumer" && !ELECTION_GROUP.test(group);
}
