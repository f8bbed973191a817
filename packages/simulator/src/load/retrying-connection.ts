import { delay, type DialledConnection, type Host, NetworkError, type Random } from "@ottla/host";
import { ProtocolError } from "@ottla/protocol";
import { TransactionsV1Connection } from "@ottla/testbed";
import { limitOnLinksMs } from "../cluster/link-scenario.ts";
import { KAFKA_PORT, login } from "../cluster/settings.ts";
import type { MachineNetwork } from "../machine/machine-network.ts";

const REQUEST_TIMEOUT_MS = 2_000;
const BACKOFF_MS = 20;

export interface RetryingConnectionOptions {
  readonly host: Host & { readonly network: MachineNetwork };
  readonly random: Random;
  readonly hostNames: readonly string[];
  readonly roundTripMs: number;
  readonly hasSasl: boolean;
  /** Whether the client names its software. Brokers forward the batches of one that does not. */
  readonly isNamed: boolean;
  readonly clientId?: string;
  /** On fast links; 2 s by default. */
  readonly requestTimeoutMs?: number;
  withFaults(connection: DialledConnection): DialledConnection;
}

/** Retries requests as Java's client does. After a timeout or an error of the broker it abandons the connection, and tries any broker. */
export class RetryingConnection {
  readonly #options: RetryingConnectionOptions;
  readonly #timeoutMs: number;
  #connection: TransactionsV1Connection | null = null;

  constructor(options: RetryingConnectionOptions) {
    this.#options = options;
    this.#timeoutMs = limitOnLinksMs(options.requestTimeoutMs ?? REQUEST_TIMEOUT_MS, options.roundTripMs);
  }

  /** @throws ProtocolError that is not retriable */
  async call<T>(request: (connection: TransactionsV1Connection) => Promise<T>): Promise<T> {
    const { clock } = this.#options.host;
    for (; ; await delay(clock, BACKOFF_MS)) {
      try {
        return await this.attempt(request);
      } catch (error) {
        if (!(error instanceof NetworkError || (error instanceof ProtocolError && error.retriable))) throw error;
        const isBusy = error instanceof ProtocolError && ["CONCURRENT_TRANSACTIONS", "COORDINATOR_LOAD_IN_PROGRESS"].includes(error.error);
        if (!isBusy) this.close();
      }
    }
  }

  /** Sends the request once, without a retry. */
  async attempt<T>(request: (connection: TransactionsV1Connection) => Promise<T>): Promise<T> {
    const timer = this.#options.host.clock.after(this.#timeoutMs, () => this.close());
    try {
      return await request(this.#connection ?? (await this.#connect()));
    } catch (error) {
      if (error instanceof NetworkError) this.close();
      throw error;
    } finally {
      timer.cancel();
    }
  }

  close(): void {
    this.#connection?.close();
    this.#connection = null;
  }

  async #connect(): Promise<TransactionsV1Connection> {
    const { host, random, hostNames, hasSasl, isNamed, clientId, withFaults } = this.#options;
    const address = { host: hostNames[random.below(hostNames.length)] ?? "", port: KAFKA_PORT };
    const dialling = new AbortController();
    const timer = host.clock.after(this.#timeoutMs / 2, () =>
      dialling.abort(new NetworkError({ kind: "timeout", message: "no response" })),
    );
    const dialled = await host.network
      .dialFramed(address, { maxFrameBytes: 1 << 20, signal: dialling.signal })
      .finally(() => timer.cancel());
    const connection = (this.#connection = new TransactionsV1Connection(withFaults(dialled), clientId));
    if (isNamed) await connection.nameSoftware();
    if (hasSasl) await connection.authenticate(login);
    return connection;
  }
}
