import type { Http2Session } from "node:http2";
import type { Socket } from "node:net";
import type { Channel, ChannelCredentials } from "@grpc/grpc-js";
import { NetworkError, type Address, type DialOptions, type Session, type TlsKeys } from "../../network.ts";
import { plainClock } from "../clock.ts";
import { type ChannelState, dialStream, type DialledSession } from "./dialled-stream.ts";
import { IDLE_CONNECTION_MS, RECEIVE_WINDOW_BYTES, STREAMS_PER_CONNECTION, type Grpc } from "./grpc.ts";
import type { SharedConnection } from "./grpc-session.ts";
import { Keepalive } from "./keepalive.ts";
import { ReceiveWindow } from "./receive-window.ts";
import { type DialledTls, dialTls } from "./tls/dial-credentials.ts";

export interface ConnectionEvents {
  /**
   * A dial has stopped waiting while the channel was still connecting. The channel is closed, unless {@link Connection.keepConnecting} is
   * called.
   */
  onGivenUp(): void;
  /** The channel is closed because it is retired and its last session has ended. */
  onClosed(): void;
}

/** An outgoing gRPC channel to a peer, and the sessions (one gRPC stream each) on it. A retired channel gets no new sessions. */
export class Connection {
  readonly streams = new Set<DialledSession>();
  /** The TLS keys with which the channel was opened; null without TLS. */
  readonly keys: TlsKeys | null;
  readonly #grpc: Grpc;
  readonly #peer: string;
  readonly #channel: Channel;
  readonly #tls: DialledTls | null;
  readonly #events: ConnectionEvents;
  /** The options of the dials that wait for their peer. */
  readonly #dials = new Set<{ readonly options: DialOptions }>();
  readonly #shared = new WeakMap<Http2Session, SharedConnection>();
  #socket: Socket | null = null;
  /** When the last step of connecting ended. */
  #stepMs = 0;
  #dialsInFlight = 0;
  #hasConnected = false;
  #retired = false;

  constructor(grpc: Grpc, peer: Address, { maxFrameBytes, tls }: DialOptions, keys: TlsKeys | null, events: ConnectionEvents) {
    this.#grpc = grpc;
    this.#peer = peerName(peer);
    this.keys = keys;
    this.#tls = tls === undefined || keys === null ? null : dialTls(grpc, this.#peer, peer.host, tls, keys);
    const credentials = this.#tls?.credentials ?? grpc.credentials.createInsecure();
    this.#observeConnecting(credentials);
    this.#channel = openChannel(grpc, this.#peer, maxFrameBytes, credentials);
    this.#events = events;
  }

  get isRetired(): boolean {
    return this.#retired;
  }

  /**
   * Whether the connection to the peer has ended. The channel must not be reused then: it would reconnect to the same IP address, because
   * grpc-js resolves a name only every 30 seconds. A peer that was restarted in a container has a new address, and connecting to the old
   * one may hang.
   */
  get isLost(): boolean {
    return this.#hasConnected && !this.isReady;
  }

  get isReady(): boolean {
    return this.#channel.getConnectivityState(false) === this.#grpc.connectivityState.READY;
  }

  /** Whether the connection has reached its limit of concurrent streams, so that another session would have to wait. */
  get isFull(): boolean {
    return this.streams.size + this.#dialsInFlight >= STREAMS_PER_CONNECTION;
  }

