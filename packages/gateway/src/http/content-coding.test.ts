import { text } from "node:stream/consumers";
import { brotliCompressSync, deflateSync, gzipSync } from "node:zlib";
import { expect, test } from "vitest";
import { createDecoder } from "./content-coding.ts";

test.each(["26.0.0", "26.9.0", "26.12.0"])(
  "Node %s, whose Brotli decoder is vulnerable, rejects br and still decodes gzip and deflate",
  async (version) => {
    for (const coding of ["br", "BR"])
      expect(() => createDecoder(coding, version)).toThrow(expect.objectContaining({ error: "UNSUPPORTED_COMPRESSION_TYPE" }));
    expect(await text(createDecoder("gzip", version).end(gzipSync("Ann")))).toBe("Ann");
    expect(await text(createDecoder("deflate", version).end(deflateSync("Ann")))).toBe("Ann");
  },
);

test.each(["26.12.1", "26.100.0", "27.0.0"])("Node %s decodes br", async (version) => {
  expect(await text(createDecoder("br", version).end(brotliCompressSync("Bob")))).toBe("Bob");
});
