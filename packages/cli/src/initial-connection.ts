import type { Ottla } from "@ottla/client";
import { type Logger, silentLogger } from "@ottla/host";
import type { ClusterOptions } from "./invocation.ts";

/**
 * A wrong address, or a node that does not run, is reported after this long without progress. While connecting to a distant node advances,
 * only --timeout ends it.
 */
const CONNECT_SILENCE_MS = 5_000;

/**
 * Connects a command to its first node. Until that succeeds, `logger` collects the error of each bootstrap address, and prints them once
 * all addresses have failed. Afterwards `logger` prints errors that no call reports, such as a failed final commit. It also reports, once,
 * that a consumer group waits for an open transaction (UNSTABLE_OFFSET_COMMIT), that a broker cannot read records, and what a read
 * misses. The caller passes `logger` to the Ottla client, and that client to `connect`.
 */
export function initialConnection({ bootstrap, timeoutMs, context: { terminal, signal } }: ClusterOptions): {
  readonly logger: Logger;
  connect(ottla: Ottla): Promise<void>;
} {
  const silenceMs = Math.min(CONNECT_SILENCE_MS, timeoutMs);
  const failures = new Map<string, string>();
  let connecting = true;
  let anyRetriable = false;
  let waitReported = false;
  let storageErrorReported = false;
  const warn = (fields: { broker?: string; error?: string; retriable?: boolean; code?: string }, message: string): void => {
    const { broker, error, retriable, code } = fields;
    if (code === "UNSTABLE_OFFSET_COMMIT" && !waitReported) {
      waitReported = true;
      terminal.error(`Waiting: ${message}\n`);
    }
    if (code === "KAFKA_STORAGE_ERROR" && !storageErrorReported) {
      storageErrorReported = true;
      terminal.error(`Waiting: ${error ?? message}\n`);
    }
    if (code === "MISSED_TOMBSTONES") terminal.error(`Warning: ${message}\n`);
    if (!connecting || broker === undefined || error === undefined || failures.has(broker)) return;
    failures.set(broker, error);
    anyRetriable ||= retriable === true;
    // While another address may still answer there is nothing to report. If no retry can help, the command ends with these errors anyway.
    if (failures.size === bootstrap.length && anyRetriable)
      terminal.error(`${[...failures.values()].join("; ")}. Trying again for ${silenceMs / 1000} s\n`);
  };
  const error = ({ code }: { code?: string }, message: string): void => {
    // Commands that keep running during an outage print their own message about it.
    if (!connecting && code !== "NO_BROKER_ANSWERS") terminal.error(`Warning: ${message}\n`);
  };
  const info = ({ code }: { code?: string }, message: string): void => {
    if (code === "OPEN_TRANSACTION") terminal.error(`${message}\n`);
  };
  return {
    logger: { ...silentLogger, info, warn, error },
    async connect(ottla) {
      await ottla.connect({ silenceMs, signal });
      connecting = false;
    },
  };
}
