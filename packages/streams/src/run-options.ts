import { OptionError, type OttlaOptions, type SecurityOptions } from "@ottla/client";
import { type Duration, toMs } from "./program/duration.ts";
import { type ListenSettings, listenSettings } from "./query-address.ts";

/**
 * What happens with a record that fails: `stop` ends the program with the error, `skip` drops the record, and a dead-letter topic gets a
 * copy of it, with headers that say why it has failed.
 */
export type OnError = "stop" | "skip" | { readonly deadLetterTopic: string };

export interface RunOptions extends Pick<
  OttlaOptions,
  "bootstrap" | "protocol" | "host" | "logger" | "requestTimeoutMs" | "opentelemetry" | "schemaRegistry" | keyof SecurityOptions
> {
  /**
   * Names the program. Processes with the same id share its work, and continue after the last commit of a process that has ended. The names
   * of internal topics and changelogs begin with it.
   */
  readonly id: string;
  /**
   * `exactly-once` by default: output, state and offsets are committed in one transaction. With `at-least-once` some records may be
   * processed twice after a crash; results are visible a little sooner.
   */
  readonly guarantee?: "exactly-once" | "at-least-once";
  readonly onError?: OnError;
  /**
   * Where processes keep the state of the program. By default `~/.local/state/ottla-streams` (or below `XDG_STATE_HOME`),
   * `~/Library/Application Support/ottla-streams` on macOS and `%LOCALAPPDATA%\ottla-streams` on Windows; if that is not writable, a
   * temporary directory. Lost or damaged state is restored from the cluster, which takes time.
   */
  readonly stateDirectory?: string | undefined;
  /**
   * How many other processes keep a copy of the state of each task, so that one of them can take the task over at once. 0 by default: a
   * state of some hundred MB is restored from the cluster within seconds, and each copy takes as much disk and traffic as the original.
   */
  readonly standbys?: number;
  /**
   * A name for this process that stays the same across restarts, like a consumer's `instanceId` (static membership): its partitions stay
   * assigned to it while it restarts. Each process needs its own name.
   */
  readonly instanceId?: string;
  /**
   * On Kafka, how long the group waits for a silent process before others get its partitions. 45 000 ms by default; Kafka accepts no less
   * than its `group.min.session.timeout.ms`, 6 000 ms by default. Over gRPC the brokers decide.
   */
  readonly sessionTimeoutMs?: number;
  /** The size limit of an input's batch after decompression. The program stops at a larger one. 64 MiB by default. */
  readonly maxDecompressedBytes?: number;
  /**
   * How long a transaction processes records before it is committed and its results become visible. 100 ms by default. If commits are slow
   * and records are waiting, a transaction runs for up to 2 s, so that commits do not take most of the time.
   */
  readonly commitInterval?: Duration;
  /** When a partition has had no records for this time, its stream time advances without them, as fast as the clock: windows close, and
   * the `wake` callbacks of `process` steps are called. Records that take longer than this to arrive may then be late.
   * By default stream time advances only with records. */
  readonly idleAfter?: Duration;
  /**
   * A port, or host:port, where this process serves HTTP queries of its tables: from the program's other processes, so that `app.store`
   * reads all partitions, and from web pages and services. A port alone is bound to the loopback address, and 0 picks a free port. By
   * default no port is opened, and `app.store` reads only the partitions of this process.
   */
  readonly listen?: number | string;
  /**
   * The secret that queries must send as `Authorization: Bearer SECRET`: at least 16 characters, and the same in all processes. Without
   * it, `listen` takes only a loopback address, and rejects web pages and proxies. `false` lets everybody read who can connect.
   */
  readonly listenSecret?: string | false | undefined;
  /** Ends the program like `close`. */
  readonly signal?: AbortSignal;
}

