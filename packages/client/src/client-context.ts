import type { CallbackScope } from "./callback-scope.ts";
import type { Cluster } from "./connection/cluster.ts";
import type { OttlaOptions } from "./ottla-options.ts";
import type { Shutdown } from "./shutdown.ts";
import type { Telemetry } from "./telemetry/telemetry.ts";
import type { TopicCodecs } from "./topic/topic-codecs.ts";

/** What the producers and consumers of one client share. Their parts that only send requests get the cluster alone. */
export interface ClientContext {
  /**
   * The version of `@ottla/client`, which `@ottla/sql` checks before it uses any other member of this object. Other versions of
   * `@ottla/sql` read this field too, so it must never be renamed.
   */
  readonly version: string;
  readonly cluster: Cluster;
  readonly topicCodecs: TopicCodecs;
  /** null without the option `opentelemetry`. */
  readonly telemetry: Telemetry | null;
  readonly callbacks: CallbackScope;
  readonly shutdown: Shutdown;
  /**
   * Creates a missing dead-letter topic whose records do not expire, and keeps this client's sends from creating it automatically with the
   * default retention. Whoever writes dead letters calls this first.
   * @throws ProtocolError that says how to go on if the cluster rejects the topic or the user; a retriable one if it cannot be reached
   */
  ensureDeadLetterTopic(name: string, signal?: AbortSignal): Promise<void>;
  /**
   * The options of the client, for creating another client in a worker thread, or why there are none: they contain a function, or the
   * caller has passed a host, whose network a thread cannot reach.
   */
  readonly threadOptions: OttlaOptions | "not-cloneable" | "own-host";
}
