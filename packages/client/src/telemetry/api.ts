// The parts of `@opentelemetry/api` that the client uses. The application passes that module in, so neither bundlers nor the compiler
// need the package. Contexts and span contexts are opaque here.

/** The module `@opentelemetry/api`, as in `import * as opentelemetry from "@opentelemetry/api"`. */
export interface OpenTelemetryApi {
  readonly ROOT_CONTEXT: object;
  readonly context: {
    active(): object;
    with<T>(context: object, run: () => T): T;
  };
  readonly propagation: {
    inject(context: object, carrier: object): void;
    extract(context: object, carrier: object, getter?: object): object;
  };
  readonly trace: {
    getTracer(name: string, version?: string): Tracer;
    getSpanContext(context: object): { readonly traceId: string; readonly spanId: string } | undefined;
    setSpan(context: object, span: Span): object;
  };
  readonly metrics: { getMeter(name: string, version?: string): Meter };
}

export type Attributes = Record<string, string | number | boolean>;

export interface Tracer {
  startSpan(name: string, options?: object, context?: object): Span;
}

export interface Span {
  setAttributes(attributes: Attributes): unknown;
  setStatus(status: { code: number; message?: string }): unknown;
  recordException(error: Error | string): void;
  end(): void;
}

export interface Meter {
  createCounter(name: string, options?: object): { add(value: number, attributes?: Attributes): void };
  createHistogram(name: string, options?: object): { record(value: number, attributes?: Attributes): void };
  createObservableGauge(name: string, options?: object): Gauge;
}

export interface Gauge {
  addCallback(callback: (result: GaugeResult) => Promise<void>): void;
  removeCallback(callback: (result: GaugeResult) => Promise<void>): void;
}

export interface GaugeResult {
  observe(value: number, attributes?: Attributes): void;
}
