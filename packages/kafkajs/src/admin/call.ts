import type { Cluster } from "@ottla/client/internal";
import { errorName, errors } from "@ottla/protocol";
import type { Admin } from "../api/admin.ts";
import { KafkaJSAggregateError } from "../api/admin-errors.ts";
import { KafkaJSProtocolError } from "../api/errors.ts";
import { numberOption } from "../session/options.ts";
import { MAX_TIMEOUT_MS } from "../session/retry-policy.ts";
import type { Connection, Session } from "../session/session.ts";
import { protocolError } from "../session/translate-error.ts";

type Method = Exclude<keyof Admin, "events">;
export type Given<M extends Method> = Parameters<Admin[M]>[0];
export type Result<M extends Method> = ReturnType<Admin[M]>;
type Attempt = Parameters<Parameters<Cluster["callKafka"]>[1]>[0];
type Outcome = { readonly errorCode: number; readonly errorMessage?: string | null };

/** One call of the admin. All its steps use the same client, so that none opens another after `disconnect`. */
export interface Call extends Connection {
  readonly session: Session;
  readonly limits: { readonly timeoutMs: number; readonly silenceMs?: number; readonly attemptMs?: number; readonly node?: number };
}

/** Applies the option `timeout`. The client gives a broker nine tenths of the time of an attempt. */
export function withTimeout(call: Call, timeout: number | undefined): Call {
  const attemptMs = Math.min(MAX_TIMEOUT_MS, Math.ceil(numberOption("timeout", timeout, 5_000) / 0.9));
  return { ...call, limits: { attemptMs, timeoutMs: Math.max(attemptMs, call.limits.timeoutMs) } };
}

/** Repeats `run` after a lost connection, and after retriable errors from `attempt.check`. */
export function send<T>({ cluster, limits }: Call, name: string, run: (attempt: Attempt) => Promise<T>): Promise<T> {
  return cluster.callKafka(name, run, limits);
}

export function hasFailed({ errorCode }: Outcome): boolean {
  return errorCode !== 0;
}

/** @param action follows "Cannot" */
export function errorOf({ errorCode, errorMessage }: Outcome, action: string): KafkaJSProtocolError {
  const name = errorName(errorCode);
  return protocolError(name, `Cannot ${action}: ${errorMessage || errors[name].meaning}`);
}

export function throwFirst<T extends Outcome>(outcomes: readonly T[], action: (failed: T) => string): void {
  const failed = outcomes.find(hasFailed);
  if (failed) throw errorOf(failed, action(failed));
}

export function aggregate(failures: KafkaJSProtocolError[]): KafkaJSAggregateError {
  return new KafkaJSAggregateError(failures.map(({ detail }) => detail).join("; "), failures);
}

export function isUnknownTopic(error: unknown): error is KafkaJSProtocolError {
  return error instanceof KafkaJSProtocolError && error.type === "UNKNOWN_TOPIC_OR_PARTITION";
}
