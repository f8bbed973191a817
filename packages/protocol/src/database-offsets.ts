/** Begins the metadata of the commits of a group whose offsets are in a database (docs/internals/formats/sql.md). */
export const DATABASE_MARK = "@ottla/sql";

/** Tells an operator why changing the committed offsets of such a group replays nothing, and what does. */
export function databaseOffsetsAdvice(group: string, topics: readonly string[]): string {
  const call = `database.rewind(ottla, ${JSON.stringify(group)}, ${JSON.stringify(topics)}, "beginning")`;
  return `The consumers of group "${group}" continue at the offsets in their database, and the cluster has only a copy of those. To replay records, call ${call} of @ottla/sql, which also takes { timestamp } or { offset }`;
}
