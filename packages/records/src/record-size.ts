import type { OutgoingRecord } from "@ottla/client";

/** The bytes of a record's key, value and headers. An empty header counts as one. */
export function sizeOf({ key, value, headers }: OutgoingRecord): number {
  const pairs = (headers ?? []) as readonly (readonly [string, string | Uint8Array | null])[];
  return pairs.reduce((sum, [name, content]) => sum + 1 + bytesOf(name) + bytesOf(content), bytesOf(key) + bytesOf(value));
}

function bytesOf(field: string | Uint8Array | null | undefined): number {
  return typeof field === "string" ? Buffer.byteLength(field) : (field?.length ?? 0);
}
