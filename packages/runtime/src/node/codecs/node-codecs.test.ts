import * as fc from "fast-check";
import { expect, onTestFinished, test, vi } from "vitest";
import { type CodecName, DecompressionLimitError } from "../../codecs.ts";
import { codecsContract } from "../../contract/codecs-contract.ts";
import { loadAddon } from "./addons.ts";
import { checkLz4 } from "./lz4-size.ts";
import { nodeCodecs } from "./node-codecs.ts";
import { zstdFrames } from "./zstd-frames.ts";

const codecs = nodeCodecs();
codecsContract("thread pool", codecs);

const names: CodecName[] = ["gzip", "snappy", "lz4", "zstd"];
/** Data of repeated bytes and noise, so that the codecs produce blocks of all types. */
const content = fc
  .array(
    fc.oneof(
      fc.uint8Array({ maxLength: 40 }),
      fc.record({ byte: fc.nat(255), length: fc.nat(70_000) }).map(({ byte, length }) => new Uint8Array(length).fill(byte)),
    ),
    { maxLength: 6 },
  )
  .map((pieces) => new Uint8Array(Buffer.concat(pieces)));

test.each(names)("damaged %s data never expands beyond the limit", { tags: "slow" }, async (codec) => {
  const damage = fc.array(fc.record({ at: fc.nat(), byte: fc.nat(255) }), { maxLength: 4 });
  await fc.assert(
    fc.property(content, damage, fc.nat(100_000), async (data, changes, limit) => {
      const compressed = Uint8Array.from(await codecs.compress(codec, data));
      for (const { at, byte } of changes) if (compressed.byteLength > 0) compressed[at % compressed.byteLength] = byte;
      try {
        expect((await codecs.decompress(codec, compressed, limit)).byteLength).toBeLessThanOrEqual(limit);
      } catch (error) {
        expect(String(error)).toContain(`Cannot decompress ${codec} data`);
      }
    }),
    { numRuns: 100 },
  );
});

test("without decompressing, the expanded size of lz4 data and the end of a zstd frame are found exactly", async () => {
  await fc.assert(
    fc.property(content, async (data) => {
      const size = data.byteLength;
      const lz4 = await codecs.compress("lz4", data);
      checkLz4(lz4, size);
      if (size > 0) expect(() => checkLz4(lz4, size - 1)).toThrow(`${size - 1} are allowed`);
      const zstd = await codecs.compress("zstd", data);
      expect(zstdFrames(zstd).map(({ length }) => length)).toEqual([zstd.length]);
    }),
    { numRuns: 100 },
  );
});

test("any bytes are either measured or refused with a clear error", { tags: "slow" }, async () => {
  await fc.assert(
    fc.property(
      fc.uint8Array({ maxLength: 200 }),
      fc.constantFrom([0x04, 0x22, 0x4d, 0x18], [0x28, 0xb5, 0x2f, 0xfd], [0x50, 0x2a, 0x4d, 0x18], []),
      (bytes, magic) => {
        for (const check of [checkLz4, zstdFrames]) {
          try {
            check(new Uint8Array([...magic, ...bytes]), 1000);
          } catch (error) {
            expect(String(error)).toContain("Cannot decompress");
          }
        }
      },
    ),
    { numRuns: 2000 },
  );
});

test("zstd data may have several frames, and a frame whose window is too large does not count as damaged", async () => {
  const frames = await Promise.all(["one ", "two"].map((text) => codecs.compress("zstd", Buffer.from(text))));
  const skippable = Uint8Array.of(0x50, 0x2a, 0x4d, 0x18, 1, 0, 0, 0, 7);
  expect(String(Buffer.from(await codecs.decompress("zstd", Buffer.concat([skippable, ...frames]), 7)))).toBe("one two");
  const gibibyteWindow = Uint8Array.of(0x28, 0xb5, 0x2f, 0xfd, 0, 20 << 3, 9, 0, 0, 65);
  await expect(codecs.decompress("zstd", gibibyteWindow, 1000)).rejects.toBeInstanceOf(DecompressionLimitError);
});

test("with little memory, the add-ons of snappy and lz4 never run on the thread pool, where each thread would keep its buffers", async () => {
  const [snappy, lz4] = [loadAddon("snappy"), loadAddon("lz4-napi")];
  const onPool = [
    ...(snappy === null ? [] : [vi.spyOn(snappy, "compress"), vi.spyOn(snappy, "uncompress")]),
    ...(lz4 === null ? [] : [vi.spyOn(lz4, "compressFrame"), vi.spyOn(lz4, "decompressFrame")]),
  ];
  onTestFinished(() => void vi.restoreAllMocks());
  const codecs = nodeCodecs(256 << 20);
  const data = Buffer.alloc(1_000_000, "abc");
  for (const name of ["snappy", "lz4"] as const) {
    const compressed = await codecs.compress(name, data);
    expect(data.equals(await codecs.decompress(name, compressed, data.length))).toBe(true);
    await expect(codecs.decompress(name, compressed, 1_000)).rejects.toThrow(DecompressionLimitError);
  }
  for (const call of onPool) expect(call.mock.calls.length).toBe(0);
});
