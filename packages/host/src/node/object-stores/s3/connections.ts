import { readFileSync } from "node:fs";
import http from "node:http";
import https from "node:https";
import { isIP } from "node:net";
import type { Duplex } from "node:stream";
import tls from "node:tls";
import { messageOf, ObjectStoreError } from "@ottla/runtime";
import { type Environment, variable } from "./address.ts";
import { tunnelFailure } from "./failures.ts";
import { chooseProxy, hostOf, type HttpProxy } from "./proxy-choice.ts";

/** S3 closes a connection that has been unused for 20 seconds. */
const KEEP_ALIVE_MS = 10_000;
const POOL = { keepAlive: true, timeout: KEEP_ALIVE_MS };

/** The connections to one S3 server, direct or through the proxy that the environment names for it. */
export class Connections {
  readonly proxy: HttpProxy | null;
  /** The proxy, if it is given the requests themselves instead of a tunnel. Proxies commonly allow tunnels only to port 443. */
  readonly forwardingProxy: HttpProxy | null;
  readonly #agent: http.Agent;

  /** @param idleMs how long a proxy may take to open a tunnel
   * @throws ObjectStoreError if a variable is invalid */
  constructor(server: URL, environment: Environment, idleMs: number) {
    this.proxy = chooseProxy(server, environment);
    this.forwardingProxy = server.protocol === "https:" ? null : this.proxy;
    if (server.protocol === "https:") this.#agent = new TunnelingAgent(environment, idleMs);
    else if (this.proxy?.url.protocol === "https:") this.#agent = new https.Agent({ ...POOL, ca: caBundle(environment) });
    else this.#agent = new http.Agent(POOL);
  }

  /** Begins a request. The caller gives it a deadline. */
  request(method: string, url: URL, headers: Readonly<Record<string, string>>): http.ClientRequest {
    const options = { method, headers, agent: this.#agent };
    return this.forwardingProxy === null
      ? (url.protocol === "https:" ? https : http).request(url, options)
      : requestToProxy(this.forwardingProxy, url.host, { ...options, path: url.href });
  }

  close(): void {
    this.#agent.destroy();
  }
}

/** Makes TLS connections, through a CONNECT tunnel to each server for which the environment names a proxy. */
export class TunnelingAgent extends https.Agent {
  readonly #environment: Environment;
  readonly #idleMs: number;
  /** The tunnels that the proxy has not confirmed yet. Node.js knows a socket only from then on. */
  readonly #opening = new Set<http.ClientRequest>();

  constructor(environment: Environment, idleMs: number) {
    super({ ...POOL, ca: caBundle(environment) });
    this.#environment = environment;
    this.#idleMs = idleMs;
  }

  override createConnection(
    options: https.RequestOptions,
    callback?: (error: Error | null, socket: Duplex) => void,
  ): Duplex | null | undefined {
    const host = options.host ?? "";
    const authority = `${isIP(host) === 6 ? `[${host}]` : host}:${options.port}`;
    const proxy = chooseProxy(new URL(`https://${authority}`), this.#environment);
    if (proxy === null) return super.createConnection(options);
    // Node.js always passes the callback, and expects no socket with an error.
    const done = callback as (error: Error | null, socket?: Duplex) => void;
    const connect = { method: "CONNECT", path: authority, agent: false, ca: options.ca, timeout: this.#idleMs };
    const opening = requestToProxy(proxy, authority, connect);
    opening.on("timeout", () => opening.destroy(new Error(`no answer for ${this.#idleMs} ms`)));
    this.#opening.add(opening);
    opening.once("close", () => this.#opening.delete(opening));
    opening.once("error", (error) => done(tunnelFailure(proxy, authority, error)));
    opening.once("connect", ({ statusCode = 0 }, socket) => {
      if (statusCode < 200 || statusCode >= 300) {
        socket.destroy();
        return done(tunnelFailure(proxy, authority, statusCode));
      }
      socket.setTimeout(0);
      // With `host` the certificate is checked against the server, also if that is an IP address.
      const secured = tls.connect({ socket, host, servername: options.servername, ca: options.ca });
      done(null, secured.setTimeout(this.#idleMs));
    });
    opening.end();
    return undefined;
  }

  override destroy(): void {
    for (const opening of this.#opening) opening.destroy();
    super.destroy();
  }
}

/** @param server the host and port that the proxy is to reach */
function requestToProxy(
  { url, headers }: HttpProxy,
  server: string,
  options: Omit<https.RequestOptions, "headers"> & { headers?: Readonly<Record<string, string>> },
): http.ClientRequest {
  // Node.js would check the proxy's certificate against the Host header.
  const servername = isIP(hostOf(url)) === 0 ? url.hostname : "";
  const all = { ...options, servername, headers: { ...options.headers, ...headers, host: server } };
  return (url.protocol === "https:" ? https : http).request(url, all);
}

function caBundle(environment: Environment): Buffer | undefined {
  const file = variable(environment, "AWS_CA_BUNDLE");
  try {
    return file === undefined ? undefined : readFileSync(file);
  } catch (error) {
    throw new ObjectStoreError("refused", `Cannot read the file that AWS_CA_BUNDLE names: ${messageOf(error)}`, { cause: error });
  }
}
