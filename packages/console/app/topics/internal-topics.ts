import { streamTopic, ownerOfStreamTopic } from "@ottla/protocol";

/** Names that tell by themselves. */
const INTERNAL_NAMES = [
  // Kafka, Confluent and Redpanda: __consumer_offsets, _schemas, _confluent-metrics.
  /^_/,
  // Kafka Connect and MirrorMaker 2.
  /(^|[-_.])connect(-cluster)?-(configs|offsets|status)$/,
  /^mm2-.*\.internal$|\.checkpoints\.internal$/,
  // Kafka Streams and @ottla/streams: APPLICATION-NAME-changelog.
  /.-.+-(changelog|repartition|subscription-(registration|response)-topic)$/i,
];

/** What follows the id of an `@ottla/streams` application in the names of its repartition topics. */
const AFTER_ID = /^.+-(input|answers|by-key)(-\d+)?$/;

/** The topics that brokers, tools and stream applications keep for themselves. Nothing marks them, so this goes by their names. */
export function internalTopics(names: readonly string[]): Set<string> {
  const all = new Set(names);
  const internal = new Set(names.filter((name) => INTERNAL_NAMES.some((pattern) => pattern.test(name))));
  for (const id of names.flatMap((name) => ownerOfStreamTopic(name, "program") ?? [])) {
    const own = names.filter((name) => name.startsWith(`${id}-`));
    // A topic such as "loyalty-program" is not enough to tell of an application.
    if (!all.has(streamTopic(id, "times")) && !own.some((name) => ownerOfStreamTopic(name, "changelog") !== null)) continue;
    for (const name of own) {
      const rest = name.slice(id.length + 1);
      // A join repartitions through ID-STREAM-by-TABLE, and the table has a changelog. An output such as "sales-by-region" has none.
      const table = /^.+?-by-(.+)$/.exec(rest)?.[1];
      const hasFixedName = (["program", "times", "offsets"] as const).some((kind) => name === streamTopic(id, kind));
      if (hasFixedName || AFTER_ID.test(rest) || (table !== undefined && all.has(streamTopic(`${id}-${table}`, "changelog"))))
        internal.add(name);
    }
  }
  return internal;
}
