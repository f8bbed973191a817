/** The text encoding that a byte-order mark indicates. */
export interface Encoding {
  readonly name: "utf-8" | "utf-16le" | "utf-16be";
  /** The length of the byte-order mark in bytes. */
  readonly length: number;
}

const marks: readonly (readonly [mark: readonly number[], name: Encoding["name"]])[] = [
  [[0xef, 0xbb, 0xbf], "utf-8"],
  [[0xff, 0xfe], "utf-16le"],
  [[0xfe, 0xff], "utf-16be"],
];

/** The encoding that a leading byte-order mark names; null without such a mark. Editors and shells on Windows write one. */
export function bomEncoding(bytes: Uint8Array): Encoding | null {
  for (const [mark, name] of marks) if (mark.every((byte, at) => bytes[at] === byte)) return { name, length: mark.length };
  return null;
}

/** Whether `bytes` may be the first part of a byte-order mark. */
export function mayBeIncompleteBom(bytes: Uint8Array): boolean {
  return bytes.length < 3 && marks.some(([mark]) => bytes.every((byte, at) => mark[at] === byte));
}
