import type { IncomingHttpHeaders } from "node:http";
import { MISSED_TOMBSTONES_HEADER, OPEN_TRANSACTION_HEADER } from "./streamed-response.ts";

/** The content types that a web page may send to any server without a preflight request (CORS). */
const SIMPLE_CONTENT_TYPES = /^(application\/x-www-form-urlencoded|multipart\/form-data|text\/plain)\b/i;

interface Origins {
  /** Web pages that may use the API, such as https://dashboard.example, from the setting http.api.origins. */
  readonly permitted: readonly string[];
  /** Whether the request came encrypted. */
  readonly isEncrypted: boolean;
}

/**
 * Checks for requests from web pages of other origins, which must not read or change anything. Browsers say where a page comes from in the
 * headers Origin and Sec-Fetch-Site; programs send neither.
 * @returns why the request is refused; null if it is allowed
 */
export function crossOriginError(method: string, headers: IncomingHttpHeaders, { permitted, isEncrypted }: Origins): string | null {
  const { origin, host = "", "sec-fetch-site": site } = headers;
  if (origin === undefined && site === undefined) return null;
  if (origin !== undefined && permitted.includes(origin)) return null;
  // Sec-Fetch-Site is "none" when the user has made the request, by typing the address or opening a bookmark.
  const isSameOrigin = origin === undefined || origin === `${isEncrypted ? "https" : "http"}://${host}`;
  // A page from another port of localhost is of the same site, but not of the same origin.
  if (!isSameOrigin || (site !== undefined && site !== "same-origin" && site !== "none"))
    return `Web pages of ${origin ?? "other origins"} may not use this API; the setting http.api.origins lists the allowed origins`;
  // A second protection against forged requests (CSRF): a form can send only these types, while the node's own pages send JSON from
  // scripts.
  const type = headers["content-type"] ?? "";
  if (method === "POST" && (type === "" || SIMPLE_CONTENT_TYPES.test(type)))
    return `Web pages must send content-type: application/json, not ${type === "" ? "none" : JSON.stringify(type)}`;
  return null;
}

/** The CORS headers with which a browser lets a permitted page read the response. */
export function crossOriginHeaders({ origin }: IncomingHttpHeaders, { permitted }: Origins): Record<string, string> {
  if (origin === undefined || !permitted.includes(origin)) return { vary: "Origin" };
  return {
    vary: "Origin",
    "access-control-allow-origin": origin,
    "access-control-allow-methods": "GET, POST",
    "access-control-allow-headers": "authorization, content-encoding, content-type, last-event-id",
    "access-control-expose-headers": `${OPEN_TRANSACTION_HEADER}, ${MISSED_TOMBSTONES_HEADER}`,
    "access-control-max-age": "600",
  };
}
