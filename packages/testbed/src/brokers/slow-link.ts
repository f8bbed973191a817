import { connect, createServer, type Server, type Socket } from "node:net";
import { type LinkProfile, linkProfiles } from "@ottla/host";

const HOST = "127.0.0.1";
/** How often a busy link passes bytes on. */
const TICK_MS = 4;
/** After a late timer, the link uses the bandwidth of at most this much past time, so that an idle link saves up no burst. */
const MAX_CATCH_UP_MS = 40;
/** Bytes leave in pieces of at least one packet. */
const PACKET_BYTES = 1_400;
const DEFAULT_QUEUE_BYTES = 256 * 1024;
/** The most bytes of one connection that may be on their way, like the largest window of TCP. */
const MAX_TRAVELLING_BYTES = 16 * 1024 * 1024;

export interface LinkShape extends LinkProfile {
  /** How many bytes of a connection may wait for the link before its sender has to wait. The OS buffers more on top of it. */
  readonly queueBytes?: number;
}

const profiles = { ...linkProfiles, unlimited: { roundTripMs: 0, bytesPerSecond: Number.POSITIVE_INFINITY } };

export type LinkName = keyof typeof profiles;

/**
 * A link between real processes that delays and limits their TCP connections, and loses nothing. Busy connections get equal shares of the
 * bandwidth.
 *
 * ```ts
 * await using link = new SlowLink("vpn");
 * const port = await link.relay({ to: brokerPort }); // clients connect to 127.0.0.1:port
 * ```
 */
export class SlowLink implements AsyncDisposable {
  readonly #up = new Direction(() => this.#shape);
  readonly #down = new Direction(() => this.#shape);
  readonly #servers: Server[] = [];
  readonly #sockets = new Set<Socket>();
  #shape: LinkShape;

  constructor(shape: LinkShape | LinkName = "unlimited") {
    this.#shape = typeof shape === "string" ? profiles[shape] : shape;
  }

  get shape(): LinkShape {
    return this.#shape;
  }

  /** The bytes carried from those who connected to those who listen, since the last {@link reshape}. */
  get upBytes(): number {
    return this.#up.carriedBytes;
  }

  /** The bytes carried the other way. */
  get downBytes(): number {
    return this.#down.carriedBytes;
  }

  /** Changes the link, also for open connections, and resets the byte counters. */
  reshape(shape: LinkShape | LinkName): void {
    this.#shape = typeof shape === "string" ? profiles[shape] : shape;
    this.#up.carriedBytes = 0;
    this.#down.carriedBytes = 0;
  }

  /** Listens on `port`, or on any free port, and carries each connection to the port `to`. All relays of a link share its bandwidth.
   * @returns the port on which it listens */
  async relay({ to, port = 0 }: { readonly to: number; readonly port?: number }): Promise<number> {
    const server = createServer({ allowHalfOpen: true }, (near) =>
      this.#join(near, connect({ host: HOST, port: to, allowHalfOpen: true })),
    );
    this.#servers.push(server);
    await new Promise<void>((resolve, reject) => server.once("error", reject).listen(port, HOST, resolve));
    const address = server.address();
    if (address === null || typeof address === "string") throw new Error(`The relay to port ${to} has no port`);
    return address.port;
  }

  /** Breaks all open connections, and loses the bytes that are on their way. New connections are accepted. */
  breakConnections(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const closed = this.#servers.map((server) => new Promise((resolve) => server.close(resolve)));
    this.breakConnections();
    await Promise.all(closed);
  }

