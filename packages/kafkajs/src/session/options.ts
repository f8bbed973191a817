import { inspect } from "node:util";
import type { Logger } from "../api/client.ts";
import { KafkaJSNonRetriableError } from "../api/errors.ts";

const FIXED_CONNECT_TIMEOUT = "connecting and authenticating have a fixed timeout";

const WITHOUT_EFFECT = new Map([
  ["connectionTimeout", FIXED_CONNECT_TIMEOUT],
  ["authenticationTimeout", FIXED_CONNECT_TIMEOUT],
  ["reauthenticationThreshold", "sessions are renewed in time by themselves"],
  ["enforceRequestTimeout", "every request has a timeout"],
  ["maxInFlightRequests", "the client limits its requests itself, and the messages of a partition keep their order"],
]);

/** Names each option without effect once for a `Kafka` object. */
export class IgnoredOptions {
  readonly #logger: Logger;
  readonly #named = new Set<string>();

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  /** Unknown options are no error, because frameworks pass their own along. */
  check(options: object, used: readonly string[]): void {
    for (const [name, value] of Object.entries(options))
      if (value != null && !used.includes(name)) this.add(name, WITHOUT_EFFECT.get(name) ?? "kafkajs does not know it either");
      else if (Number.isNaN(value)) this.add(`${name}: NaN`, "the default applies; check the variable that it comes from");
  }

  /** The nearest number that the client accepts. */
  limited(
    name: string,
    value: unknown,
    { byDefault, min, max }: { readonly byDefault: number; readonly min: number; readonly max: number },
  ): number {
    const given = Math.ceil(numberOption(name, value, byDefault));
    const used = Math.min(Math.max(min, given), max);
    if (used !== given) this.add(`${name}: ${given}`, `its limit is ${used}`);
    return used;
  }

  add(option: string, why: string): void {
    if (this.#named.has(option)) return;
    this.#named.add(option);
    this.#logger.warn(`The option ${option} has no effect in @ottla/kafkajs: ${why}`, { option });
  }
}

export function invalid(name: string, value: unknown, expected: string): KafkaJSNonRetriableError {
  const shown = inspect(value, { depth: 0, maxStringLength: 100, maxArrayLength: 5 });
  return new KafkaJSNonRetriableError(`Invalid ${name} ${shown}: it must be ${expected}`);
}

/** NaN is what parsing an unset environment variable gives. */
export function orDefault(value: unknown, byDefault: number): unknown {
  return value == null || Number.isNaN(value) ? byDefault : value;
}

/** Numbers often come from environment variables, and kafkajs works with most of them as text. */
export function numberOption(name: string, value: unknown, byDefault: number): number {
  const number = Number(orDefault(value, byDefault));
  if (number >= 0) return number;
  throw invalid(name, value, "a number, at least 0");
}

/** Parses an offset, a partition or a timestamp. */
export function wholeNumber(name: string, value: unknown, min = 0): number {
  const number = value === null || value === "" ? Number.NaN : Number(value);
  if (Number.isSafeInteger(number) && number >= min) return number;
  throw invalid(name, value, `a whole number from ${min} to ${Number.MAX_SAFE_INTEGER}`);
}

export function nameOf(what: string, value: unknown): string {
  if (typeof value === "string" && value !== "") return value;
  throw invalid(what, value, "a name");
}

export function listOf<T>(what: string, value: T[] | undefined): T[] {
  if (Array.isArray(value)) return value;
  throw invalid(what, value, "an array");
}
