import type { Admin, AdminConfig, SeekEntry } from "kafkajs";
import { outcomeOf, type Scene } from "./both.ts";

export const FEW_RETRIES = { retry: { retries: 2, initialRetryTime: 10 } };
export const INVALID = { name: "KafkaJSNonRetriableError", retriable: false };
export const UNKNOWN_TOPIC = { name: "KafkaJSProtocolError", type: "UNKNOWN_TOPIC_OR_PARTITION", code: 3, retriable: true };
const ERROR_FIELDS = ["name", "retriable", "type", "code", "cause", "errors", "groups", "topic", "partition", "partitions"];

export function adminOf(scene: Scene, config?: AdminConfig): Promise<Admin> {
  return scene.connect(scene.kafka({ connectionTimeout: 30_000 }).admin(config));
}

/** Like `outcomeOf`, but keeps the fields of errors. */
export async function detailsOf(call: () => unknown): Promise<unknown> {
  const withFields = (_: string, value: unknown): unknown =>
    value instanceof Error ? Object.fromEntries(ERROR_FIELDS.map((field) => [field, Reflect.get(value, field)])) : value;
  return JSON.parse(JSON.stringify((await outcomeOf(call)) ?? null, withFields));
}

/** The order of kafkajs depends on the brokers. */
export function byPartition<T extends { partition: number }>(entries: T[]): T[] {
  return entries.toSorted((one, other) => one.partition - other.partition);
}

export function offsets(...values: number[]): SeekEntry[] {
  return values.map((offset, partition) => ({ partition, offset: String(offset) }));
}

export function times<T>(length: number, value: T): T[] {
  return Array.from({ length }, () => value);
}
