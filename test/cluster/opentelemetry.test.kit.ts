import * as opentelemetry from "@opentelemetry/api";
import { AsyncLocalStorageContextManager } from "@opentelemetry/context-async-hooks";
import { CompositePropagator, W3CBaggagePropagator, W3CTraceContextPropagator } from "@opentelemetry/core";
import { type DataPoint, type Histogram, MeterProvider, MetricReader } from "@opentelemetry/sdk-metrics";
import { InMemorySpanExporter, type ReadableSpan, SimpleSpanProcessor, TracerProvider } from "@opentelemetry/sdk-trace";
import type { ReceivedRecord } from "@ottla/client";

class OnDemandReader extends MetricReader {
  protected async onForceFlush(): Promise<void> {}
  protected async onShutdown(): Promise<void> {}
}

/** OpenTelemetry's SDK, registered globally as an application would register it, with its output in memory. */
export class Sdk implements AsyncDisposable {
  readonly #exporter = new InMemorySpanExporter();
  readonly #tracing = new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter: this.#exporter })] });
  readonly #reader = new OnDemandReader();
  readonly #metering = new MeterProvider({ readers: [this.#reader] });

  constructor(propagator?: opentelemetry.TextMapPropagator) {
    opentelemetry.trace.setGlobalTracerProvider(this.#tracing);
    opentelemetry.context.setGlobalContextManager(new AsyncLocalStorageContextManager());
    opentelemetry.propagation.setGlobalPropagator(
      propagator ?? new CompositePropagator({ propagators: [new W3CTraceContextPropagator(), new W3CBaggagePropagator()] }),
    );
    opentelemetry.metrics.setGlobalMeterProvider(this.#metering);
  }

  /** The spans that have ended, in that order. */
  spans(name?: string): ReadableSpan[] {
    return this.#exporter.getFinishedSpans().filter((span) => name === undefined || span.name === name);
  }

  /** Runs a function in a span of the application. */
  inSpan<T>(name: string, run: () => T): Promise<Awaited<T>> {
    return opentelemetry.trace.getTracer("application").startActiveSpan(name, async (span): Promise<Awaited<T>> => {
      try {
        return await run();
      } finally {
        span.end();
      }
    });
  }

  /** The names of a span's ancestors and its own, as in "request > send orders". */
  pathOf(span: ReadableSpan | undefined): string {
    if (span === undefined) return "no span";
    const parent = span.parentSpanContext;
    return parent === undefined ? span.name : `${this.pathOf(this.#byId(parent.spanId))} > ${span.name}`;
  }

  paths(name: string): string[] {
    return this.spans(name).map((span) => this.pathOf(span));
  }

  /** The path of the span that a record's `traceparent` names. */
  pathIn(record: Pick<ReceivedRecord, "header">): string {
    return this.pathOf(this.#byId(String(record.header("traceparent")).split("-")[2]));
  }

  linksOf(span: ReadableSpan | undefined): string[] {
    return span?.links.map(({ context }) => this.pathOf(this.#byId(context.spanId))) ?? [];
  }

  async metric(name: string): Promise<Pick<DataPoint<number | Histogram>, "attributes" | "value">[]> {
    const { resourceMetrics, errors } = await this.#reader.collect();
    if (errors.length > 0) throw errors[0];
    const found = resourceMetrics.scopeMetrics.flatMap(({ metrics }) => metrics).find(({ descriptor }) => descriptor.name === name);
    const points = (found?.dataPoints ?? []) as DataPoint<number | Histogram>[];
    return points.map(({ attributes, value }) => ({ attributes, value }));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.#tracing.shutdown(), this.#metering.shutdown()]);
    for (const part of [opentelemetry.trace, opentelemetry.context, opentelemetry.propagation, opentelemetry.metrics]) part.disable();
  }

  #byId(spanId: string | undefined): ReadableSpan | undefined {
    return this.spans().find((span) => span.spanContext().spanId === spanId);
  }
}
