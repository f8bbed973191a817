import { once } from "node:events";
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { unescape } from "node:querystring";
import { messageOf } from "@ottla/host";
import type { Broker, BrokerRegistry } from "./broker.ts";

const SETTING_PATH = /^\/(?:config|mode)\/([^/]+)$/;

/** The URL of a test cluster's schema registry. Like a load balancer, it passes each request to a broker that works. */
export class TestRegistry {
  /** Whether a request may have changed the registry since this was last cleared. */
  wasChanged = false;
  /** Whether it takes the invalid Avro names and defaults that other registries hold, such as Debezium's. */
  isLenient = false;
  /** The subjects whose config or mode has ever been set. They need not have a version. */
  readonly configuredSubjects = new Set<string>();
  /** The responses for schemas that a reset has removed, by path. Clients keep ids, and go on writing them into records. */
  readonly removed = new Map<string, { readonly id: number }>();
  /** The ids and GUIDs that a reset has removed, by subject. */
  readonly removedIds = new Map<string, Set<number | string>>();
  readonly #brokers: readonly Broker[];
  readonly #server: Server;

  constructor(brokers: readonly Broker[]) {
    this.#brokers = brokers;
    this.#server = createServer((request, response) => {
      this.#handle(request, response).catch((error: unknown) => {
        if (response.headersSent) response.destroy();
        else reply(response, 503, { error_code: 503, message: messageOf(error) });
      });
    });
    // A client would see an error if it sent a request just as an idle connection is closed.
    this.#server.keepAliveTimeout = 0;
  }

  get url(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  async listen(): Promise<void> {
    await once(this.#server.listen(0, "127.0.0.1"), "listening");
  }

  get store(): BrokerRegistry["store"] {
    return this.#registry().store;
  }

  close(): void {
    this.#server.close();
    this.#server.closeAllConnections();
  }

  async #handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const path = (request.url ?? "").replace(/\/*(\?.*)?$/, "").replace(/^\/+/, "/");
    if (request.method !== "GET") this.wasChanged = true;
    const configured = request.method === "PUT" ? SETTING_PATH.exec(path)?.[1] : undefined;
    if (configured !== undefined) this.configuredSubjects.add(unescape(configured).replace(/^:\.:/, ""));
    const removed = request.method === "GET" ? this.removed.get(path) : undefined;
    // An import may have given the id to another schema.
    if (removed !== undefined && (path.startsWith("/subjects/") || this.store.catalog.schema(removed.id) === undefined))
      return reply(response, 200, removed);
    const { authorization } = request.headers;
    const client = { authorization, certificate: null, host: "127.0.0.1", port: request.socket.remotePort ?? 0, isEncrypted: false };
    const registry = this.#registry();
    if (this.isLenient) registry.makeLenient();
    await registry.handle(request, response, client);
  }

  #registry(): BrokerRegistry {
    const serving = this.#brokers.filter(({ registry }) => registry !== null);
    const registry = (serving.find(({ reachesOthers }) => reachesOthers) ?? serving[0])?.registry ?? null;
    if (registry === null) throw new Error("No broker of the test cluster is running and reachable");
    return registry;
  }
}

function reply(response: ServerResponse, status: number, body: object): void {
  response.writeHead(status, { "content-type": "application/vnd.schemaregistry.v1+json" }).end(JSON.stringify(body));
}
