import type * as Client from "@ottla/client";
import type * as Streams from "@ottla/streams";

/** What a build has left in its cluster after running {@link timedProgram} with the id `p`. Bytes are Latin-1 text. */
export interface StoredTopics {
  readonly topics: readonly { name: string; id: string; records: { key: string; value: string | null }[] }[];
  readonly offsets: readonly Client.OffsetToCommit[];
}

/** The program whose topics the files in `topics/` hold, built with the packages of any build. Its steps have the default grace. */
export function timedProgram({ string }: Pick<typeof Client, "string">, streams: Pick<typeof Streams, "stream" | "tumbling" | "sessions">) {
  const { stream, tumbling, sessions } = streams;
  const clicks = stream("clicks", string());
  const onClose = { emit: "on-close" } as const;
  return [
    clicks.group().window(tumbling("10s", onClose)).count({ name: "windows" }).to("windows"),
    clicks.group().window(sessions("10s", onClose)).count({ name: "sessions" }).to("sessions"),
    clicks.leftJoin(stream("views", string()), () => 1, { within: "1s", name: "join" }).to("unmatched"),
  ];
}

/** Records for `clicks`, each with a key and a time in seconds. */
export function clicksAt(...clicks: (readonly [key: string, seconds: number])[]) {
  return clicks.map(([key, seconds]) => ({ key, value: "click", timestamp: seconds * 1_000 }));
}
