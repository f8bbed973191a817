import type { IncomingMessage } from "node:http";
import { FORWARDING_HEADERS, hashOf, type LocalProxies, sameSecret } from "@ottla/host";
import { isLoopback } from "@ottla/protocol";
import type { ListenSettings } from "../query-address.ts";

interface Rejection {
  readonly status: 401 | 403;
  readonly message: string;
}

/** The value of the header `Authorization` that proves a secret. */
export function authorizationOf(secret: string): string {
  return `Bearer ${secret}`;
}

/** Why a request may not read the program's tables; null if it may. */
export async function rejectionOf(
  { headers, httpVersion, socket }: IncomingMessage,
  { host, secret }: ListenSettings,
  proxies: LocalProxies,
): Promise<Rejection | null> {
  if (typeof secret === "string") {
    // Hashes have one length, so the time of the comparison does not tell the length of the secret either.
    const digest = (text: string): Uint8Array => hashOf("sha256", Buffer.from(text));
    const given = (headers.authorization ?? "").replace(/^bearer +/i, "Bearer ");
    if (sameSecret(digest(given), digest(authorizationOf(secret)))) return null;
    return { status: 401, message: 'Send the value of the option listenSecret in the header "Authorization: Bearer SECRET"' };
  }
  const onlyLocal = (sender: string): Rejection => ({
    status: 403,
    message: `This listener accepts only programs on its own machine, not ${sender}: set the option listenSecret, and send that secret`,
  });
  // DNS rebinding: a page from the internet can point its own host name at 127.0.0.1, and its browser would let it read the answer.
  if (isLoopback(host) && !isLoopback(hostOf(`http://${headers.host ?? ""}`)))
    return onlyLocal(`requests for the host "${headers.host ?? ""}"`);
  if (secret === false) return null;
  if (headers.origin !== undefined) return onlyLocal("web pages");
  // By default nginx adds no header, but before 1.29.7 it forwards requests as HTTP/1.0.
  if (httpVersion === "1.0" || FORWARDING_HEADERS.some((name) => headers[name] !== undefined)) return onlyLocal("a proxy");
  const proxy = await proxies.nameAt(socket);
  return proxy === null ? null : onlyLocal(`the proxy ${proxy} or its user`);
}

/** The headers that let a web page read the response. Only pages of the listener's host name get them, on any port. */
export function corsHeaders({ headers: { origin = "", host = "" } }: IncomingMessage, { secret }: ListenSettings): Record<string, string> {
  const isAllowed = secret !== undefined && hostOf(origin) !== "" && hostOf(origin) === hostOf(`http://${host}`);
  return isAllowed ? { "access-control-allow-origin": origin, "access-control-allow-headers": "authorization" } : {};
}

function hostOf(url: string): string {
  return URL.canParse(url) ? new URL(url).hostname.replace(/^\[|\]$/g, "") : "";
}
