import type { ConsumerRecord } from "@ottla/client";
import type { Producer, RecordMetadata } from "kafkajs";
import type { Scene } from "./both.ts";

export const FEW_RETRIES = { retries: 1, initialRetryTime: 10 };

export function sendValue(sender: Pick<Producer, "send">, topic: string, value = "v", options = {}): Promise<RecordMetadata[]> {
  return sender.send({ topic, messages: [{ value }], ...options });
}

/** Waits for the first committed records of a topic. */
export async function firstRecords({ native }: Scene, topic: string, count: number): Promise<ConsumerRecord[]> {
  await using consumer = native.consumer({ assign: [topic], offsetReset: "earliest", count });
  const records = [];
  for await (const record of consumer) records.push(record);
  return records;
}

export async function firstValues(scene: Scene, topic: string, count: number): Promise<(string | null)[]> {
  return (await firstRecords(scene, topic, count)).map(({ value }) => textOf(value));
}

export function textOf(bytes: Uint8Array | null): string | null {
  return bytes && Buffer.from(bytes).toString();
}

/** Rejects unless the call fails. */
export function failureOf(call: Promise<unknown>): Promise<Error> {
  return call.then(
    () => Promise.reject(new Error("The call has succeeded")),
    (error: Error) => error,
  );
}
