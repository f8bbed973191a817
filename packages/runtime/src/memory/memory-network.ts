import { dialAbortedError } from "../aborted.ts";
import { acceptSession } from "../accept-session.ts";
import { getOrCreate } from "../collections.ts";
import { delay } from "../deadline.ts";
import { invalidLength, unlimitedBudget } from "../frame-assembler.ts";
import {
  dialFailureTexts,
  type Address,
  type DialledConnection,
  type DialOptions,
  type FramedConnection,
  type FramedDialOptions,
  type FramedListenOptions,
  type Listener,
  type ListenOptions,
  type Network,
  NetworkError,
  type Service,
  type Session,
  sessionRejection,
  speaksHttp2Error,
} from "../network.ts";
import { Bottleneck } from "./bottleneck.ts";
import type { ManualClock } from "./manual-clock.ts";
import { BYTE_STREAM_SERVICE, MemoryFramedConnection } from "./memory-framed.ts";
import { MemoryLink } from "./memory-link.ts";
import { addressText, cannotListen, ListenerRegistry, MemoryListener } from "./memory-listener.ts";
import { MemoryWire, type NetworkFault, type Route } from "./memory-wire.ts";

/** How long peers take to notice that a machine has gone silent. It stands for the timeout of real keepalives. */
const CRASH_DETECTION_MS = 3000;
const LOOPBACK = new Set(["localhost", "127.0.0.1", "::1", "0.0.0.0", "::"]);

/** The network of one simulated machine. Other machines dial it by its host name. */
export class MemoryNetwork implements Network {
  readonly hostName: string;
  /** The listeners of all machines that share this network. */
  readonly registry: ListenerRegistry;
  readonly #clock: ManualClock;
  /** The injected faults, by the host to which the traffic goes; "*" applies to the hosts without an entry of their own. */
  readonly #faults = new Map<string, NetworkFault>();
  /** The ways to other machines, by their host names. */
  readonly #routes = new Map<string, Route>();
  /** A wire carries messages in one direction. These are the wires that lead away from this machine. */
  readonly #wires = new Set<MemoryWire>();
  /** A link is a session with its two ends. These are the links that have an end on this machine. */
  readonly #links = new Set<MemoryLink>();
  readonly #blockedPorts = new Set<number>();
  /** Why this network is closed; null while it is open. */
  #closedReason: string | null = null;

  constructor(clock: ManualClock, hostName = "localhost", registry = new ListenerRegistry()) {
    this.#clock = clock;
    this.hostName = hostName;
    this.registry = registry;
  }

