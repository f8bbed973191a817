const TWO_32 = 2 ** 32;

/** Reads a 64-bit integer. Values beyond ±(2^53 - 1) give a number that is not a safe integer, which the caller must check. */
export function readInt64(view: DataView, at: number): number {
  return view.getInt32(at) * TWO_32 + view.getUint32(at + 4);
}

export function writeInt64(view: DataView, at: number, value: number): void {
  view.setInt32(at, Math.floor(value / TWO_32));
  // `setUint32` keeps the low 32 bits, also of a negative value.
  view.setUint32(at + 4, value);
}

export function dataView(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}
