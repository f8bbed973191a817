import type { Transform } from "node:stream";
import { createBrotliDecompress, createGunzip, createInflate } from "node:zlib";
import { isEarlierRelease } from "@ottla/host";
import { ProtocolError } from "@ottla/protocol";

/** The decompressor for each content coding of RFC 9110. */
const decoders: Readonly<Record<string, () => Transform>> = {
  gzip: createGunzip,
  "x-gzip": createGunzip,
  deflate: createInflate,
  br: createBrotliDecompress,
};

/**
 * Before this release of Node, malformed input makes the Brotli decoder write outside its buffer, which can let the sender run code
 * (CVE-2026-111497).
 * @see https://nodejs.org/en/blog/vulnerability/october-2026-security-releases
 */
const BROTLI_FIXED_RELEASE = "26.12.1";

export function isCompressed(contentEncoding: string): boolean {
  return contentEncoding !== "" && contentEncoding.toLowerCase() !== "identity";
}

/** Creates the decompressor for the content-encoding header of a request that {@link isCompressed}.
 * @throws ProtocolError UNSUPPORTED_COMPRESSION_TYPE */
export function createDecoder(contentEncoding: string, nodeVersion = process.versions.node): Transform {
  const coding = contentEncoding.toLowerCase();
  const create = Object.hasOwn(decoders, coding) ? decoders[coding] : undefined;
  if (create !== undefined && coding !== "br") return create();
  const isBrotliSafe = !isEarlierRelease(nodeVersion, BROTLI_FIXED_RELEASE);
  if (create !== undefined && isBrotliSafe) return create();
  const accepted = isBrotliSafe ? "gzip, deflate, br" : "gzip, deflate";
  const reason = coding === "br" ? `, which is only safe to decode if the node runs on Node.js ${BROTLI_FIXED_RELEASE} or later` : "";
  throw new ProtocolError(
    "UNSUPPORTED_COMPRESSION_TYPE",
    `The request has content-encoding: ${coding}${reason}; this API accepts ${accepted}, or a body that is not compressed`,
  );
}
