import type { Broker } from "@ottla/broker";
import type { Clock, Metric } from "@ottla/host";
import { ProtocolError } from "@ottla/protocol";
import type { Registry, RegistryRequest, RegistryResponse } from "@ottla/registry";

/** The schema registry of a node. It is loaded with the first request, because most nodes never get one. */
export class NodeRegistry {
  /** Set only by the test kit. */
  isLenient = false;
  readonly #clock: Clock;
  readonly #broker: () => Broker | null;
  #registry: Registry | null = null;
  #isClosed = false;

  constructor(clock: Clock, broker: () => Broker | null) {
    this.#clock = clock;
    this.#broker = broker;
  }

  /** @throws ProtocolError BROKER_NOT_AVAILABLE */
  async answer(request: RegistryRequest): Promise<RegistryResponse> {
    const { Registry } = await import("@ottla/registry");
    const broker = this.#broker();
    if (broker === null || this.#isClosed) throw new ProtocolError("BROKER_NOT_AVAILABLE", "This node is starting or stopping; try again");
    this.#registry ??= new Registry(broker.schemas, this.#clock);
    return this.#registry.answer({ ...request, isLenient: this.isLenient });
  }

  samples(): Metric[] {
    return this.#registry?.samples() ?? [];
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#registry?.close();
  }
}