  #join(near: Socket, far: Socket): void {
    // On loopback `connect` succeeds immediately, so the first bytes wait for the round trip that TCP's handshake would take.
    const opensAtMs = performance.now() + this.#shape.roundTripMs;
    for (const [from, to, direction] of [
      [near, far, this.#up],
      [far, near, this.#down],
    ] as const) {
      this.#sockets.add(from);
      from.setNoDelay(true);
      // An error is followed by "close", which the flow passes on.
      from.on("error", () => {});
      from.once("close", () => this.#sockets.delete(from));
      new Flow(from, to, direction, opensAtMs).start();
    }
  }
}

/** One direction of the link. It shares its bandwidth among the flows that have bytes waiting. */
class Direction {
  readonly shape: () => LinkShape;
  carriedBytes = 0;
  readonly #waiting = new Set<Flow>();
  /** The bandwidth up to this time has been used, or has passed unused. */
  #usedUntilMs = 0;
  #timer: NodeJS.Timeout | null = null;

  constructor(shape: () => LinkShape) {
    this.shape = shape;
  }

  /** Called when a flow has bytes waiting. */
  offer(flow: Flow): void {
    this.#waiting.add(flow);
    if (this.#timer !== null) return;
    this.#usedUntilMs = Math.max(this.#usedUntilMs, performance.now());
    this.#carry();
  }

  #carry(): void {
    const nowMs = performance.now();
    const bytesPerMs = this.shape().bytesPerSecond / 1000;
    this.#usedUntilMs = Math.max(this.#usedUntilMs, nowMs - MAX_CATCH_UP_MS);
    const turnBytes = Math.max(PACKET_BYTES, Math.floor((bytesPerMs * TICK_MS) / this.#waiting.size));
    // A flow that is added again goes to the end of the set, and this loop comes to it again: a round robin.
    for (const flow of this.#waiting) {
      if (this.#usedUntilMs > nowMs) break;
      this.#waiting.delete(flow);
      const bytes = flow.depart(turnBytes, nowMs + this.shape().roundTripMs / 2);
      this.carriedBytes += bytes;
      this.#usedUntilMs += bytes / bytesPerMs;
      if (bytes > 0) this.#waiting.add(flow);
    }
    this.#timer = this.#waiting.size === 0 ? null : setTimeout(() => this.#carry(), TICK_MS);
  }
}

/** The end of a flow: "end" if the sender has only finished writing, and "close" if it is gone. */
type Piece = Buffer | "end" | "close";

/** One direction of one connection. Its bytes wait for the link, travel for half a round trip, and are written to the receiver. */
class Flow {
  readonly #from: Socket;
  readonly #to: Socket;
  readonly #direction: Direction;
  readonly #opensAtMs: number;
  readonly #queued: Piece[] = [];
  #queuedBytes = 0;
  readonly #travelling: { readonly dueMs: number; readonly piece: Piece }[] = [];
  /** Includes the bytes that the receiver has not read yet. */
  #travellingBytes = 0;
  #isOpen = false;
  #timer: NodeJS.Timeout | undefined;

  constructor(from: Socket, to: Socket, direction: Direction, opensAtMs: number) {
    this.#from = from;
    this.#to = to;
    this.#direction = direction;
    this.#opensAtMs = opensAtMs;
  }

  start(): void {
    this.#from.on("data", (bytes: Buffer) => this.#enqueue(bytes));
    this.#from.once("end", () => this.#enqueue("end"));
    this.#from.once("close", () => this.#enqueue("close"));
    this.#timer = setTimeout(
      () => {
        this.#isOpen = true;
        this.#direction.offer(this);
      },
      Math.max(0, this.#opensAtMs - performance.now()),
    );
    this.#to.once("close", () => {
      clearTimeout(this.#timer);
      this.#queued.length = 0;
      this.#travelling.length = 0;
      this.#from.resume();
    });
  }

  /** Puts waiting bytes on the link.
   * @returns how many; 0 if none wait, or the receiver is too far behind */
  depart(maxBytes: number, dueMs: number): number {
    let bytes = 0;
    const wasIdle = this.#travelling.length === 0;
    while (bytes < maxBytes && this.#travellingBytes < MAX_TRAVELLING_BYTES) {
      let piece = this.#queued.shift();
      if (piece === undefined) break;
      if (typeof piece !== "string") {
        if (piece.length > maxBytes - bytes) this.#queued.unshift(piece.subarray(maxBytes - bytes));
        piece = piece.subarray(0, Math.min(piece.length, maxBytes - bytes));
        bytes += piece.length;
        this.#travellingBytes += piece.length;
      }
      this.#travelling.push({ dueMs, piece });
    }
    this.#queuedBytes -= bytes;
    if (!this.#isFull) this.#from.resume();
    if (wasIdle) this.#arrive();
    return bytes;
  }

  get #isFull(): boolean {
    return this.#queuedBytes >= (this.#direction.shape().queueBytes ?? DEFAULT_QUEUE_BYTES);
  }

  #enqueue(piece: Piece): void {
    if (this.#to.destroyed) return;
    this.#queued.push(piece);
    if (typeof piece !== "string") this.#queuedBytes += piece.length;
    if (this.#isFull) this.#from.pause();
    if (this.#isOpen) this.#direction.offer(this);
  }

  #arrive(): void {
    for (let next = this.#travelling[0]; next !== undefined; next = this.#travelling[0]) {
      const earlyMs = next.dueMs - performance.now();
      if (earlyMs > 0) {
        this.#timer = setTimeout(() => this.#arrive(), earlyMs);
        return;
      }
      this.#travelling.shift();
      const { piece } = next;
      if (piece === "end") this.#to.end();
      else if (piece === "close") this.#to.destroySoon();
      else this.#to.write(piece, () => this.#onWritten(piece.length));
    }
  }

  #onWritten(bytes: number): void {
    const wasBlocked = this.#travellingBytes >= MAX_TRAVELLING_BYTES;
    this.#travellingBytes -= bytes;
    if (wasBlocked) this.#direction.offer(this);
  }
}
