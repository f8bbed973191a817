import { type Clock, isThenable } from "@ottla/runtime";
import { DELIVER_AT, type Header, version } from "@ottla/protocol";
import { OptionError } from "../errors.ts";
import type { ConsumerBatch, ConsumerRecord } from "../records.ts";
import type { Attributes, Meter, OpenTelemetryApi, Tracer } from "./api.ts";
import {
  ATTEMPT,
  CLIENT_ID,
  createInstruments,
  type Instruments,
  MAX_LINKS,
  MESSAGE_COUNT,
  OFFSET,
  operationAttributes,
  PARTITION,
  SpanKind,
  TOMBSTONE,
} from "./conventions.ts";
import { PartitionGauge } from "./partition-gauge.ts";
import { Operation } from "./operation.ts";
import { contextOf, headersOf } from "./propagation.ts";
import { SendSpan, type SentRecord } from "./send-span.ts";

const SCOPE = "@ottla/client";

type AnyRecord = ConsumerRecord<unknown, unknown>;

/** What a consumer hands to the application. */
export type Delivered = AnyRecord | ConsumerBatch<AnyRecord>;

export interface ProcessOptions {
  readonly group: string | null;
  /** From 1; undefined where there are no retries. */
  readonly attempt?: number;
  /** Whether a share group has delivered the record, which may have delayed it on purpose. */
  readonly isJob?: boolean;
}

/** Creates the spans and metrics of one client or stream application. */
export class Telemetry {
  readonly lag: PartitionGauge;
  readonly stalled: PartitionGauge;
  readonly meter: Meter;
  readonly #api: OpenTelemetryApi;
  readonly #clock: Clock;
  readonly #clientId: string;
  readonly #tracer: Tracer;
  readonly #instruments: Instruments;

