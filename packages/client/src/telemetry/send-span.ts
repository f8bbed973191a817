import type { Header } from "@ottla/protocol";
import type { RecordMetadata } from "../records.ts";
import type { Attributes } from "./api.ts";
import { OFFSET, PARTITION } from "./conventions.ts";
import type { Operation } from "./operation.ts";

export interface SentRecord {
  readonly value: unknown;
  readonly headers: readonly Header[];
}

/**
 * The span of a call of `send` or `sendAll`. It wraps the functions that settle the call's promise: a listener on that promise would hide
 * an unhandled rejection, and a chained promise would tell a transaction of a failure too late.
 */
export class SendSpan {
  readonly #operation: Operation;
  readonly #unchanged: ReadonlySet<SentRecord>;

  /** @param unchanged the records that keep the trace context which the application has put into their headers */
  constructor(operation: Operation, unchanged: ReadonlySet<SentRecord>) {
    this.#operation = operation;
    this.#unchanged = unchanged;
  }

  get headers(): readonly Header[] {
    return this.#operation.headers;
  }

  keepsContextOf(record: SentRecord): boolean {
    return this.#unchanged.has(record);
  }

  onSent<T extends RecordMetadata | RecordMetadata[]>(resolve: (result: T) => void): (result: T) => void {
    return (result) => {
      resolve(result);
      this.#operation.end(positionAttributes(result));
    };
  }

  onFailed(reject: (error: unknown) => void): (error: unknown) => void {
    return (error) => {
      reject(error);
      this.fail(error);
    };
  }

  fail(error: unknown): void {
    this.#operation.fail(error);
  }
}

function positionAttributes(result: RecordMetadata | RecordMetadata[]): Attributes {
  if (Array.isArray(result)) return {};
  const { partition, offset } = result;
  return offset < 0 ? { [PARTITION]: String(partition) } : { [PARTITION]: String(partition), [OFFSET]: offset };
}
