import type { IncomingMessage, ServerResponse } from "node:http";
import { gunzipSync } from "node:zlib";
import type { PageFile } from "@ottla/console";

/** The console loads nothing from other origins, and no other page may show it in a frame. */
const HEADERS = {
  "content-security-policy":
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
  "cross-origin-resource-policy": "same-origin",
  "cross-origin-opener-policy": "same-origin",
  "referrer-policy": "no-referrer",
  "x-content-type-options": "nosniff",
  "cache-control": "no-cache",
} as const;

/** Sends a static file of the web console. The files are stored gzipped. */
export function sendPageFile({ headers }: IncomingMessage, response: ServerResponse, { type, gzip }: PageFile): void {
  response.appendHeader("vary", "Accept-Encoding");
  // Every browser accepts gzip; curl does so only with --compressed.
  const isCompressed = /\bgzip\b/.test(headers["accept-encoding"] ?? "");
  const body = isCompressed ? gzip : gunzipSync(gzip);
  const encoding = isCompressed ? { "content-encoding": "gzip" } : {};
  response.writeHead(200, { ...HEADERS, ...encoding, "content-type": type, "content-length": body.length }).end(body);
}
