/** A bug in the write journal or in its use. Unlike a failure of the disk, it must not be answered by falling back to syncs of segments. */
export class JournalInvariantError extends Error {}

/**
 * Throws when a condition fails that only a bug can break. What is read from a file is input, and is never asserted.
 * @param text gives the values, and the invariant of docs/internals/invariants.md that is at stake. It is not built for every write
 */
export function assert(holds: boolean, text: () => string): asserts holds {
  if (!holds) throw new JournalInvariantError(`Journal invariant broken: ${text()}`);
}
