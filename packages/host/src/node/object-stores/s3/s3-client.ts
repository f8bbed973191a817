import { createHash } from "node:crypto";
import { setImmediate } from "node:timers/promises";
import {
  type ByteRange,
  type Clock,
  deadline,
  delay,
  Limiter,
  messageOf,
  ObjectStoreError,
  onAbort,
  type S3Location,
  stallDeadline,
} from "@ottla/runtime";
import { type BucketAddress, bucketAddress, type Environment } from "./address.ts";
import { Connections, TunnelingAgent } from "./connections.ts";
import { chainCredentials, type Credentials, type CredentialSource, environmentCredentials, type LoadChain } from "./credentials.ts";
import { BrokenBodyError, exchange, type HttpResponse, PROGRESS_BYTES, sizeOf } from "./exchange.ts";
import { connectionFailure, proxyConnectionFailure, responseFailure } from "./failures.ts";
import { hasHttpsProxy } from "./proxy-choice.ts";
import { Uploads } from "./uploads.ts";
import { isDocument } from "./xml.ts";

const TRIES = 4;
const MAX_CONNECTIONS = 64;
const MAX_DOCUMENT_BYTES = 8 * 1024 * 1024;
const MAX_OBJECT_BYTES = 1024 * 1024 * 1024;
const HASHED_PER_TURN_BYTES = 512 * 1024;
const RANGE_AFTER_END_STATUS = 416;
const DEFAULT_TIMES = {
  /** How long a connection may be silent. */
  idleMs: 15_000,
  /** How long the provider of a role's credentials may take. */
  credentialsMs: 60_000,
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
  readonly #uploads: Uploads;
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
    this.#uploads = new Uploads(clock, idleMs, (signal) => this.#ping(signal));
  }

  send<T>(request: S3Request<T>, signal: AbortSignal): Promise<T> {
    return this.#run(request.what, signal, (stop) => this.#retry(() => this.#sendOnce(request, stop), stop));
  }

  /** Reads an object, or a range of it. A download that breaks continues where it has stopped, because objects never change.
   * @param key with the prefix */
  download(what: string, key: string, range: ByteRange | null, signal: AbortSignal): Promise<Uint8Array> {
    const parts: Uint8Array[] = [];
    const readRest = async (stop: AbortSignal): Promise<Uint8Array> => {
      const keptBytes = sizeOf(parts);
      const { position, length } = range ?? { position: 0, length: MAX_OBJECT_BYTES + 1 };
      if (keptBytes === length) return Buffer.concat(parts);
      const rest = range === null && keptBytes === 0 ? null : { position: position + keptBytes, length: length - keptBytes };
      const request: S3Request<Uint8Array> = {
        what,
        method: "GET",
        key,
        range: rest,
        maxBytes: MAX_OBJECT_BYTES - keptBytes,
        alsoAccepted: rest === null ? [] : [RANGE_AFTER_END_STATUS],
        read: ({ status, body }) => (status === RANGE_AFTER_END_STATUS ? new Uint8Array(0) : body),
      };
      const last = await this.#sendOnce(request, stop);
      return parts.length === 0 ? last : Buffer.concat([...parts, last]);
    };
    const keep = (error: unknown): boolean => {
      if (!(error instanceof BrokenBodyError) || error.received.length < PROGRESS_BYTES) return false;
      // A copy, because the buffer has the size of the whole response.
      parts.push(new Uint8Array(error.received));
      return true;
    };
    return this.#run(what, signal, (stop) => this.#retry(() => readRest(stop), stop, keep));
  }

  /** Gives the work a signal that also aborts when the store is closed, and says in its error what has failed. */
  async #run<T>(what: string, signal: AbortSignal, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    signal.throwIfAborted();
    const stop = new AbortController();
    const stopListening = onAbort(signal, () => stop.abort(signal.reason));
    this.#running.add(stop);
    try {
      if (this.#isClosed) throw new Error("the store was closed");
      return await work(stop.signal);
    } catch (error) {
      signal.throwIfAborted();
      const { kind, isStoreGone } = error instanceof ObjectStoreError ? error : ({ kind: "unavailable", isStoreGone: false } as const);
      const { proxy } = this.#connections;
      const route = proxy === null ? "" : ` through the proxy ${proxy.url.origin} (${proxy.variable})`;
      throw new ObjectStoreError(kind, `Cannot ${what} in ${this.#url}${route}: ${messageOf(error)}`, { isStoreGone });
    } finally {
      stopListening();
      this.#running.delete(stop);
    }
  }

  close(): void {
    this.#isClosed = true;
    for (const stop of this.#running) stop.abort(new Error("the store was closed"));
    this.#connections.close();
    this.#credentialsAgent?.destroy();
  }

  /** @param keepProgress returns true if a failed attempt has brought the request forward. The attempts are then counted anew */
  async #retry<T>(attempt: () => Promise<T>, signal: AbortSignal, keepProgress?: (error: unknown) => boolean): Promise<T> {
    for (let tries = 1; ; tries++) {
      try {
        return await attempt();
      } catch (error) {
        signal.throwIfAborted();
        if (keepProgress?.(error) === true) tries = 1;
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
    const unsigned = { ...request.headers, "x-amz-content-sha256": await bodyHash(url, body) };
    const credentials = await this.#currentCredentials(signal);
    // The wait for a connection has no deadline of its own, because each request ahead ends when it stalls.
    const response = await this.#slots.run(async () => {
      // Signed only now, because a signature expires after 15 minutes.
      const headers = await this.#sign(method, url, unsigned, credentials);
      const stall = stallDeadline(this.#clock, this.#times.idleMs, "the request", signal);
      const send = (onProgress: () => void): Promise<HttpResponse> =>
        exchange({ method, url, headers, body, range, maxBytes, onProgress }, this.#connections, stall.signal);
      return this.#uploads.run(sizeOf(body ?? []), () => stall.onProgress(), send).finally(() => stall.cancel());
    }, signal);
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

  #currentCredentials(signal: AbortSignal): Promise<Credentials> {
    const limit = deadline(this.#clock, this.#times.credentialsMs, "getting the credentials", signal);
    return this.#credentials(limit.signal).finally(() => limit.cancel());
  }

  /** Whether the server responds to HeadBucket. A denial proves that it lives, but a 5xx may come from a proxy in front of it. */
  async #ping(signal: AbortSignal): Promise<boolean> {
    try {
      const [method, url] = ["HEAD", new URL(this.#address.url)];
      const unsigned = { "x-amz-content-sha256": await bodyHash(url, null) };
      const headers = await this.#sign(method, url, unsigned, await this.#currentCredentials(signal));
      const request = { method, url, headers, body: null, range: null, maxBytes: MAX_DOCUMENT_BYTES, onProgress: () => {} };
      return (await exchange(request, this.#connections, signal)).status < 500;
    } catch {
      return false;
    }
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
