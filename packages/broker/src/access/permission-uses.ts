import type { Clock } from "@ottla/host";
import type { AccessOperation, ResourceType } from "@ottla/protocol";
import type { RequestingClient } from "./access.ts";

/** Limit on the number of remembered clients plus their remembered uses. The clients that have been idle longest are forgotten first. */
const ENTRIES_MAX = 20_000;
/** Limit for one client and permission, so that a client that lists all topics does not push out the others. */
const RESOURCES_MAX = 1_000;
const NAME_MAX = 255;

type Identity = readonly [principal: string | null, kafkaPrincipal: string | null, clientId: string, host: string];

interface ClientUses {
  /** The wall time of the last use, by the resource's name. */
  readonly lastMs: Map<ResourceType, Map<AccessOperation, Map<string, number>>>;
  entries: number;
  isComplete: boolean;
}

export interface UsesOfClient {
  readonly client: Pick<RequestingClient, "principal" | "kafkaPrincipal">;
  readonly clientId: string;
  readonly host: string;
  readonly uses: Pick<ClientUses, "lastMs" | "isComplete">;
}

/** Remembers which client has used which permission since the broker started, so that an administrator can see whom a revocation hits. */
export class PermissionUses {
  readonly #clock: Clock;
  readonly #hostOf: (peer: string) => string;
  /** By the client's {@link Identity} as JSON, with the most recent client last. */
  readonly #clients = new Map<string, ClientUses>();
  #entries = 0;
  #hasForgotten = false;
  /** A request may name thousands of topics, and then needs its client's key only once. */
  #latest: (Omit<RequestingClient, "attempt"> & { readonly uses: ClientUses }) | null = null;

  constructor(clock: Clock, hostOf: (peer: string) => string) {
    this.#clock = clock;
    this.#hostOf = hostOf;
  }

  get hasForgotten(): boolean {
    return this.#hasForgotten;
  }

  record(client: RequestingClient, operation: AccessOperation, type: ResourceType, name: string): void {
    const uses = this.#usesOf(client);
    const byName = uses.lastMs.getOrInsertComputed(type, () => new Map()).getOrInsertComputed(operation, () => new Map());
    if (!byName.has(name)) {
      if (byName.size === RESOURCES_MAX || name.length > NAME_MAX) return void (uses.isComplete = false);
      this.#addEntry(uses);
    }
    byName.set(name, this.#clock.wallMs());
  }

  *all(): Generator<UsesOfClient> {
    for (const [key, uses] of this.#clients) {
      const [principal, kafkaPrincipal, clientId, host] = JSON.parse(key) as Identity;
      yield { client: { principal, ...(kafkaPrincipal !== null && { kafkaPrincipal }) }, clientId, host, uses };
    }
  }

  #usesOf({ principal, kafkaPrincipal, clientId = "", peer }: RequestingClient): ClientUses {
    const latest = this.#latest;
    if (latest?.peer === peer && latest.principal === principal && latest.clientId === clientId) return latest.uses;
    const key = JSON.stringify([principal, kafkaPrincipal ?? null, clientId.slice(0, NAME_MAX), this.#hostOf(peer)] satisfies Identity);
    const uses = this.#clients.get(key) ?? { lastMs: new Map(), entries: 0, isComplete: true };
    this.#clients.delete(key);
    this.#clients.set(key, uses);
    if (uses.entries === 0) this.#addEntry(uses);
    this.#latest = { principal, clientId, peer, uses };
    return uses;
  }

  #addEntry(uses: ClientUses): void {
    uses.entries++;
    this.#entries++;
    for (const [key, oldest] of this.#clients) {
      if (this.#entries <= ENTRIES_MAX || oldest === uses) return;
      this.#clients.delete(key);
      this.#entries -= oldest.entries;
      this.#hasForgotten = true;
    }
  }
}
