// Who uses a topic, and the sentences in which the command and the console say it.
import { escapeControlCharacters } from "./shell.ts";

/** The client id of the web console, whether a node or `ottla console` serves it. */
export const CONSOLE_CLIENT_ID = "ottla-console";
const NAMED_CLIENTS_MAX = 10;

/** A writer or a reader of a topic. Processes with the same user, client id and host count as one. Unknown fields are null. */
export interface TopicClient {
  readonly role: "writer" | "reader";
  /** Such as User:alice; null also without authentication. */
  readonly user: string | null;
  /** Null, like `host`, for a group that has committed offsets but no members. */
  readonly clientId: string | null;
  readonly host: string | null;
  /** The groups that read the topic and have a member with this client id and host. */
  readonly groups: readonly string[];
  /** The average over the last 30 to 60 seconds. */
  readonly recordsPerSecond: number | null;
  readonly bytesPerSecond: number | null;
  /** The time of the last request, or up to 5 seconds before if it found no records. For a group without members, the time of its last commit. */
  readonly lastSeenMs: number | null;
}

export interface TopicClients {
  readonly topic: string;
  readonly topicId: string;
  /** Group members that no broker has seen come first, then the most recently seen clients. */
  readonly clients: readonly TopicClient[];
  /** Brokers forget their clients when they restart, so the list reaches back only to this time. Null if no broker tells, as on Kafka. */
  readonly sinceMs: number | null;
  /** The brokers whose clients are missing, because they are down or run an older version. */
  readonly missingBrokers: readonly number[];
  /** When a client was last seen for which a broker had no room; null if there is none. */
  readonly omittedMs: number | null;
  /** Whether some groups could not be checked. */
  readonly lacksGroups: boolean;
}

/** Says what the list cannot tell. There is always something, so an empty list never proves that a topic is unused. */
export function topicClientsCaveats(found: TopicClients, timeText: (ms: number) => string): string[] {
  const { clients, sinceMs, missingBrokers, omittedMs, lacksGroups } = found;
  const unseen = clients.length === 0 ? "No client was seen" : "Other clients were not seen";
  return [
    sinceMs === null
      ? "Writers, and readers without a group, are unknown: this cluster tells only about its groups."
      : `${unseen} since ${timeText(sinceMs)}, when a broker last started. Earlier use is unknown.`,
    ...missingBrokers.map((nodeId) => `The list is incomplete: broker ${nodeId} does not answer, or runs an older version.`),
    ...(omittedMs === null
      ? []
      : [`The list is incomplete: there are too many clients. One that is left out was seen at ${timeText(omittedMs)}.`]),
    ...(lacksGroups ? ["Some groups could not be checked."] : []),
  ];
}

/** Names the most recent clients, one in each line, for the confirmation of a topic's deletion. */
export function recentClientLines({ clients }: TopicClients, timeText: (ms: number) => string): string[] {
  // A client with random ids would otherwise fill all lines, so each user and host gets its first line before any gets a second.
  const bySource = Map.groupBy(clients, ({ role, user, host, groups }) => JSON.stringify([role, user, host, groups]));
  const ranked = [...bySource.values()].flatMap((same) => same.map((client, rank) => ({ ...client, rank })));
  const named = ranked.sort((one, other) => one.rank - other.rank).slice(0, NAMED_CLIENTS_MAX);
  const lines = named.map(({ role, user, clientId, host, groups, lastSeenMs }) => {
    const who = host === null ? "without members" : `${clientId || "without a client id"} at ${host}`;
    const seen = lastSeenMs === null ? null : `last seen ${timeText(lastSeenMs)}`;
    const parts = [`${role} ${who}`, user, ...groups.map((group) => `group ${group}`), seen];
    return escapeControlCharacters(parts.filter((part) => part !== null).join(", "));
  });
  return clients.length > named.length ? [...lines, `and ${clients.length - named.length} more`] : lines;
}
