import type { CodecStep } from "@ottla/client";
import { encoded } from "@ottla/client/internal";
import type { StreamRecord } from "../record.ts";
import type { TopicUse } from "../program/step.ts";
import type { Output } from "./outbox.ts";
import { type BoundCodecs, withoutSchemaIds } from "../program/topic-codecs.ts";

type Field = Uint8Array | string | null;

/** Encodes a record for an external topic whose codecs may need a request first.
 * @returns the output, or a step that yields it */
export function boundOutput(topic: TopicUse, bound: BoundCodecs, record: StreamRecord): Output | CodecStep<Output> {
  const encode = (part: "key" | "value"): Field | CodecStep<Uint8Array> =>
    record[part] === null ? null : (bound[part]?.encode(record[part]) ?? encoded(topic[part], record[part]));
  const [key, value] = [encode("key"), encode("value")];
  const { timestamp } = record;
  const passed = withoutSchemaIds(record.headers, bound);
  const outputOf = (key: Field, value: Field): Output => {
    const added = [...((key !== null && bound.key?.headers) || []), ...((value !== null && bound.value?.headers) || [])];
    const headers = [...passed.filter((header) => !added.some(({ key }) => key === header.key)), ...added];
    return { topic: topic.name, isInternal: false, key, value, timestamp, headers: headers.map(({ key, value }) => [key, value] as const) };
  };
  if (typeof key !== "function" && typeof value !== "function") return outputOf(key, value);
  return async (signal) =>
    outputOf(typeof key === "function" ? await key(signal) : key, typeof value === "function" ? await value(signal) : value);
}
