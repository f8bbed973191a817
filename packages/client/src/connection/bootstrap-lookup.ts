import { abortable, type Address, type Clock, deadline, type Logger, messageOf } from "@ottla/runtime";
import { ProtocolError } from "@ottla/protocol";
import { OptionError } from "../errors.ts";
import type { BrokerConnections } from "./broker-connections.ts";

const MIN_INTERVAL_MS = 1_000;
const TIMEOUT_MS = 10_000;

export interface BootstrapLookupOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly connections: BrokerConnections;
  readonly lookUp: () => Promise<readonly Address[]>;
  readonly closing: AbortSignal;
}

/** Calls the program's function for the bootstrap addresses. Calls of the client share one lookup. */
export class BootstrapLookup {
  readonly #options: BootstrapLookupOptions;
  #last: Promise<void> = Promise.resolve();
  #nextMs = Number.NEGATIVE_INFINITY;

  constructor(options: BootstrapLookupOptions) {
    this.#options = options;
  }

  /** Looks the addresses up unless a broker can be reached. Once there are some, it does not wait, because they may work again.
   * @throws ProtocolError, which a retry may fix; OptionError for invalid addresses; the signal's reason */
  async ensureAddresses(timeoutMs: number, signal: AbortSignal | undefined): Promise<void> {
    const { clock, connections } = this.#options;
    if (connections.isAnyReady) return;
    if (clock.monotonicMs() >= this.#nextMs) this.#last = this.#run();
    if (connections.bootstrap.length > 0) return void this.#last.catch(() => {});
    const limit = deadline(clock, timeoutMs, "The function for the bootstrap addresses", signal);
    try {
      await abortable(this.#last, limit.signal);
    } catch (cause) {
      if (signal?.aborted || cause instanceof OptionError) throw cause;
      throw new ProtocolError("NETWORK_EXCEPTION", `cannot look up the bootstrap addresses: ${messageOf(cause)}`, { cause });
    } finally {
      limit.cancel();
    }
  }

  async #run(): Promise<void> {
    const { clock, logger, connections, lookUp, closing } = this.#options;
    const limit = deadline(clock, TIMEOUT_MS, "The function for the bootstrap addresses", closing);
    this.#nextMs = Number.POSITIVE_INFINITY;
    try {
      connections.setBootstrap(await abortable(lookUp(), limit.signal));
    } catch (error) {
      if (!closing.aborted) logger.warn({ error: messageOf(error) }, "cannot look up the bootstrap addresses");
      throw error;
    } finally {
      limit.cancel();
      this.#nextMs = clock.monotonicMs() + MIN_INTERVAL_MS;
    }
  }
}
