import {
  type Address,
  type Attributes,
  delay,
  doublingMs,
  type Host,
  type Logger,
  messageOf,
  NetworkError,
  type Session,
  stallDeadline,
  type Traffic,
} from "@ottla/host";
import { services } from "@ottla/protocol";
import { readHandshake, type Handshake } from "./handshake.ts";
import { UNKNOWN_NODE, type Peer } from "./options.ts";

/** How long each step of connecting may take: TCP, TLS, HTTP/2 and the handshake. */
const DIAL_SILENCE_MS = 2000;
const RETRY_MIN_MS = 20;
const RETRY_MAX_MS = 500;
/** `peerStreamChanged` keeps a stream that is younger than this: such a stream has just worked, so it is unlikely to be half-open. */
const NEW_STREAM_MS = 1000;
/**
 * A stream also counts as new for as many round trips as the peer needs to notice it and to connect in return, with TLS. Otherwise two
 * distant controllers would replace their streams in turn without end.
 */
const NEW_STREAM_ROUND_TRIPS = 6;
/** A longer round trip is that of a peer that was paused, not that of a link. */
const MAX_ROUND_TRIP_MS = 1000;
/**
 * While more than this many bytes are queued for a peer, further messages are dropped; the next heartbeat reveals the loss. The limit is
 * above what Raft keeps in flight to one follower.
 */
const MAX_QUEUED_BYTES = 16 << 20;

export interface LinkOptions {
  readonly host: Host;
  /** The expected node id; {@link UNKNOWN_NODE} accepts any. */
  readonly nodeId: number;
  /** The addresses to try, one after the other. */
  addresses(): readonly Address[];
  readonly logger: Logger;
  /** This controller's handshake, which is sent as the headers ("attributes") of a new stream. */
  handshake(): Attributes;
  dial(peer: Peer, service: string, attributes: Attributes, signal: AbortSignal, onProgress: () => void): Promise<Session>;
  /** Called when the peer has answered.
   * @throws NetworkError that says why the two controllers do not belong together */
  onHandshake(theirs: Handshake): void;
  /** The connection broke, so the last messages may be lost. */
  onBroken(): void;
  /** The connection broke, and the first attempt to reconnect failed. */
  onReconnectFailed(): void;
}

/**
 * The outgoing stream (a `Session`) to one other controller, which has its own stream for the other direction. It reconnects until it is
 * closed.
 */
export class Link {
  readonly #options: LinkOptions;
  readonly #stop = new AbortController();
  readonly #running: Promise<void>;
  #session: Session | null = null;
  #connectedAtMs = 0;
  /** Cuts short the current pause between two attempts to connect; null outside of a pause. */
  #endPause: (() => void) | null = null;
  /**
   * Set by `peerStreamChanged`. If the attempt to connect that is in progress fails, the next one follows without a pause, and the backoff
   * is reset.
   */
  #skipBackoff = false;
  #handshake: Handshake | null = null;
  #queuedBytes = 0;
  #dropped = 0;
  #failure: string | null = null;
  #duplicateIdError: string | null = null;

  constructor(options: LinkOptions) {
    this.#options = options;
    this.#running = this.#run();
  }

  /** The peer's handshake on the current connection, null without one. */
  get handshake(): Handshake | null {
    return this.#handshake;
  }

  get connected(): boolean {
    return this.#session !== null;
  }

  /** What has moved on the current connection, null without one. */
  get traffic(): Traffic | null {
    return this.#session?.traffic ?? null;
  }

  /** 0 without a connection. */
  get roundTripMs(): number {
    return Math.min(this.traffic?.roundTripMs ?? 0, MAX_ROUND_TRIP_MS);
  }

  /** Why the last attempt to connect failed; null before the first one and while connected. */
  get failure(): string | null {
    return this.#failure;
  }

  /** The peer's error when it refuses this node because another process has the same node id; null otherwise. */
  get duplicateIdError(): string | null {
    return this.#duplicateIdError;
  }

  /** How many messages were dropped because the peer was not connected or did not read. */
  get dropped(): number {
    return this.#dropped;
  }

  /** Sends a message if the peer is connected.
   * @returns false when the message was dropped */
  send(bytes: Uint8Array): boolean {
    const session = this.#session;
    if (session === null || this.#queuedBytes > MAX_QUEUED_BYTES) {
      this.#dropped++;
      return false;
    }
    this.#queuedBytes += bytes.length;
    const onSent = (): void => {
      this.#queuedBytes -= bytes.length;
    };
    // A failure needs no handling here: the end of the session is noticed in #run, and Raft resends lost messages.
    session.send([bytes]).then(onSent, onSent);
    return true;
  }

  /**
   * Called when the peer's own stream to this node was opened or closed. Either can mean that the peer has restarted or the network has
   * changed. If this link is not connected, it tries again at once. If it is connected, its stream may be half-open (dropped at the other
   * end without notice), so it closes the stream and reconnects.
   */
  peerStreamChanged(): void {
    this.#skipBackoff = true;
    this.#endPause?.();
    const ageMs = this.#options.host.clock.monotonicMs() - this.#connectedAtMs;
    if (ageMs >= NEW_STREAM_MS + NEW_STREAM_ROUND_TRIPS * this.roundTripMs) this.#session?.close();
  }

