import { createHash } from "node:crypto";
import { setImmediate } from "node:timers/promises";
import { type ByteRange, type Clock, deadline, delay, Limiter, messageOf, ObjectStoreError, type S3Location } from "@ottla/runtime";
import { type BucketAddress, bucketAddress, type Environment } from "./address.ts";
import { Connections, TunnelingAgent } from "./connections.ts";
import { chainCredentials, type Credentials, type CredentialSource, environmentCredentials, type LoadChain } from "./credentials.ts";
import { exchange, type HttpResponse } from "./exchange.ts";
import { connectionFailure, proxyConnectionFailure, responseFailure } from "./failures.ts";
import { hasHttpsProxy } from "./proxy-choice.ts";
import { isDocument } from "./xml.ts";

const TRIES = 4;
const MAX_CONNECTIONS = 64;
const MAX_DOCUMENT_BYTES = 8 * 1024 * 1024;
const HASHED_PER_TURN_BYTES = 512 * 1024;
const DEFAULT_TIMES = {
  /** How long a connection may be silent. */
  idleMs: 15_000,
  /** For a request with all its tries. */
  wholeMs: 300_000,
  /** The longest pause before the first retry. It triples with each further one. */
  firstPauseMs: 100,
};

let signerModule: Promise<typeof import("aws4fetch")> | undefined;

export interface S3Options {
  readonly clock: Clock;
  readonly environment: Environment;
  readonly loadChain?: LoadChain;
  readonly times?: Partial<typeof DEFAULT_TIMES>;
}

export interface S3Request<T> {
  /** Completes "Cannot …". */
  readonly what: string;
  readonly method: "GET" | "PUT" | "POST" | "DELETE";
  /** With the prefix; "" for the bucket itself. */
  readonly key: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: readonly Uint8Array[];
  readonly range?: ByteRange | null;
  readonly maxBytes?: number;
  /** The statuses other than 2xx that `read` gets. */
  readonly alsoAccepted?: readonly number[];
  /** May throw an ObjectStoreError, for example that of `explain`. If it is "unavailable", the request is retried. */
  read(response: HttpResponse, explain: (response: HttpResponse) => ObjectStoreError): T;
}

/** Signs the requests to one bucket, sends them, and retries them. */
export class S3Client {
  readonly #url: string;
  readonly #bucket: string;
  readonly #address: BucketAddress;
  readonly #credentials: CredentialSource;
  readonly #connections: Connections;
  /** The agent's own limit would not count tunnels that are still being opened. */
  readonly #slots = new Limiter(MAX_CONNECTIONS);
  readonly #credentialsAgent: TunnelingAgent | null;
  readonly #clock: Clock;
  readonly #times: typeof DEFAULT_TIMES;
  /** The signer adds a key for each day and secret. */
  readonly #signingKeys = new Map<string, ArrayBuffer>();
  readonly #running = new Set<AbortController>();
  #isClosed = false;

  constructor(url: string, location: S3Location, { clock, environment, loadChain, times }: S3Options) {
    this.#url = url;
    this.#bucket = location.bucket;
    this.#address = bucketAddress(location, environment);
    this.#clock = clock;
    this.#times = { ...DEFAULT_TIMES, ...times };
    const { idleMs } = this.#times;
    const usesChain = location.credentials === "chain";
    this.#credentialsAgent = usesChain && hasHttpsProxy(environment) ? new TunnelingAgent(environment, idleMs) : null;
    this.#credentials = usesChain ? chainCredentials(url, this.#credentialsAgent, loadChain) : environmentCredentials(url, environment);
    this.#connections = new Connections(new URL(this.#address.url), environment, idleMs);
  }

