import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { DecompressionLimitError } from "../../codecs.ts";
import { loadAddon } from "./addons.ts";
import { nodeCodecs } from "./node-codecs.ts";
import { wasmCodec } from "./wasm-codecs.ts";

const native = nodeCodecs();
const content = fc
  .array(
    fc.oneof(
      fc.uint8Array({ maxLength: 400 }),
      fc.record({ byte: fc.nat(255), length: fc.nat(150_000) }).map(({ byte, length }) => new Uint8Array(length).fill(byte)),
    ),
    { maxLength: 6 },
  )
  .map((pieces) => Buffer.concat(pieces));

test("the native add-ons that these tests compare with are installed", () => {
  for (const name of ["snappy", "lz4-napi"] as const) expect(loadAddon(name)).not.toBeNull();
});

describe.each(["snappy", "lz4"] as const)("%s in WebAssembly", (name) => {
  const wasm = wasmCodec(name);

  test("reads what the native codec writes, and writes what it reads", { tags: "slow" }, async () => {
    await fc.assert(
      fc.property(content, async (data) => {
        expect(data.equals(wasm.decompress(await native.compress(name, data), data.length))).toBe(true);
        expect(data.equals(await native.decompress(name, wasm.compress(data), data.length))).toBe(true);
      }),
      { examples: [[Buffer.alloc(0)]] },
    );
  });

  test("rejects data that expands beyond the limit, and accepts it at the limit", { tags: "slow" }, async () => {
    const size = 64 << 20;
    const bomb = await native.compress(name, new Uint8Array(size));
    const before = process.memoryUsage().rss;
    expect(() => wasm.decompress(bomb, 1 << 20)).toThrow(DecompressionLimitError);
    expect(process.memoryUsage().rss - before).toBeLessThan(32 << 20);
    expect(() => wasm.decompress(bomb, size - 1)).toThrow(DecompressionLimitError);
    expect(wasm.decompress(bomb, size)).toHaveLength(size);
  });

  test("damaged data stays within the limit or fails clearly, and does not affect the next call", { tags: "slow" }, async () => {
    const damage = fc.array(fc.record({ at: fc.nat(), byte: fc.nat(255) }), { minLength: 1, maxLength: 4 });
    await fc.assert(
      fc.property(content, damage, (data, changes) => {
        const intact = wasm.compress(data);
        const damaged = Uint8Array.from(intact);
        for (const { at, byte } of changes) damaged[at % damaged.length] = byte;
        let length = 0;
        try {
          length = wasm.decompress(damaged, data.length).length;
        } catch (error) {
          expect(String(error)).toContain(`Cannot decompress ${name} data`);
        }
        expect(length).toBeLessThanOrEqual(data.length);
        expect(data.equals(wasm.decompress(intact, data.length))).toBe(true);
      }),
      { numRuns: 200 },
    );
  });

  test("truncated data counts as damaged, not as too large", () => {
    const truncated = wasm.compress(Buffer.from("hello ".repeat(100))).subarray(0, -5);
    expect(() => wasm.decompress(truncated, 600)).toThrow(`Cannot decompress ${name} data`);
    expect(() => wasm.decompress(truncated, 600)).not.toThrow(DecompressionLimitError);
  });
});
