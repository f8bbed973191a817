// Names and values from OpenTelemetry's semantic conventions for messaging. Those that begin with "ottla." are our own.
import { ProtocolError } from "@ottla/protocol";
import type { Attributes, Meter } from "./api.ts";

export const SpanKind = { PRODUCER: 3, CONSUMER: 4 } as const;
export const STATUS_ERROR = 2;
/** The SDK's default limit. Further links would only be dropped. */
export const MAX_LINKS = 128;

export const PARTITION = "messaging.destination.partition.id";
export const OFFSET = "messaging.kafka.offset";
export const TOMBSTONE = "messaging.kafka.message.tombstone";
export const MESSAGE_COUNT = "messaging.batch.message_count";
export const CLIENT_ID = "messaging.client.id";
export const ATTEMPT = "ottla.attempt";

const DURATION_BUCKETS_S = [0.005, 0.01, 0.025, 0.05, 0.075, 0.1, 0.25, 0.5, 0.75, 1, 2.5, 5, 7.5, 10];
const DELAY_BUCKETS_S = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60, 300, 900, 3_600];

export interface Instruments {
  readonly sent: ReturnType<Meter["createCounter"]>;
  readonly consumed: ReturnType<Meter["createCounter"]>;
  readonly sendDuration: ReturnType<Meter["createHistogram"]>;
  readonly processDuration: ReturnType<Meter["createHistogram"]>;
  readonly delay: ReturnType<Meter["createHistogram"]>;
  readonly lag: ReturnType<Meter["createObservableGauge"]>;
  readonly stalled: ReturnType<Meter["createObservableGauge"]>;
}

export function createInstruments(meter: Meter): Instruments {
  const records = (description: string): object => ({ description, unit: "{message}" });
  const seconds = (description: string, explicitBucketBoundaries: number[]): object => ({
    description,
    unit: "s",
    advice: { explicitBucketBoundaries },
  });
  return {
    sent: meter.createCounter("messaging.client.sent.messages", records("Records that producers tried to send.")),
    consumed: meter.createCounter("messaging.client.consumed.messages", records("Records that were delivered to the application.")),
    sendDuration: meter.createHistogram("messaging.client.operation.duration", seconds("Duration of a send.", DURATION_BUCKETS_S)),
    processDuration: meter.createHistogram("messaging.process.duration", seconds("Duration of processing.", DURATION_BUCKETS_S)),
    delay: meter.createHistogram("ottla.consumer.delay", seconds("Time from a record's timestamp to its delivery.", DELAY_BUCKETS_S)),
    lag: meter.createObservableGauge("ottla.consumer.lag", {
      description: "Offsets of a partition that are not processed yet.",
      unit: "{offset}",
    }),
    stalled: meter.createObservableGauge("ottla.consumer.stalled", { description: "Time without progress in a partition.", unit: "s" }),
  };
}

/** The attributes that all metrics and spans have. Their values are bounded by the application's topics and groups. */
export function destinationAttributes(topic: string, group: string | null): Attributes {
  const attributes: Attributes = { "messaging.system": "kafka", "messaging.destination.name": topic };
  if (group !== null) attributes["messaging.consumer.group.name"] = group;
  return attributes;
}

export function operationAttributes(operation: "send" | "receive" | "process", topic: string, group: string | null): Attributes {
  const attributes = destinationAttributes(topic, group);
  attributes["messaging.operation.name"] = operation;
  attributes["messaging.operation.type"] = operation;
  return attributes;
}

/** Kafka's name of the error, or else its class. Never its message, which has unboundedly many values. */
export function errorAttributes(error: unknown): Attributes {
  if (error instanceof ProtocolError) return { "error.type": error.error };
  if (!(error instanceof Error)) return { "error.type": "_OTHER" };
  // Many subclasses do not set a name.
  return { "error.type": error.name === "Error" ? error.constructor.name : error.name };
}
