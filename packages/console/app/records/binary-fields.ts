// Shows keys and values that are Java's numbers, or UUIDs in 16 bytes. Only the display changes: exports and copies keep the stored bytes.
import { binaryText, type BinaryType, binaryTypes, guessBinaryType } from "@ottla/protocol";
import { bytesOf } from "./hex.ts";
import { contentOf } from "./outgoing-record.ts";
import type { DisplayRecord } from "./record-store.ts";

export type Part = "key" | "value";
/** Null shows a part as it is stored. */
export type ShownTypes = Readonly<Record<Part, BinaryType | null>>;

export const typeTitles: Readonly<Record<BinaryType, string>> = { long: "Long", integer: "Integer", double: "Double", uuid: "UUID" };

/** 16 bytes in base64. Longer content is not converted to bytes, because it can have megabytes. */
const MAX_LENGTH = 24;
const TOO_LONG = new Uint8Array(MAX_LENGTH);

/** The types that some of the records have the length of, and the one that all seem to have. */
export function possibleTypes(records: readonly DisplayRecord[], part: Part): { fitting: BinaryType[]; guess: BinaryType | null } {
  const sample = records.flatMap((record) => storedBytes(record, part) ?? []);
  // Most topics have some text of 4 or 8 bytes, and need no choice.
  const binary = sample.filter((bytes) => bytes.some((byte) => byte < 0x20 || byte >= 0x7f));
  return {
    fitting: binaryTypes.filter((type) => binary.some((bytes) => binaryText(type, bytes) !== null)),
    guess: guessBinaryType(sample),
  };
}

/** @returns null if the part is not of this type */
export function typedText(record: DisplayRecord, part: Part, type: BinaryType | null): string | null {
  const bytes = type === null ? null : storedBytes(record, part);
  return type === null || bytes === null ? null : binaryText(type, bytes);
}

/** The record as its row shows it. */
export function withTypes(record: DisplayRecord, types: ShownTypes): DisplayRecord {
  const [key, value] = [typedText(record, "key", types.key), typedText(record, "value", types.value)];
  if (value === null) return key === null ? record : { ...record, key };
  // A number may begin like a schema id, which the registry then does not know.
  const { valueError: _, ...rest } = record;
  return { ...rest, key: key ?? record.key, value, valueKind: "text" };
}

/** Null if there is none, or if a schema has decoded it. */
function storedBytes(record: DisplayRecord, part: Part): Uint8Array | null {
  const content = part === "key" ? record.key : contentOf(record);
  if (content === null || record[`${part}Schema`] !== undefined) return null;
  return (typeof content === "string" ? content : content.base64).length > MAX_LENGTH ? TOO_LONG : bytesOf(content);
}