  async send<T>(request: S3Request<T>, signal: AbortSignal): Promise<T> {
    const stop = new AbortController();
    const limit = deadline(this.#clock, this.#times.wholeMs, "the request", signal);
    limit.signal.addEventListener("abort", () => stop.abort(limit.signal.reason));
    this.#running.add(stop);
    try {
      signal.throwIfAborted();
      if (this.#isClosed) throw new Error("the store was closed");
      return await this.#sendWithRetries(request, stop.signal);
    } catch (error) {
      signal.throwIfAborted();
      const kind = error instanceof ObjectStoreError ? error.kind : "unavailable";
      const { proxy } = this.#connections;
      const route = proxy === null ? "" : ` through the proxy ${proxy.url.origin} (${proxy.variable})`;
      throw new ObjectStoreError(kind, `Cannot ${request.what} in ${this.#url}${route}: ${messageOf(error)}`);
    } finally {
      limit.cancel();
      this.#running.delete(stop);
    }
  }

  close(): void {
    this.#isClosed = true;
    for (const stop of this.#running) stop.abort(new Error("the store was closed"));
    this.#connections.close();
    this.#credentialsAgent?.destroy();
  }

  async #sendWithRetries<T>(request: S3Request<T>, signal: AbortSignal): Promise<T> {
    for (let tries = 1; ; tries++) {
      try {
        return await this.#sendOnce(request, signal);
      } catch (error) {
        signal.throwIfAborted();
        const { origin } = new URL(this.#address.url);
        const proxy = this.#connections.forwardingProxy;
        const failure =
          proxy === null ? connectionFailure(error, origin) : proxyConnectionFailure(proxy, `no response from ${origin}`, error);
        if (failure.kind !== "unavailable" || tries === TRIES) throw failure;
      }
      await delay(this.#clock, (this.#times.firstPauseMs * 3 ** (tries - 1) * (1 + Math.random())) / 2, signal);
    }
  }

  async #sendOnce<T>(request: S3Request<T>, signal: AbortSignal): Promise<T> {
    const { method, key, body = null, range = null, maxBytes = MAX_DOCUMENT_BYTES } = request;
    const url = new URL(key === "" ? this.#address.url : `${this.#address.url}/${key.split("/").map(encodeURIComponent).join("/")}`);
    url.search = Object.entries(request.query ?? {})
      .map(([name, value]) => `${name}=${encodeURIComponent(value)}`)
      .join("&");
    const credentials = await this.#credentials(signal);
    const headers = await this.#sign(method, url, { ...request.headers, "x-amz-content-sha256": await bodyHash(url, body) }, credentials);
    const response = await this.#slots.run(
      () => exchange({ method, url, headers, body, range, maxBytes }, this.#connections, signal),
      signal,
    );
    const context = { bucket: this.#bucket, region: this.#address.region, credentials, proxy: this.#connections.forwardingProxy };
    const explain = (failed: HttpResponse): ObjectStoreError => responseFailure(failed, { ...context, wallMs: this.#clock.wallMs() });
    if (method === "GET" && key === "" && response.status === 404 && explain(response).kind === "missing")
      throw new ObjectStoreError("refused", "the server takes the bucket for an object; remove the bucket's name from the endpoint");
    if (response.status >= 300 && request.alsoAccepted?.includes(response.status) !== true) throw explain(response);
    // S3 may report an error after it has sent the status 200. An object, though, may have any content.
    const isContent = method === "GET" && key !== "";
    if (response.status === 200 && !isContent && isDocument(response.body.toString(), "Error")) throw explain(response);
    return request.read(response, explain);
  }

  async #sign(method: string, url: URL, headers: Record<string, string>, credentials: Credentials): Promise<Record<string, string>> {
    const { AwsV4Signer } = await (signerModule ??= import("aws4fetch"));
    if (this.#signingKeys.size > 4) this.#signingKeys.clear();
    const { accessKeyId, secretAccessKey, sessionToken = "" } = credentials;
    const signer = new AwsV4Signer({
      method,
      url: url.href,
      headers,
      accessKeyId,
      secretAccessKey,
      sessionToken,
      service: "s3",
      region: this.#address.region,
      cache: this.#signingKeys,
      datetime: new Date(this.#clock.wallMs()).toISOString().replace(/[:-]|\.\d+/g, ""),
    });
    return Object.fromEntries((await signer.sign()).headers);
  }
}

/**
 * A body that is damaged on its way must be rejected, because tiering then deletes the local copy. TLS ensures that. Without it the server
 * checks a hash, which takes as much CPU as the rest of an upload.
 */
async function bodyHash(url: URL, body: readonly Uint8Array[] | null): Promise<string> {
  if (body === null || url.protocol === "https:") return "UNSIGNED-PAYLOAD";
  const hash = createHash("sha256");
  for (const part of body)
    for (let at = 0; at < part.length; at += HASHED_PER_TURN_BYTES) {
      if (at > 0) await setImmediate();
      hash.update(part.subarray(at, at + HASHED_PER_TURN_BYTES));
    }
  return hash.digest("hex");
}
