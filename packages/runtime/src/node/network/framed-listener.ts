import net from "node:net";
import type { Address, FramedConnection, FramedListenOptions, Listener, PeerCertificate } from "../../network.ts";
import { cannotListen } from "./cannot-listen.ts";
import { FramedSocket } from "./framed-socket.ts";
import type { IsHostClient } from "./host-clients.ts";
import { type Listening, listenAt } from "./listen-at.ts";
import { Handshakes, peerAddressOf } from "./tls/handshakes.ts";
import { waitAtMost } from "./wait-at-most.ts";

const SERVER_OPTIONS = { pauseOnConnect: true, noDelay: true };

/**
 * A TCP server for length-prefixed messages, as in the Kafka protocol. It limits the number of connections and performs TLS handshakes if
 * configured.
 */
export class FramedListener implements Listener {
  readonly #server = net.createServer(SERVER_OPTIONS);
  readonly #sockets = new Set<FramedSocket>();
  readonly #accept: (connection: FramedConnection) => void;
  readonly #options: FramedListenOptions;
  /** Tells whether a client runs on the host of this container. Its connection then reports localhost as the local address. */
  readonly #isHostClient: IsHostClient;
  readonly #handshakes: Handshakes | null;
  #listening: Listening | null = null;
  #address: Address;
  #closing: Promise<void> | null = null;

  private constructor(
    at: Address,
    accept: (connection: FramedConnection) => void,
    options: FramedListenOptions,
    isHostClient: IsHostClient,
  ) {
    this.#address = at;
    this.#accept = accept;
    this.#options = options;
    this.#isHostClient = isHostClient;
    const alpnName = null;
    this.#handshakes = options.tls
      ? new Handshakes(options.tls, alpnName, (socket, certificate) => {
          // Check again: sockets count only once they are admitted, so others may have reached the limit during this handshake.
          if (this.#enforceConnectionLimit(socket)) this.#admit(socket, certificate);
        })
      : null;
    this.#server.on("connection", (socket) => {
      if (!this.#enforceConnectionLimit(socket)) return;
      if (options.gate?.tryOpen(peerAddressOf(socket)) === false) return void socket.destroy();
      const onClosed = (): void => options.gate?.onClosed();
      // Without TLS, FramedSocket moves the connection to another socket, so this one cannot tell when it closes.
      if (this.#handshakes === null) return this.#admit(socket, null, onClosed);
      socket.once("close", onClosed);
      this.#handshakes.begin(socket);
    });
  }

  /** @throws NetworkError whose message names the address, when it is in use or not an address of this machine */
  static async listen(
    at: Address,
    accept: (connection: FramedConnection) => void,
    options: FramedListenOptions,
    isHostClient: IsHostClient,
  ): Promise<FramedListener> {
    const listener = new FramedListener(at, accept, options, isHostClient);
    await listener.#bind();
    return listener;
  }

  get address(): Address {
    return this.#address;
  }

  close(graceMs: number): Promise<void> {
    this.#closing ??= this.#close(graceMs);
    return this.#closing;
  }

  /** Returns true if the connection is within the limit; otherwise closes it and returns false. */
  #enforceConnectionLimit(accepted: net.Socket): boolean {
    if (this.#sockets.size < this.#options.maxConnections) return true;
    this.#options.onConnectionLimit(peerAddressOf(accepted));
    accepted.destroy();
    return false;
  }

  #admit(accepted: net.Socket, certificate: PeerCertificate | null, onClosed?: () => void): void {
    const socket: FramedSocket = new FramedSocket(accepted, certificate, this.#options, this.#isHostClient, () => {
      this.#sockets.delete(socket);
      onClosed?.();
    });
    this.#sockets.add(socket);
    this.#accept(socket);
  }

  async #bind(): Promise<void> {
    const { host } = this.#address;
    try {
      this.#listening = await listenAt(this.#server, this.#address, SERVER_OPTIONS);
    } catch (error) {
      throw cannotListen(this.#address, error as NodeJS.ErrnoException);
    }
    this.#address = { host, port: this.#listening.port };
  }

  async #close(graceMs: number): Promise<void> {
    const stopped = this.#listening?.close();
    this.#handshakes?.close();
    if (graceMs > 0 && this.#sockets.size > 0) {
      const allClosed = Promise.all([...this.#sockets].map((socket) => socket.socketClosed));
      await waitAtMost(graceMs, allClosed);
    }
    const rest = [...this.#sockets];
    for (const socket of rest) socket.destroy();
    await Promise.all([stopped, ...rest.map((socket) => socket.socketClosed)]);
  }
}
