const ALL = "all:";
/** The first part of an id, which identifies the topic. */
const TOPIC_PART = /^00:\d+,/;

/**
 * Parses the id of a server-sent event into the next offset of each partition. The offsets have one of two forms: `0:15,1:22` lists
 * partition:offset pairs; `all:f.m`, for many partitions, lists only the offsets, in partition order and in base 36, with an empty string
 * for 0.
 */
export function parseEventId(id: string): Map<number, number> {
  const list = id.replace(TOPIC_PART, "");
  if (!list.startsWith(ALL)) return new Map(list.split(",").map((pair) => pair.split(":").map(Number) as [number, number]));
  const offsets = list.slice(ALL.length).split(".");
  return new Map(offsets.map((text, partition) => [partition, parseInt(text || "0", 36)]));
}

/** The event id that makes a node resume the stream of `id` at other offsets. */
export function withOffsets(id: string, positions: ReadonlyMap<number, number>): string {
  const offsets: string[] = [];
  for (const [partition, offset] of positions) offsets[partition] = offset.toString(36);
  return `${TOPIC_PART.exec(id)?.[0] ?? ""}${ALL}${offsets.join(".")}`;
}