const knownOptions: Readonly<Record<keyof RunOptions, true>> = {
  bootstrap: true,
  protocol: true,
  host: true,
  logger: true,
  requestTimeoutMs: true,
  opentelemetry: true,
  schemaRegistry: true,
  tls: true,
  user: true,
  password: true,
  token: true,
  saslMechanism: true,
  saslProvider: true,
  saslExtensions: true,
  id: true,
  guarantee: true,
  onError: true,
  stateDirectory: true,
  standbys: true,
  instanceId: true,
  sessionTimeoutMs: true,
  maxDecompressedBytes: true,
  commitInterval: true,
  idleAfter: true,
  listen: true,
  listenSecret: true,
  signal: true,
};

export const runOptionNames: readonly string[] = Object.keys(knownOptions);

const MIN_DURATION_MS = 1;
const MAX_COMMIT_MS = 240_000;
const MAX_STANDBYS = 10;

export interface RunSettings {
  readonly id: string;
  readonly exactlyOnce: boolean;
  readonly onError: OnError;
  readonly instanceId: string | null;
  /** null: the consumer's default. */
  readonly sessionTimeoutMs: number | null;
  /** Options for the consumers of topics that other clients write. */
  readonly inputLimits: Pick<RunOptions, "maxDecompressedBytes">;
  readonly commitMs: number;
  /** Infinity without the option `idleAfter`. */
  readonly idleMs: number;
  readonly listen: ListenSettings | null;
  readonly requestTimeoutMs: number;
  readonly standbys: number;
}

/** Validates the options of `run`, and fills in the defaults.
 * @throws OptionError */
export function runSettings({
  id,
  guarantee = "exactly-once",
  onError = "stop",
  instanceId,
  sessionTimeoutMs,
  maxDecompressedBytes,
  commitInterval = 100,
  idleAfter,
  listen,
  listenSecret,
  requestTimeoutMs = 30_000,
  standbys = 0,
}: RunOptions): RunSettings {
  if (typeof id !== "string" || !/^[a-zA-Z0-9._-]{1,150}$/.test(id))
    throw new OptionError(
      "id",
      `Cannot use id: ${JSON.stringify(id)}: it must be 1 to 150 letters, digits, dots, dashes and underscores, because it is the prefix of topic names`,
    );
  if (guarantee !== "exactly-once" && guarantee !== "at-least-once")
    throw new OptionError("guarantee", `Cannot use guarantee: ${JSON.stringify(guarantee)}: it must be "exactly-once" or "at-least-once"`);
  if (onError !== "stop" && onError !== "skip" && typeof onError?.deadLetterTopic !== "string")
    throw new OptionError(
      "onError",
      `Cannot use onError: ${JSON.stringify(onError)}: it must be "stop", "skip" or { deadLetterTopic: "…" }`,
    );
  const commitMs = toMs("commitInterval", commitInterval, MIN_DURATION_MS);
  if (commitMs > MAX_COMMIT_MS)
    throw new OptionError(
      "commitInterval",
      `Cannot use commitInterval: ${JSON.stringify(commitInterval)}: the maximum is 4m, because the cluster aborts transactions that last too long`,
    );
  if (!Number.isInteger(standbys) || standbys < 0 || standbys > MAX_STANDBYS)
    throw new OptionError(
      "standbys",
      `Cannot use standbys: ${JSON.stringify(standbys)}: it must be a whole number from 0 to ${MAX_STANDBYS}`,
    );
  return {
    id,
    exactlyOnce: guarantee === "exactly-once",
    onError,
    instanceId: instanceId ?? null,
    sessionTimeoutMs: sessionTimeoutMs ?? null,
    inputLimits: maxDecompressedBytes === undefined ? {} : { maxDecompressedBytes },
    commitMs,
    idleMs: idleAfter === undefined ? Infinity : toMs("idleAfter", idleAfter, MIN_DURATION_MS),
    listen: listen === undefined ? null : listenSettings(listen, listenSecret),
    requestTimeoutMs,
    standbys,
  };
}
