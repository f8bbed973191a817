import { expect, test } from "vitest";
import { MAX_LINE_BYTES, splitLines } from "./lines.ts";

async function lines(...chunks: Buffer[]): Promise<string[]> {
  const found: string[] = [];
  for await (const { bytes, number } of splitLines("-", stream(chunks))) found.push(`${number} ${bytes.toString("latin1")}`);
  return found;
}

async function* stream(chunks: readonly Buffer[]): AsyncIterable<Buffer> {
  yield* chunks;
}

test("lines end with LF or CRLF, the last one also without, and keep every other byte", async () => {
  const input = Buffer.from("a\r\n\nb\rc\xff\x00\nlast", "latin1");
  const expected = ["1 a", "2 ", "3 b\rc\xff\x00", "4 last"];
  expect(await lines(input)).toEqual(expected);
  expect(await lines(...Array.from(input, (byte) => Buffer.of(byte)))).toEqual(expected);
  expect(await lines()).toEqual([]);
});

test("a line may have as many bytes as the limit, and not one more", { tags: "slow" }, async () => {
  const most = Buffer.alloc(MAX_LINE_BYTES);
  const lengths = async (...chunks: Buffer[]): Promise<number[]> => {
    const found: number[] = [];
    for await (const { bytes } of splitLines("-", stream(chunks))) found.push(bytes.length);
    return found;
  };
  expect(await lengths(Buffer.from("a\n"), most, Buffer.from("\n"))).toEqual([1, MAX_LINE_BYTES]);
  await expect(lengths(Buffer.from("a\n"), most, Buffer.from("x\n"))).rejects.toThrow(
    `standard input, line 2 is longer than ${MAX_LINE_BYTES} bytes`,
  );
});
