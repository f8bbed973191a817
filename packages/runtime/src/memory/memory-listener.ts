import type { Clock } from "../clock.ts";
import { type Address, type Listener, type ListenOptions, NetworkError, type Service } from "../network.ts";
import type { MemoryLink } from "./memory-link.ts";
import type { MemoryNetwork } from "./memory-network.ts";

/** A listening port of a simulated machine, with its services and the sessions that it has accepted. */
export class MemoryListener implements Listener {
  readonly address: Address;
  readonly services: ReadonlyMap<string, Service>;
  readonly options: ListenOptions;
  readonly machine: MemoryNetwork;
  readonly links = new Set<MemoryLink>();
  readonly #clock: Clock;
  readonly #remove: () => void;
  #closed = false;

  constructor(
    address: Address,
    machine: MemoryNetwork,
    services: readonly Service[],
    options: ListenOptions,
    clock: Clock,
    remove: () => void,
  ) {
    this.address = address;
    this.machine = machine;
    this.services = new Map(services.map((service) => [service.name, service]));
    this.options = options;
    this.#clock = clock;
    this.#remove = remove;
  }

  async close(graceMs: number): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    this.#remove();
    if (graceMs > 0 && this.links.size > 0) {
      await new Promise<void>((resolve) => {
        const timer = this.#clock.after(graceMs, resolve);
        void Promise.all([...this.links].map((link) => link.accepting.session.closed)).then(() => {
          timer.cancel();
          resolve();
        });
      });
    }
    for (const link of this.links) link.breakOff("the listener was closed");
  }
}

/** The listeners of all simulated machines that share a network. */
export class ListenerRegistry {
  /** The key is `host:port`. */
  readonly listeners = new Map<string, MemoryListener>();
  nextPort = 40_000;
}

export function addressText({ host, port }: Address): string {
  return `${host}:${port}`;
}

export function cannotListen(at: Address, kind: "refused" | "unreachable", code: string, why: string): NetworkError {
  return new NetworkError({ kind, code, message: `Cannot listen on ${addressText(at)}: ${why} (${code})` });
}