  async close(): Promise<void> {
    this.#stop.abort(new Error("the quorum is closing"));
    this.#endPause?.();
    this.#session?.close();
    await this.#running;
  }

  async #run(): Promise<void> {
    const { host, nodeId, logger } = this.#options;
    const { signal } = this.#stop;
    let failures = 0;
    let wasConnected = false;
    while (!signal.aborted) {
      this.#skipBackoff = false;
      const session = await this.#dial(failures);
      if (session === null) {
        if (signal.aborted) return;
        // `peerStreamChanged` may have set the flag during the dial.
        if (this.#skipBackoff) failures = 0;
        if (wasConnected) {
          logger.info({ controller: nodeId, reason: this.#failure }, `Lost the connection to controller ${nodeId}: ${this.#failure}`);
          this.#options.onReconnectFailed();
        }
        wasConnected = false;
        const backoffMs = doublingMs(++failures, { firstMs: RETRY_MIN_MS, maxMs: RETRY_MAX_MS });
        await this.#pause(backoffMs / 2 + host.random.below(backoffMs));
        continue;
      }
      failures = 0;
      wasConnected = true;
      const reason = await session.closed;
      this.#session = null;
      this.#handshake = null;
      if (signal.aborted) return;
      this.#failure = reason.message;
      logger.debug({ controller: nodeId, peer: session.peer, reason: reason.message }, "The connection to another controller ended");
      this.#options.onBroken();
      // If the stream was closed shortly after it was opened, wait before reconnecting, to avoid a busy loop.
      if (host.clock.monotonicMs() - this.#connectedAtMs < RETRY_MAX_MS) await delay(host.clock, RETRY_MIN_MS, signal).catch(() => {});
    }
  }

  async #pause(ms: number): Promise<void> {
    if (this.#skipBackoff) return;
    await new Promise<void>((resolve) => {
      const timer = this.#options.host.clock.after(ms, resolve);
      this.#endPause = () => {
        timer.cancel();
        resolve();
      };
    });
    this.#endPause = null;
  }

  /** Connects to the next address in turn. Returns null on failure, and stores the reason in `#failure`. */
  async #dial(attempt: number): Promise<Session | null> {
    const { host, nodeId, logger } = this.#options;
    const addresses = this.#options.addresses();
    const address = addresses[attempt % Math.max(1, addresses.length)];
    if (address === undefined) return null;
    const name = nodeId === UNKNOWN_NODE ? "a controller" : `controller ${nodeId}`;
    const limit = stallDeadline(host.clock, DIAL_SILENCE_MS, `Dialling ${name} at ${address.host}:${address.port}`, this.#stop.signal);
    try {
      const session = await this.#options.dial({ nodeId, address }, services.raft, this.#attributes(), limit.signal, limit.onProgress);
      if (this.#stop.signal.aborted) session.close();
      else return this.#adoptSession(session, address);
    } catch (error) {
      this.#failure = messageOf(error);
      this.#duplicateIdError = error instanceof NetworkError && error.reason.code === "INVALID_REGISTRATION" ? error.message : null;
      logger.debug({ controller: nodeId, address, error }, "Cannot connect to another controller");
    } finally {
      limit.cancel();
    }
    return null;
  }

  #attributes(): Attributes {
    const { nodeId } = this.#options;
    return nodeId === UNKNOWN_NODE ? this.#options.handshake() : { ...this.#options.handshake(), "ottla-expected-node-id": String(nodeId) };
  }

  /** Checks the peer's handshake and makes the session this link's stream.
   * @throws if the peer is the wrong node or does not belong to this cluster; the session is then closed */
  #adoptSession(session: Session, address: Address): Session {
    const { nodeId, logger } = this.#options;
    const lastFailure = this.#failure;
    try {
      const theirs = readHandshake(session.attributes);
      if (nodeId !== UNKNOWN_NODE && theirs.nodeId !== nodeId)
        throw new Error(
          `node ${theirs.nodeId} answers at ${address.host}:${address.port}, where node ${nodeId} should be; correct its address`,
        );
      this.#session = session;
      this.#connectedAtMs = this.#options.host.clock.monotonicMs();
      this.#handshake = theirs;
      this.#failure = this.#duplicateIdError = null;
      this.#options.onHandshake(theirs);
      return session;
    } catch (error) {
      this.#session = null;
      this.#handshake = null;
      const message = messageOf(error);
      session.close({ code: "INVALID_REQUEST", message });
      // The link redials twice a second, for as long as the other controller runs.
      const level = message === lastFailure ? "debug" : "warn";
      logger[level]({ controller: nodeId, address, error }, `Closed a connection to another controller: ${message}`);
      throw error;
    }
  }
}
