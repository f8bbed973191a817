/**
 * Limits on the number of items in what clients send, for the Kafka, gRPC and HTTP listeners. Limits on bytes are not enough: an item of
 * one or two bytes becomes an object of about 100, and compression shrinks it to nothing.
 * docs/internals/mechanisms/flow-control.md lists them.
 */
export const limits = {
  /** The items of all lists in one request, including nested lists. The decoders count them before they build anything larger. */
  listItems: 1_000_000,
  /** The topics, partitions, groups, users and so on that one request names. No broker holds more. */
  namedItems: 100_000,
  /** The brokers or passwords that one HTTP call of an admin method names. Each takes a request of its own, or milliseconds to salt. */
  costlyItems: 1_000,
  /** The groups whose lag history one request asks for. */
  lagHistoryGroups: 100,
  /** How many of the live brokers, those with the lowest ids, keep the lag history. */
  lagHistoryBrokers: 3,
  /** A call that names more items than this is large. */
  largeCallItems: 10_000,
  /** The items that all large calls in progress at a broker name together. */
  largeCallsTotalItems: 300_000,
  /** How many items of a request may repeat an earlier one, where the response describes each in full. */
  repeatedItems: 100,
  /** The groups whose settings one request describes. Unlike topics, a group has settings even if it does not exist. */
  describedGroups: 10_000,
  /** The topics that one request creates. */
  createdTopics: 10_000,
  /** A batch counts its offsets in an int32. */
  batchOffsets: 2 ** 31 - 1,
  /** The batches of one partition in an import. */
  importedBatches: 20_000,
  /** The offsets that they cover. An empty batch of 61 bytes may fill a segment file. */
  importedOffsets: 2 ** 35,
  /** The headers of one record. */
  recordHeaders: 10_000,
  /** How deeply JSON objects and lists may be nested. */
  jsonDepth: 1000,
  /** The columns of a CSV row. A spreadsheet has at most 16,384, and a record of 1 MiB holds about this many. */
  csvColumns: 100_000,
  /** The characters of a column's name. V8 hashes strings beyond 16,383 by their length alone, so looking them up takes quadratic time. */
  csvColumnNameLength: 10_000,
  /** The conditions in all `where` parameters of one request. */
  whereConditions: 100,
  /** The levels of a member in a condition, and how deeply parentheses may be nested. Each level scans a record's JSON again. */
  whereDepth: 32,
  /** The characters of one `where` or `contains` parameter. */
  filterLength: 16_384,
} as const;