  async dial(service: string, options: DialOptions): Promise<Session> {
    this.#dialsInFlight += 1;
    const dial = { options };
    this.#dials.add(dial);
    const state: ChannelState = { certificate: () => this.#tls?.certificate ?? null, sharedBy: (connection) => this.#sharedBy(connection) };
    try {
      const dialled = await dialStream(this.#grpc, this.#channel, this.#peer, service, options, state);
      // The peer has responded, so it accepts this side's certificate, and the TLS failure of an earlier attempt no longer applies.
      this.#tls?.clearFailure();
      this.#hasConnected = true;
      this.streams.add(dialled);
      void dialled.streamClosed.then(() => {
        this.streams.delete(dialled);
        this.#closeIfUnused();
      });
      return dialled.session;
    } catch (error) {
      // A channel that could not connect would refuse calls during its backoff, whereas a new one notices at once when the peer is back.
      // Open sessions show that it works. But one whose peer has rejected a session may lead to the wrong node: containers swap addresses
      // before DNS knows it, and only a new channel resolves the name again.
      if (error instanceof NetworkError && (this.streams.size === 0 || error.reason.kind === "rejected")) this.#retired = true;
      if (this.#retired && this.#channel.getConnectivityState(false) === this.#grpc.connectivityState.CONNECTING) this.#events.onGivenUp();
      throw this.#withTlsReason(error);
    } finally {
      this.#dials.delete(dial);
      this.#dialsInFlight -= 1;
      this.#closeIfUnused();
    }
  }

  /** Keeps a retired channel open while it connects. If that succeeds in time, it is no longer retired when `onDone` is called. */
  keepConnecting(timeoutMs: number, onDone: () => void): void {
    this.#dialsInFlight += 1;
    this.#channel.watchConnectivityState(this.#grpc.connectivityState.CONNECTING, Date.now() + timeoutMs, () => {
      this.#hasConnected = this.isReady;
      this.#retired = !this.isReady;
      onDone();
      this.#dialsInFlight -= 1;
      this.#closeIfUnused();
    });
  }

  /** Stops using the channel for new sessions, and closes it once its open sessions have ended. */
  retire(): void {
    this.#retired = true;
    this.#closeIfUnused();
  }

  close(): void {
    for (const stream of this.streams) stream.cancel();
    this.#channel.close();
  }

  /** grpc-js reports no steps of connecting, but it hands each new socket to the credentials. */
  #observeConnecting(credentials: ChannelCredentials): void {
    const createConnector = credentials["_createSecureConnector"].bind(credentials);
    credentials["_createSecureConnector"] = (...parameters) => {
      const connector = createConnector(...parameters);
      const connect = async (socket: Socket): ReturnType<typeof connector.connect> => {
        this.#socket = socket;
        this.#onStep();
        const secured = await connector.connect(socket);
        this.#onStep();
        const { CONNECTING } = this.#grpc.connectivityState;
        if (this.#channel.getConnectivityState(false) === CONNECTING)
          this.#channel.watchConnectivityState(CONNECTING, Infinity, () => this.isReady && this.#onStep());
        return secured;
      };
      return { ...connector, connect };
    };
  }

  #onStep(): void {
    this.#stepMs = plainClock.monotonicMs();
    for (const { options } of this.#dials) options.onProgress?.();
  }

  /** Called with the HTTP/2 connection of each session that the peer accepts. */
  #sharedBy(connection: Http2Session): SharedConnection {
    const socket = this.#socket;
    const shared = this.#shared.get(connection) ?? {
      keepalive: new Keepalive(connection, {
        // The last step of connecting was followed by the round trip in which the peer accepted the first session.
        guessedRoundTripMs: plainClock.monotonicMs() - this.#stepMs,
        expectsReceipts: () => true,
        onTimeout: () => socket?.destroy(),
      }),
      window: new ReceiveWindow(connection, RECEIVE_WINDOW_BYTES, { bytes: Infinity }),
    };
    this.#shared.set(connection, shared);
    return shared;
  }

  #closeIfUnused(): void {
    if (!this.#retired || this.streams.size > 0 || this.#dialsInFlight > 0) return;
    this.#channel.close();
    this.#events.onClosed();
  }

  /** Adds the reason to the error of a connection that failed because of TLS. grpc-js reports such errors like any other. */
  #withTlsReason(error: unknown): unknown {
    if (!(error instanceof NetworkError) || this.#tls === null) return error;
    // A rejection is a response of the peer too, so TLS has worked.
    if (error.reason.kind === "rejected") this.#tls.clearFailure();
    const { failure } = this.#tls;
    return error.reason.kind === "unreachable" && failure !== null ? new NetworkError(failure) : error;
  }
}

export function peerName({ host, port }: Address): string {
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}

function openChannel(grpc: Grpc, peer: string, maxFrameBytes: number, credentials: ChannelCredentials): Channel {
  return new grpc.Channel(`dns:${peer}`, credentials, {
    "grpc.max_receive_message_length": maxFrameBytes,
    "grpc.max_send_message_length": -1,
    "grpc.initial_reconnect_backoff_ms": 20,
    "grpc.max_reconnect_backoff_ms": 500,
    "grpc.client_idle_timeout_ms": IDLE_CONNECTION_MS,
    "grpc-node.flow_control_window": RECEIVE_WINDOW_BYTES,
    // Retries are off: a session must not be repeated, and the retry buffer would report messages as written that are not.
    "grpc.enable_retries": 0,
    "grpc.per_rpc_retry_buffer_size": 0,
    // Two networks in one process must not share connections.
    "grpc.use_local_subchannel_pool": 1,
    "grpc.enable_http_proxy": 0,
    "grpc.service_config_disable_resolution": 1,
    "grpc.enable_channelz": 0,
  });
}
