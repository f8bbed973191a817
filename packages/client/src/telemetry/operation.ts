import { type Clock, messageOf } from "@ottla/runtime";
import type { Header } from "@ottla/protocol";
import { replaceHeaders } from "../topic/headers.ts";
import type { Attributes, OpenTelemetryApi, Span } from "./api.ts";
import { errorAttributes, STATUS_ERROR } from "./conventions.ts";
import { headersOf } from "./propagation.ts";

export interface OperationOptions {
  readonly api: OpenTelemetryApi;
  readonly clock: Clock;
  readonly span: Span;
  readonly parent: object;
  /** Records the metrics of the operation.
   * @param error the attributes of its error; empty if it has succeeded */
  readonly onEnded: (durationS: number, error: Attributes) => void;
}

/** A span in progress, which also measures its duration for the metrics. */
export class Operation {
  readonly #options: OperationOptions;
  readonly #context: object;
  readonly #startedMs: number;
  #headers: readonly Header[] | null = null;
  #hasEnded = false;

  /** @internal */
  constructor(options: OperationOptions) {
    this.#options = options;
    this.#context = options.api.trace.setSpan(options.parent, options.span);
    this.#startedMs = options.clock.monotonicMs();
  }

  /** The headers that make this span the parent of a record's process spans. */
  get headers(): readonly Header[] {
    return (this.#headers ??= headersOf(this.#options.api, this.#context));
  }

  /** Returns the headers with {@link headers} in place of their former trace context. */
  inject(headers: readonly Header[]): readonly Header[] {
    return replaceHeaders(headers, this.headers);
  }

  /** Calls a function with this span as the active one. */
  activate<T>(run: () => T): T {
    return this.#options.api.context.with(this.#context, run);
  }

  /** Does nothing if the operation has already ended. */
  end(attributes?: Attributes): void {
    if (this.#hasEnded) return;
    if (attributes !== undefined) this.#options.span.setAttributes(attributes);
    this.#end({});
  }

  /** Does nothing if the operation has already ended. */
  fail(error: unknown): void {
    if (this.#hasEnded) return;
    const { span } = this.#options;
    const attributes = errorAttributes(error);
    span.setAttributes(attributes);
    span.recordException(error instanceof Error ? error : messageOf(error));
    span.setStatus({ code: STATUS_ERROR, message: messageOf(error) });
    this.#end(attributes);
  }

  #end(error: Attributes): void {
    const { span, clock, onEnded } = this.#options;
    this.#hasEnded = true;
    span.end();
    onEnded((clock.monotonicMs() - this.#startedMs) / 1_000, error);
  }
}
