import type { OutgoingRecord, Producer, RecordMetadata as Stored } from "@ottla/client";
import type { IHeaders } from "../api/client.ts";
import type { Message, RecordMetadata, TopicMessages } from "../api/producer.ts";
import { invalid, listOf, nameOf, wholeNumber } from "../session/options.ts";

type Writable<T> = { -readonly [Key in keyof T]: T[Key] };

export function checkMessages({ topic, messages }: TopicMessages): void {
  nameOf("topic", topic);
  for (const message of listOf("messages", messages)) {
    if (!isField(message?.value)) throw invalid(`type of a value for topic "${topic}"`, typeof message?.value, "text, a Buffer or null");
    if (!isField(message.key ?? null)) throw invalid(`type of a key for topic "${topic}"`, typeof message.key, "text, a Buffer or null");
  }
}

function isField(field: unknown): boolean {
  return typeof field === "string" || field === null || ArrayBuffer.isView(field);
}

/** @param partition null leaves the choice to the client */
export function toRecord({ key = null, value, headers, timestamp }: Message, partition: number | null): OutgoingRecord {
  const record: Writable<OutgoingRecord> = partition === null ? { key, value } : { key, value, partition };
  if (headers != null) record.headers = toHeaderList(headers);
  // The number 0 means the current time, and only the text "0" means 1970.
  if (timestamp) record.timestamp = wholeNumber("timestamp", timestamp, -1);
  return record;
}

function toHeaderList(headers: IHeaders): { key: string; value: string | Buffer | null }[] {
  const list = [];
  for (const key of Object.keys(headers)) {
    const given = headers[key];
    if (Array.isArray(given)) for (const value of given) list.push({ key, value });
    else list.push({ key, value: given ?? null });
  }
  return list;
}

/** One result for each partition. */
export function toResults(producer: Producer, records: readonly Stored[]): RecordMetadata[] {
  const firsts: Stored[] = [];
  for (const record of records) firsts[record.partition] ??= record;
  return Object.values(firsts).map((first) => toResult(producer, first));
}

export function toResult(producer: Producer, { topic, partition, offset, timestamp }: Stored): RecordMetadata {
  const { logAppendTimeMs = -1, logStartOffset = -1 } = producer.lastAcknowledgement(topic, partition) ?? {};
  const logAppendTime = logAppendTimeMs < 0 ? "-1" : `${timestamp}`;
  return { topicName: topic, partition, errorCode: 0, baseOffset: `${offset}`, logAppendTime, logStartOffset: `${logStartOffset}` };
}