  /** @throws OptionError */
  constructor(api: OpenTelemetryApi, clock: Clock, clientId: string) {
    if (typeof api?.trace?.getTracer !== "function" || typeof api.metrics?.getMeter !== "function" || api.ROOT_CONTEXT === undefined)
      throw new OptionError(
        "opentelemetry",
        'Cannot use opentelemetry: it must be the whole module @opentelemetry/api, as in import * as opentelemetry from "@opentelemetry/api"',
      );
    this.#api = api;
    this.#clock = clock;
    this.#clientId = clientId;
    this.#tracer = api.trace.getTracer(SCOPE, version);
    this.meter = api.metrics.getMeter(SCOPE, version);
    this.#instruments = createInstruments(this.meter);
    this.lag = new PartitionGauge(this.#instruments.lag);
    this.stalled = new PartitionGauge(this.#instruments.stalled);
  }

  /**
   * A record that already has the context of another trace keeps it, and the span links to it: the application relays that record, as from
   * an outbox table. A context of the active trace is replaced, so that the next consumer's span follows this one.
   */
  startSend(topic: string, records: readonly SentRecord[]): SendSpan {
    const api = this.#api;
    const parent = api.context.active();
    const activeTraceId = api.trace.getSpanContext(parent)?.traceId;
    const links = new Links();
    const unchanged = new Set<SentRecord>();
    for (const record of records) {
      const carried = api.trace.getSpanContext(contextOf(api, record.headers));
      if (carried === undefined || carried.traceId === activeTraceId) continue;
      unchanged.add(record);
      links.add(carried);
    }
    const count = records.length;
    const common = operationAttributes("send", topic, null);
    const attributes: Attributes = { ...common, [CLIENT_ID]: this.#clientId };
    if (count > 1) attributes[MESSAGE_COUNT] = count;
    else if (records[0]?.value === null) attributes[TOMBSTONE] = true;
    const span = this.#tracer.startSpan(`send ${topic}`, { kind: SpanKind.PRODUCER, attributes, links: links.all }, parent);
    const { sent, sendDuration } = this.#instruments;
    const onEnded = (durationS: number, error: Attributes): void => {
      const outcome = { ...common, ...error };
      sent.add(count, outcome);
      sendDuration.record(durationS, outcome);
    };
    return new SendSpan(new Operation({ api, clock: this.#clock, span, parent, onEnded }), unchanged);
  }

  /** Calls the application's callback in a process span, which ends when its result has settled. */
  process(delivered: Delivered, options: ProcessOptions, callback: () => unknown): void | Promise<void> {
    const operation = this.startProcess(delivered, options);
    try {
      const result = operation.activate(callback);
      if (isThenable(result)) return endWhenSettled(operation, result);
    } catch (error) {
      operation.fail(error);
      throw error;
    }
    return operation.end();
  }

  /** The span of a record continues the trace of its sender. That of a batch has many senders, so it begins a trace and links to them. */
  startProcess(delivered: Delivered, { group, attempt, isJob = false }: ProcessOptions): Operation {
    const api = this.#api;
    const { topic, partition } = delivered;
    const common = operationAttributes("process", topic, group);
    const attributes: Attributes = { ...common, [CLIENT_ID]: this.#clientId, [PARTITION]: String(partition) };
    if (attempt !== undefined) attributes[ATTEMPT] = attempt;
    const links = new Links();
    let parent = api.ROOT_CONTEXT;
    if ("records" in delivered) {
      attributes[MESSAGE_COUNT] = delivered.records.length;
      for (const { headers } of delivered.records) if (!links.isFull) links.add(api.trace.getSpanContext(contextOf(api, headers)));
    } else {
      attributes[OFFSET] = delivered.offset;
      if (delivered.value === null) attributes[TOMBSTONE] = true;
      parent = contextOf(api, delivered.headers);
      links.add(api.trace.getSpanContext(parent));
    }
    if (attempt === undefined || attempt === 1) this.#count(delivered, common, isJob);
    const span = this.#tracer.startSpan(`process ${topic}`, { kind: SpanKind.CONSUMER, attributes, links: links.all }, parent);
    const onEnded = (durationS: number, error: Attributes): void =>
      this.#instruments.processDuration.record(durationS, { ...common, ...error });
    return new Operation({ api, clock: this.#clock, span, parent, onEnded });
  }

  /** Counts what a `for await` loop receives. The body of a loop is no function, so no span can be made active in it. */
  countDelivery(delivered: Delivered, group: string | null): void {
    this.#count(delivered, operationAttributes("receive", delivered.topic, group), false);
  }

  /** The headers that carry the active context, for a record that is sent later. None if it has a context of another trace. */
  activeHeaders(own: readonly Header[]): readonly Header[] {
    const api = this.#api;
    const active = api.context.active();
    const carried = api.trace.getSpanContext(contextOf(api, own));
    return carried === undefined || carried.traceId === api.trace.getSpanContext(active)?.traceId ? headersOf(api, active) : [];
  }

  /** Calls a function in the context that a record's headers carry. */
  inTraceOf<T>(headers: readonly Header[], run: () => T): T {
    return this.#api.context.with(contextOf(this.#api, headers), run);
  }

  #count(delivered: Delivered, attributes: Attributes, isJob: boolean): void {
    const records = "records" in delivered ? delivered.records : [delivered];
    this.#instruments.consumed.add(records.length, attributes);
    const [first] = records;
    if (first === undefined || first.timestamp < 0) return;
    const dueMs = isJob ? Math.max(first.timestamp, deliverAtOf(first)) : first.timestamp;
    this.#instruments.delay.record(Math.max(0, this.#clock.wallMs() - dueMs) / 1_000, attributes);
  }
}

/** The links of a span, one for each span that they lead to. */
class Links {
  readonly all: { readonly context: { readonly spanId: string } }[] = [];

  get isFull(): boolean {
    return this.all.length >= MAX_LINKS;
  }

  add(context: { readonly spanId: string } | undefined): void {
    if (context === undefined || this.isFull) return;
    if (this.all.findLast((link) => link.context.spanId === context.spanId) === undefined) this.all.push({ context });
  }
}

/** Awaits the result instead of adding a listener to it, because `close` finds the callback that awaits it by the async stack trace. */
async function endWhenSettled(operation: Operation, result: PromiseLike<unknown>): Promise<void> {
  try {
    await result;
  } catch (error) {
    operation.fail(error);
    throw error;
  }
  operation.end();
}

/** 0 for a job that is not delayed. */
function deliverAtOf({ headers }: AnyRecord): number {
  const value = headers.find(({ key }) => key === DELIVER_AT)?.value;
  return value ? Number(Buffer.from(value).toString()) || 0 : 0;
}