  /** Whether a session is still open here although the process at its other end is gone.
   * @internal */
  get hasHalfOpenSessions(): boolean {
    return [...this.#links].some((link) => link.remoteEnd(this).machine.#closedReason !== null);
  }

  /** What this machine has transmitted to another while the bandwidth to it was limited.
   * @internal */
  transmittedBytes(toHost: string): number {
    return this.#routes.get(toHost)?.bottleneck.transmittedBytes ?? 0;
  }

  /** Injects a fault into the traffic from this machine to `toHost`, or by default to all machines. Pass `{}` to clear the fault. */
  setFault(fault: NetworkFault, toHost = "*"): void {
    this.#faults.set(toHost, fault);
    // Delivers the messages that were held back, on the wires that are no longer stalled.
    for (const wire of this.#wires) wire.release();
    for (const { bottleneck } of this.#routes.values()) bottleneck.transmit();
  }

  /**
   * Drops the traffic of the connections that other machines open to a port of this one, as a wrong firewall rule does. Those connections
   * time out, and so do new attempts. The connections that this machine opens still work.
   */
  block(port: number): void {
    this.#blockedPorts.add(port);
    for (const link of this.registry.listeners.get(`${this.hostName}:${port}`)?.links ?? []) {
      if (link.dialling.machine === this) continue;
      link.dialling.wire.cut();
      link.accepting.wire.cut();
      link.dialling.machine.#clock.after(CRASH_DETECTION_MS, () => link.breakOff(`${this.hostName} went silent`, "ETIMEDOUT"));
    }
  }

  unblock(port: number): void {
    this.#blockedPorts.delete(port);
  }

  /** Breaks the sessions with one machine, or with all. Both sides see a reset, and messages in flight are lost. */
  reset(withHost?: string): void {
    for (const link of this.#links)
      if (withHost === undefined || link.remoteEnd(this).machine.hostName === withHost) link.breakOff("the connection was reset");
  }

  /** Breaks the sessions with a machine, as gRPC's keepalives do when it no longer answers. Byte streams have none, and stay open. */
  timeOut(withHost: string): void {
    for (const link of this.#links)
      if (link.remoteEnd(this).machine.hostName === withHost && link.dialling.session.service !== BYTE_STREAM_SERVICE)
        link.breakOff(`${withHost} went silent`, "ETIMEDOUT");
  }

  async dial(peer: Address, service: string, { attributes, maxFrameBytes, signal, lane = "", onProgress }: DialOptions): Promise<Session> {
    const name = addressText(peer);
    const listener = await this.#findListener(peer, signal);
    onProgress?.();
    const { machine, options } = listener;
    const offered = listener.services.get(service);
    if (offered === undefined) throw sessionRejection("UNIMPLEMENTED", `there is no ${service} here`);
    // Health checks (`forProbes`) are exempt from the limit.
    if (listener.links.size >= options.maxSessions && !offered.forProbes) {
      throw sessionRejection(
        "RESOURCE_EXHAUSTED",
        `${name} has ${options.maxSessions} sessions, which is its limit; close some or raise max.connections`,
      );
    }
    const isGrpc = service !== BYTE_STREAM_SERVICE;
    // As in `GrpcNetwork`, sessions share a connection if these are equal.
    const connection = isGrpc ? [this.hostName, name, maxFrameBytes, lane].join(" ") : undefined;
    const link = new MemoryLink(
      service,
      name,
      { machine: this, clock: this.#clock, wire: this.#wireTo(machine.hostName, connection), maxFrameBytes, sendsReceipts: isGrpc },
      {
        machine,
        clock: machine.#clock,
        wire: machine.#wireTo(this.hostName, connection),
        maxFrameBytes: options.maxFrameBytes,
        sendsReceipts: isGrpc,
      },
    );
    const serverSession = link.accepting.session;
    serverSession.attributes = { ...attributes, ":authority": name };
    const accepted = acceptSession(offered, serverSession);
    const answer = accepted instanceof Promise ? await accepted : accepted;
    if ("refused" in answer) {
      serverSession.end({ kind: "closed-here", message: answer.refused.message });
      throw sessionRejection(answer.refused.code, answer.refused.message);
    }
    link.dialling.session.attributes = answer.attributes;
    listener.links.add(link);
    void serverSession.closed.then(() => listener.links.delete(link));
    this.#track(link);
    machine.#track(link);
    try {
      // Wait for the server's answer to travel back.
      await machine.#awaitDelivery(this.hostName, name, signal);
    } catch (error) {
      link.breakOff("the dialling side stopped waiting");
      throw error;
    }
    return link.dialling.session;
  }

  /** Checks that something listens at the address, without opening a session. */
  async probe(peer: Address, signal: AbortSignal): Promise<void> {
    const { machine } = await this.#findListener(peer, signal);
    await machine.#awaitDelivery(this.hostName, addressText(peer), signal);
  }

  async listen(at: Address, services: readonly Service[], options: ListenOptions): Promise<Listener> {
    if (this.#closedReason !== null) throw this.#closedError();
    if (!LOOPBACK.has(at.host) && at.host !== this.hostName)
      throw cannotListen(at, "unreachable", "EADDRNOTAVAIL", "it is not an address of this machine");
    const { registry } = this;
    if (at.port === 0) while (registry.listeners.has(`${this.hostName}:${registry.nextPort}`)) registry.nextPort += 1;
    const port = at.port === 0 ? registry.nextPort++ : at.port;
    const key = `${this.hostName}:${port}`;
    if (registry.listeners.has(key))
      throw cannotListen(at, "refused", "EADDRINUSE", "the address is in use; stop the process that holds it or choose another port");
    const listener = new MemoryListener({ host: at.host, port }, this, services, options, this.#clock, () => {
      if (registry.listeners.get(key) === listener) registry.listeners.delete(key);
    });
    registry.listeners.set(key, listener);
    return listener;
  }

  /** Listens for byte streams, as a TCP server does. Each connection is simulated by a session with the service `BYTE_STREAM_SERVICE`. */
  async listenFramed(at: Address, accept: (connection: FramedConnection) => void, options: FramedListenOptions): Promise<Listener> {
    let connections = 0;
    const service: Service = {
      name: BYTE_STREAM_SERVICE,
      accept: (session) => {
        if (connections === options.maxConnections) {
          options.onConnectionLimit(session.peer);
          throw sessionRejection("RESOURCE_EXHAUSTED", `the limit of ${connections} connections is reached`);
        }
        connections++;
        void session.closed.then(() => connections--);
        accept(new MemoryFramedConnection(session, { host: this.hostName, port: listener.address.port }, options));
        return {};
      },
    };
    const listener = await this.listen(at, [service], { maxFrameBytes: Infinity, maxSessions: Infinity });
    return listener;
  }

  async dialFramed(peer: Address, { maxFrameBytes, signal, greeting, onProgress }: FramedDialOptions): Promise<DialledConnection> {
    const session = await this.dialBytes(peer, signal).catch((error: unknown) => {
      // A listener for sessions stands for a gRPC server.
      throw error instanceof NetworkError && error.reason.code === "UNIMPLEMENTED" ? speaksHttp2Error(addressText(peer)) : error;
    });
    onProgress?.();
    if (greeting !== undefined) session.send([greeting]).catch(() => {});
    return new MemoryFramedConnection(
      session,
      { host: this.hostName, port: 0 },
      { maxFrameBytes, largeFrameBudget: unlimitedBudget, describeMalformed: (head) => invalidLength(head, maxFrameBytes) },
    );
  }

  /** Opens a byte stream to a listener of {@link listenFramed}. The session's frames are arbitrary chunks of the stream, as with TCP. */
  dialBytes(peer: Address, signal: AbortSignal): Promise<Session> {
    return this.dial(peer, BYTE_STREAM_SERVICE, { attributes: {}, maxFrameBytes: Infinity, signal });
  }

  /** Closes the sessions that were dialled here, gracefully: messages already sent are still delivered. */
  async close(): Promise<void> {
    this.#closedReason ??= "this network is closed";
    for (const link of this.#links) if (link.dialling.machine === this) link.dialling.session.close();
  }

  /** Simulates a power failure: sessions end at once here, and later at the peers, which get no reset. */
  crash(): void {
    this.#disconnectAll("this machine lost its power", () => CRASH_DETECTION_MS);
  }

  /** Simulates a killed process: its connections are reset at once, except where the network to the peer is stalled. */
  kill(): void {
    const cutOff = (link: MemoryLink): boolean => this.#faultTo(link.remoteEnd(this).machine.hostName).stalled === true;
    this.#disconnectAll("this process was killed", (link) => (cutOff(link) ? CRASH_DETECTION_MS : 0));
  }

  /** Removes this machine's listeners and ends its sessions.
   * @param noticedAfterMs when the peer's end of a link breaks: 0 for an immediate reset, otherwise the delay until it times out */
  #disconnectAll(why: string, noticedAfterMs: (link: MemoryLink) => number): void {
    this.#closedReason = why;
    for (const [key, listener] of this.registry.listeners) if (listener.machine === this) this.registry.listeners.delete(key);
    for (const link of this.#links) {
      const far = link.remoteEnd(this);
      link.dialling.wire.cut();
      link.accepting.wire.cut();
      for (const end of [link.dialling, link.accepting]) if (end.machine === this) end.session.end({ kind: "reset", message: why });
      if (far.machine === this) continue;
      const afterMs = noticedAfterMs(link);
      if (afterMs === 0) link.breakOff(`${this.hostName} reset the connection`);
      else far.machine.#clock.after(afterMs, () => link.breakOff(`${this.hostName} went silent`, "ETIMEDOUT"));
    }
    this.#links.clear();
  }

  #track(link: MemoryLink): void {
    this.#links.add(link);
    void Promise.all([link.dialling.session.closed, link.accepting.session.closed]).then(() => {
      this.#links.delete(link);
      this.#wires.delete(link.dialling.wire);
      this.#wires.delete(link.accepting.wire);
    });
  }

  #wireTo(host: string, connection?: string): MemoryWire {
    const route = getOrCreate(this.#routes, host, () => {
      const fault = (): NetworkFault => this.#faultTo(host);
      return { clock: this.#clock, fault, bottleneck: new Bottleneck(this.#clock, fault) };
    });
    const wire = new MemoryWire(route, connection);
    this.#wires.add(wire);
    return wire;
  }

  #faultTo(host: string): NetworkFault {
    return this.#faults.get(host) ?? this.#faults.get("*") ?? {};
  }

  /** Finds the listener at an address, after the network delay to it. */
  async #findListener(peer: Address, signal: AbortSignal): Promise<MemoryListener> {
    const host = LOOPBACK.has(peer.host) ? this.hostName : peer.host;
    await this.#awaitDelivery(host, addressText(peer), signal);
    const listener = this.registry.listeners.get(`${host}:${peer.port}`);
    if (listener === undefined || this.#faultTo(host).refused === true) {
      throw new NetworkError({ kind: "refused", ...dialFailureTexts(addressText(peer), "refuses connections: nothing listens there") });
    }
    if (listener.machine === this || !listener.machine.#blockedPorts.has(peer.port)) return listener;
    await delay(this.#clock, CRASH_DETECTION_MS, signal).catch(() => {});
    if (signal.aborted) throw dialAbortedError(addressText(peer), signal);
    throw new NetworkError({ kind: "unreachable", code: "ETIMEDOUT", ...dialFailureTexts(addressText(peer), "does not answer") });
  }

  /** Waits for as long as a message from this machine to `host` takes, with any injected fault.
   * @param dialledAddress only for the error if the signal aborts */
  async #awaitDelivery(host: string, dialledAddress: string, signal: AbortSignal): Promise<void> {
    if (this.#closedReason !== null) throw this.#closedError();
    const wire = this.#wireTo(host);
    let onAbort: () => void = () => {};
    try {
      await new Promise<void>((resolve, reject) => {
        onAbort = () => reject(dialAbortedError(dialledAddress, signal));
        signal.addEventListener("abort", onAbort, { once: true });
        if (signal.aborted) onAbort();
        else wire.carry(resolve);
      });
    } finally {
      signal.removeEventListener("abort", onAbort);
      wire.cut();
      this.#wires.delete(wire);
    }
    if (signal.aborted) throw dialAbortedError(dialledAddress, signal);
    if (this.#closedReason !== null) throw this.#closedError();
  }

  #closedError(): NetworkError {
    return new NetworkError({ kind: "closed-here", message: this.#closedReason ?? "this network is closed" });
  }
}
