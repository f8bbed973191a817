// Keys and values as Java's LongSerializer, IntegerSerializer and DoubleSerializer write them, and UUIDs in 16 bytes. Nothing in a record
// names such a type. The command and the console share this file, so it uses nothing of Node.js.

export const binaryTypes = ["long", "integer", "double", "uuid"] as const;

export type BinaryType = (typeof binaryTypes)[number];

const lengths: Readonly<Record<BinaryType, number>> = { long: 8, integer: 4, double: 8, uuid: 16 };
/** The magnitudes of the doubles that people store. A count that is read as a double is far smaller, and text is mostly far larger. */
const [MIN_DOUBLE, MAX_DOUBLE] = [1e-12, 1e18];

/** @returns null if the bytes do not have the type's length */
export function binaryText(type: BinaryType, bytes: Uint8Array): string | null {
  if (bytes.length !== lengths[type]) return null;
  const view = viewOf(bytes);
  switch (type) {
    case "long":
      return String(view.getBigInt64(0));
    case "integer":
      return String(view.getInt32(0));
    case "double":
      return String(view.getFloat64(0));
    case "uuid":
      return Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0"))
        .join("")
        .replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
  }
}

/** The type that all the keys, or all the values, of a sample plausibly have. Null for text, and if in doubt. */
export function guessBinaryType(sample: readonly Uint8Array[]): BinaryType | null {
  const fitting = binaryTypes.find((type) => sample.every((bytes) => bytes.length === lengths[type] && isPlausible(type, viewOf(bytes))));
  if (fitting === undefined || sample.every(isText)) return null;
  // Zero has the same bytes in every type. And a long from 2^24 on cannot be told from a schema id with three bytes of Avro after it.
  return sample.some((bytes) => bytes.some((byte) => byte !== 0) && !(fitting === "long" && beginsWithSchemaId(bytes))) ? fitting : null;
}

function beginsWithSchemaId(bytes: Uint8Array): boolean {
  return bytes[0] === 0 && viewOf(bytes).getUint32(1) !== 0;
}

function isPlausible(type: BinaryType, view: DataView): boolean {
  switch (type) {
    case "long":
    case "integer":
      // From 8 on, the first byte may be a field tag of Protobuf.
      return view.getInt8(0) >= -1 && view.getInt8(0) < 8;
    case "double": {
      const magnitude = Math.abs(view.getFloat64(0));
      return magnitude === 0 || (magnitude >= MIN_DOUBLE && magnitude <= MAX_DOUBLE);
    }
    case "uuid": {
      // RFC 9562 has the versions 1 to 8, and the variant bits 10.
      const version = view.getUint8(6) >> 4;
      return version >= 1 && version <= 8 && view.getUint8(8) >> 6 === 0b10;
    }
  }
}

/** Bytes that are not UTF-8 are decoded to U+FFFD. */
function isText(bytes: Uint8Array): boolean {
  return /^(?:[^\p{Cc}\ufffd]|[\t\r\n])*$/u.test(new TextDecoder().decode(bytes));
}

function viewOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}
