import { type IncomingMessage, request as httpRequest } from "node:http";
import { request as httpsRequest } from "node:https";
import { OptionError, type SchemaRegistryOptions, type TlsOptions } from "@ottla/client";
import { ClientTls } from "@ottla/client/internal";
import { abortable, messageOf, nodeClock, stallDeadline, withPemLines } from "@ottla/runtime";
import { SchemaRegistryError } from "./errors.ts";

/** One request of a registry's HTTP API. */
export interface RegistryRequest {
  readonly method: "GET" | "POST" | "PUT" | "DELETE";
  /** With its query, such as `/subjects?deleted=true`. */
  readonly path: string;
  /** JSON. */
  readonly body?: string | undefined;
}

/** A registry's response, whatever its status. */
export interface RegistryResponse {
  status: number;
  body: string;
  /** From the header Retry-After. */
  retryAfterMs?: number | undefined;
}

/** Carries a request to a registry, and returns its response whatever the status. */
export type RegistryTransport = (request: RegistryRequest, signal: AbortSignal | undefined) => Promise<RegistryResponse>;

/** The options for one request, with the certificates that are current then. */
interface RequestOptions extends Omit<SchemaRegistryOptions, "tls" | "clusterTrust"> {
  readonly tls: TlsOptions | undefined;
  readonly clusterTrust: TlsOptions | undefined;
}

const CONTENT_TYPE = "application/vnd.schemaregistry.v1+json";
/** A request fails after this long without a part of its response. A large response may take longer as a whole. */
const MAX_SILENCE_MS = 30_000;
const MAX_RESPONSE_BYTES = 64 << 20;
/** Node.js's codes for failures that another attempt would meet too. */
const LASTING_FAILURE = /CERT|SELF_SIGNED|UNABLE_TO_|^ERR_(SSL|OSSL|INVALID)|^EPROTO$|^HPE_/;
const UNKNOWN_ISSUER = /SELF_SIGNED|^UNABLE_TO_(GET_ISSUER|VERIFY_LEAF)/;

/** Sends each request to the URL that answered last, and to the others in turn if that one fails.
 * @throws OptionError for a URL that is not `http:` or `https:` */
export function httpTransport(options: SchemaRegistryOptions): RegistryTransport {
  const urls = [options.url].flat().map(parseUrl);
  if (urls.length === 0) throw new OptionError("schemaRegistry", "schemaRegistry.url is an empty list: give at least one URL");
  const tls = renewing(options.tls);
  const clusterTrust = renewing(options.clusterTrust);
  let preferred = 0;
  return async (request, signal) => {
    const current = { ...options, tls: tls(), clusterTrust: clusterTrust() };
    const first = preferred;
    for (let attempt = 0; ; attempt++) {
      const index = (first + attempt) % urls.length;
      const isLast = attempt === urls.length - 1;
      try {
        const response = await exchangeWithEitherCa(urls[index] as URL, current, request, signal);
        if (response.status < 500) preferred = index;
        if (response.status < 500 || isLast) return response;
      } catch (error) {
        signal?.throwIfAborted();
        if (isLast) throw error;
      }
    }
  };
}

/** As for brokers, the previous certificates stay in use while a function returns unusable ones. */
function renewing(option: SchemaRegistryOptions["tls"]): () => TlsOptions | undefined {
  if (typeof option !== "function") return () => option;
  const tls = new ClientTls(option);
  return () => tls.options();
}

/** The URLs as messages show them: without a user and password. */
export function shownUrls({ url }: SchemaRegistryOptions): string {
  return [url].flat().map(parseUrl).map(shown).join(", ");
}

function shown(url: URL): string {
  return url.origin + url.pathname.replace(/\/+$/, "");
}

