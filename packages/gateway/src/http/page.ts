import { createHash } from "node:crypto";
import type { IncomingMessage, ServerResponse } from "node:http";
import { gunzipSync } from "node:zlib";
import { type PageFile, pageFiles } from "@ottla/console";

/** The page's one inline script, which the policy allows by its hash. */
const inlineScript = /<script>(.*?)<\/script>/s.exec(gunzipSync(pageFiles.get("/")?.gzip ?? "").toString())?.[1] ?? "";
const inlineHash = createHash("sha256").update(inlineScript).digest("base64");

/** The console loads nothing from other origins, and no other page may show it in a frame. */
const HEADERS = {
  "content-security-policy": `default-src 'none'; script-src 'self' 'sha256-${inlineHash}'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'`,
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
