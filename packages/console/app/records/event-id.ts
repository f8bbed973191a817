const ALL = "all:";

/** Parses the id of a server-sent event into the next offset of each partition. The id has one of two forms: `0:15,1:22` lists partition:offset
 * pairs; `all:f.m`, for many partitions, lists only the offsets, in partition order and in base 36, with an empty string for 0. */
export function parseEventId(id: string): Map<number, number> {
  if (!id.startsWith(ALL)) return new Map(id.split(",").map((pair) => pair.split(":").map(Number) as [number, number]));
  const offsets = id.slice(ALL.length).split(".");
  return new Map(offsets.map((text, partition) => [partition, parseInt(text || "0", 36)]));
}

/** The event id that makes a node resume the stream at these offsets. */
export function formatEventId(positions: ReadonlyMap<number, number>): string {
  const offsets: string[] = [];
  for (const [partition, offset] of positions) offsets[partition] = offset.toString(36);
  return `${ALL}${offsets.join(".")}`;
}