function parseUrl(text: string): URL {
  const url = URL.canParse(text) ? new URL(text) : null;
  if (url?.protocol === "http:" || url?.protocol === "https:") return url;
  const withoutPassword = JSON.stringify(text)?.replace(/^("(?:\w+:\/\/)?).*@/s, "$1");
  throw new OptionError("schemaRegistry", `${withoutPassword} is not the URL of a schema registry: write it as http://registry:8081`);
}

/** Giving Node.js a CA replaces its own, and a registry may have a public certificate although the brokers have private ones. */
async function exchangeWithEitherCa(
  url: URL,
  options: RequestOptions,
  request: RegistryRequest,
  signal: AbortSignal | undefined,
): Promise<RegistryResponse> {
  try {
    return await exchange(url, options, request, signal);
  } catch (error) {
    const { tls, clusterTrust } = options;
    const code = error instanceof SchemaRegistryError ? (error.cause as NodeJS.ErrnoException | undefined)?.code : undefined;
    if (clusterTrust === undefined || tls?.ca !== undefined || !UNKNOWN_ISSUER.test(code ?? "")) throw error;
    return exchange(url, { ...options, tls: { ...tls, ...clusterTrust } }, request, signal);
  }
}

async function exchange(
  url: URL,
  options: RequestOptions,
  { method, path, body }: RegistryRequest,
  signal: AbortSignal | undefined,
): Promise<RegistryResponse> {
  const limit = stallDeadline(nodeClock, MAX_SILENCE_MS, "The request", signal);
  try {
    const token = typeof options.token === "function" ? await abortable(Promise.resolve(options.token()), limit.signal) : options.token;
    const password =
      typeof options.password === "function" ? await abortable(Promise.resolve(options.password()), limit.signal) : options.password;
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      const send = url.protocol === "https:" ? httpsRequest : httpRequest;
      const { ca, crl, cert, key, passphrase } = options.tls ?? {};
      const sent = send(url, {
        method,
        // Not joined as a URL, which would resolve a subject named "..".
        path: url.pathname.replace(/\/+$/, "") + path,
        headers: {
          accept: `${CONTENT_TYPE}, application/json`,
          ...(body !== undefined && { "content-type": CONTENT_TYPE, "content-length": Buffer.byteLength(body) }),
          ...(token !== undefined && { authorization: `Bearer ${token}` }),
          ...options.headers,
        },
        ...(options.username !== undefined && { auth: `${options.username}:${password ?? ""}` }),
        ...(ca !== undefined && { ca: withPemLines(Buffer.from(ca).toString()) }),
        ...(crl !== undefined && { crl: withPemLines(Buffer.from(crl).toString()) }),
        ...(passphrase !== undefined && { passphrase }),
        ...(cert !== undefined && { cert: Buffer.from(cert), key: Buffer.from(key ?? cert) }),
        signal: limit.signal,
      });
      sent.once("response", resolve).on("error", reject).end(body);
    });
    return {
      status: response.statusCode ?? 0,
      body: await readBody(response, url, limit.onProgress),
      retryAfterMs: retryAfterMs(response),
    };
  } catch (cause) {
    signal?.throwIfAborted();
    if (cause instanceof SchemaRegistryError) throw cause;
    const code = (cause as NodeJS.ErrnoException | null)?.code ?? "";
    // The error for a name with several addresses has no message.
    const reason = limit.signal.aborted ? `no response within ${MAX_SILENCE_MS} ms` : messageOf(cause) || code;
    throw new SchemaRegistryError(`Cannot reach the schema registry at ${shown(url)}: ${reason}`, {
      retriable: !LASTING_FAILURE.test(code),
      cause,
    });
  } finally {
    limit.cancel();
  }
}

/** The header has seconds or a date. A date is compared with the server's own, because the clocks may differ. */
function retryAfterMs({ headers }: IncomingMessage): number | undefined {
  const text = headers["retry-after"] ?? "";
  const ms = /^\d+(\.\d+)?$/.test(text) ? Number(text) * 1000 : Date.parse(text) - Date.parse(headers.date ?? "");
  return Number.isNaN(ms) ? undefined : Math.max(0, ms);
}

async function readBody(response: IncomingMessage, url: URL, onProgress: () => void): Promise<string> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of response as AsyncIterable<Buffer>) {
    onProgress();
    bytes += chunk.length;
    if (bytes > MAX_RESPONSE_BYTES)
      throw new SchemaRegistryError(`The schema registry at ${shown(url)} sends a response of more than ${MAX_RESPONSE_BYTES} bytes`, {
        retriable: false,
      });
    chunks.push(chunk);
  }
  return Buffer.concat(chunks).toString();
}
