import { readFile, stat } from "node:fs/promises";
import { fileURLToPath } from "node:url";
import { messageOf } from "@ottla/host";
import { withoutCredentials } from "@ottla/protocol";

const BYTES_MAX = 1024 * 1024;
const REDIRECTS_MAX = 5;

/** Reads the public keys (JWKS) that verify OAuth tokens, from a file or over HTTP.
 * @param url an https:, http: or file: URL
 * @throws Error when they cannot be read, or are larger than 1 MiB */
export async function readTokenKeys(url: string, signal: AbortSignal): Promise<string> {
  if (url.startsWith("file:")) {
    const path = fileURLToPath(url);
    const { size } = await stat(path);
    if (size > BYTES_MAX) throw tooLarge(url);
    return readFile(path, { encoding: "utf8", signal });
  }
  const response = await request(url, signal);
  if (!response.ok) {
    await response.body?.cancel();
    throw new Error(`${withoutCredentials(url)} responded with ${response.status} ${response.statusText}`);
  }
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  // Leaving the loop cancels the response.
  for await (const chunk of response.body ?? []) {
    bytes += chunk.byteLength;
    if (bytes > BYTES_MAX) throw tooLarge(url);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks).toString("utf8");
}

/**
 * Follows redirects itself, because `fetch` would also follow one from https to http, where an attacker on the network could replace the
 * keys.
 */
async function request(url: string, signal: AbortSignal): Promise<Response> {
  let at = new URL(url);
  for (let redirects = 0; redirects <= REDIRECTS_MAX; redirects++) {
    const response = await fetch(at, { signal, headers: { accept: "application/json" }, redirect: "manual" }).catch((error: unknown) => {
      throw signal.aborted ? error : unreachable(at, error);
    });
    const location = response.headers.get("location");
    if (response.status < 300 || response.status >= 400 || location === null) return response;
    await response.body?.cancel();
    const next = new URL(location, at);
    if (next.protocol !== "https:" && next.protocol !== at.protocol)
      throw new Error(
        `${withoutCredentials(url)} redirects from ${at.protocol}// to ${next.protocol}//, where the keys could be forged; configure their https URL directly`,
      );
    at = next;
  }
  throw new Error(`${withoutCredentials(url)} redirects more than ${REDIRECTS_MAX} times`);
}

/** `fetch` only says that it failed; the reason is in the error's `cause`. */
function unreachable({ origin }: URL, error: unknown): Error {
  const cause = error instanceof Error && error.cause instanceof Error ? error.cause : error;
  const { code = "" } = cause as NodeJS.ErrnoException;
  // These are parts of OpenSSL's codes for a certificate that no trusted authority has signed.
  const advice = /SELF_SIGNED|LEAF_SIGNATURE|ISSUER_CERT/.test(code)
    ? "; if a private CA has signed its certificate, name the file with that CA's certificate in the environment variable NODE_EXTRA_CA_CERTS of this node"
    : "";
  return new Error(`${origin} cannot be reached: ${messageOf(cause)}${advice}`, { cause: error });
}

function tooLarge(url: string): Error {
  return new Error(`${withoutCredentials(url)} has more than ${BYTES_MAX} bytes, which is too large for a key set`);
}
