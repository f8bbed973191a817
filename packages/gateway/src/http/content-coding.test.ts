import { text } from "node:stream/consumers";
import { brotliCompressSync, deflateSync, gzipSync } from "node:zlib";
import { expect, test } from "vitest";
import { createDecoder } from "./content-coding.ts";

test.each(["20.20.2", "21.7.3", "22.9.0", "22.23.3", "23.11.1", "24.22.0", "25.9.0", "26.12.0"])(
  "Node %s, whose Brotli decoder is vulnerable, rejects br and still decodes gzip and deflate",
  async (version) => {
    for (const coding of ["br", "BR"])
      expect(() => createDecoder(coding, version)).toThrow(expect.objectContaining({ error: "UNSUPPORTED_COMPRESSION_TYPE" }));
    expect(await text(createDecoder("gzip", version).end(gzipSync("Ann")))).toBe("Ann");
    expect(await text(createDecoder("deflate", version).end(deflateSync("Ann")))).toBe("Ann");
  },
);

test.each(["22.23.4", "22.100.0", "24.22.1", "26.12.1", "27.0.0"])("Node %s decodes br", async (version) => {
  expect(await text(createDecoder("br", version).end(brotliCompressSync("Bob")))).toBe("Bob");
});
