/**
 * A group that commits this value for a partition removes its committed offset: its members then start as auto.offset.reset says. It is the
 * largest offset because fields of messages and records cannot hold a negative one. No partition ever reaches it.
 */
export const NO_OFFSET = Number.MAX_SAFE_INTEGER;
