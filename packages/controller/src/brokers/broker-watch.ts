import { type Address, deadline, delay, type Host, NetworkError, patienceLeftMs } from "@ottla/host";
import type { pb } from "@ottla/protocol";
import type { Environment } from "../commands/context.ts";
import type { IncarnationStatus } from "./registration.ts";
import type { PendingEntry } from "../state/pending-entry.ts";
import type { Proposer } from "../commands/proposer.ts";
import type { State } from "../state/state.ts";
import { fence, fenceTogether, unfence } from "./fencing.ts";
import type { BrokerSession } from "../server/broker-session.ts";
import type { RoundTrips } from "../server/round-trips.ts";
import { Liveness } from "./liveness.ts";
import { PossibleOutage } from "./possible-outage.ts";

/** After a controller election, a broker whose process still accepts connections has this long to open a session with the new leader. */
const RECONNECT_GRACE_MS = 1000;
/**
 * After an election, a distant broker gets this many round trips more: it must learn where to connect, complete the handshakes of TCP, TLS
 * and gRPC, and send a heartbeat.
 */
const ROUND_TRIPS_AFTER_ELECTION = 6;
/** A distant broker whose session has ended needs fewer, because it also has the rest of its session timeout. */
const ROUND_TRIPS_AFTER_SESSION = 3;
/** A message may arrive this long after the process that sent it has exited. */
const MAX_DELIVERY_MS = 200;
/** A process that is killed closes its sockets one after the other, so its listener may still accept the first probe. */
const SECOND_PROBE_MS = 50;
/** The delay before fencing is retried when its records could not be appended, as with a full disk. */
const RETRY_MS = 1000;

/** Fences brokers that stopped sending heartbeats and unfences those that returned. Only the leading controller does this. */
export class BrokerWatch {
  readonly #host: Host;
  readonly #state: State;
  /** `decide` queues a function that writes records to the pending entry. */
  readonly #proposer: Pick<Proposer, "decide">;
  readonly #environment: Environment;
  /**
   * Since when each broker has been live. For brokers that were live before this controller became the leader, it is the time of the
   * election.
   */
  readonly #liveSinceMs = new Map<number, number>();
  /** The session of each broker, and the deadline for its next heartbeat. */
  readonly #liveness: Liveness<BrokerSession>;
  /** When each session first tried to register a node id that another session holds. */
  readonly #firstTryMs = new WeakMap<BrokerSession, number>();
  /** When the last message arrived on each session. */
  readonly #lastMessageMs = new WeakMap<BrokerSession, number>();
  /** For each broker, the sequence number ({@link BrokerSession.order}) of the newest session on which it has sent a message. */
  readonly #newestSessionOrder = new Map<number, number>();
  readonly #roundTrips: RoundTrips;
  readonly #sessionTimeoutMs: number;
  readonly #onUnfenced: () => void;
  #probes = new AbortController();
  #fencings = 0;
  /** Whether there has been an active controller since this process started. If so, the next election does not follow an outage of all nodes. */
  #hasKnownLeader = false;
  #outage: PossibleOutage | null = null;

  constructor(o: {
    host: Host;
    state: State;
    proposer: Pick<Proposer, "decide">;
    environment: Environment;
    sessionTimeoutMs: number;
    tickMs: number;
    roundTrips: RoundTrips;
    onUnfenced(): void;
  }) {
    this.#host = o.host;
    this.#state = o.state;
    this.#proposer = o.proposer;
    this.#environment = o.environment;
    this.#roundTrips = o.roundTrips;
    this.#sessionTimeoutMs = o.sessionTimeoutMs;
    this.#onUnfenced = o.onUnfenced;
    this.#liveness = new Liveness(o.sessionTimeoutMs, o.tickMs, o.host.clock.monotonicMs());
  }

  /** Called when this controller becomes the leader. Every live broker now has `RECONNECT_GRACE_MS` to open a session with it. */
  onLeadershipGained(): void {
    const nowMs = this.#host.clock.monotonicMs();
    this.#liveness.onLeadershipGained(nowMs);
    const live = [...this.#state.brokers.values()].filter(({ fenced }) => !fenced);
    if (!this.#hasKnownLeader) this.#outage = new PossibleOutage(live, () => this.#fenceTogether(live));
    this.#hasKnownLeader = true;
    for (const { nodeId, brokerEpoch } of live) {
      this.#liveSinceMs.set(nodeId, nowMs);
      this.#liveness.expectSession(nodeId, brokerEpoch, RECONNECT_GRACE_MS, nowMs);
      this.#awaitSession(nodeId, brokerEpoch, ROUND_TRIPS_AFTER_ELECTION);
    }
  }

  onOtherLeader(): void {
    this.#hasKnownLeader = true;
  }

  onLeadershipLost(): void {
    this.#probes.abort(new DOMException("Leadership of the controllers was lost", "AbortError"));
    this.#probes = new AbortController();
    this.#liveness.clear();
    this.#liveSinceMs.clear();
    this.#outage = null;
  }

  /** Every message of a broker counts as a heartbeat. */
  onHeartbeat(session: BrokerSession, brokerEpoch: number, appliedIndex: number): void {
    const { nodeId } = session;
    const broker = this.#state.brokers.get(nodeId);
    if (!broker || broker.brokerEpoch !== brokerEpoch) return;
    // Close a session that the broker has replaced with a newer one. The broker has resent its unanswered commands on the newer session, so
    // a command that still arrives on this one could be executed twice.
    if (session.order < (this.#newestSessionOrder.get(nodeId) ?? 0)) return session.close();
    this.#newestSessionOrder.set(nodeId, session.order);
    const former = this.#liveness.sessionOf(nodeId);
    this.#liveness.recordHeartbeat(nodeId, brokerEpoch, session, this.#host.clock.monotonicMs());
    this.#lastMessageMs.set(session, this.#host.clock.monotonicMs());
    if (former && former !== session) former.close();
    this.#outage?.onHeartbeat(nodeId);
    this.onApplied(nodeId, appliedIndex);
  }

  /** Call it before a broker is fenced or registers again. See {@link PossibleOutage.postpone}. */
  postpone(nodeId: number, retry: () => void): boolean {
    return this.#outage?.postpone(nodeId, retry) ?? false;
  }

  /** Called when a broker has applied the log up to `appliedIndex`. Unfences a fenced broker once it has applied its own registration
   * (the broker epoch is the log index of that registration), provided that it is connected and not shutting down. */
  onApplied(nodeId: number, appliedIndex: number): void {
    const broker = this.#state.brokers.get(nodeId);
    if (!broker?.fenced || broker.shuttingDown || appliedIndex < broker.brokerEpoch || !this.isConnected(nodeId)) return;
    const { brokerEpoch } = broker;
    this.#proposer.decide((entry) => {
      if (!unfence(entry, this.#environment, nodeId, brokerEpoch)) return;
      this.#liveSinceMs.set(nodeId, this.#host.clock.monotonicMs());
      this.#onUnfenced();
    });
  }

  /** Called when a broker's session has closed. Checks whether its process is still there. */
  onSessionClosed(session: BrokerSession): void {
    const lost = this.#liveness.onSessionClosed(session);
    if (lost === null) return;
    // The bytes of an incomplete message have counted as heartbeats too.
    const sinceMessageMs = this.#host.clock.monotonicMs() - (this.#lastMessageMs.get(session) ?? Infinity);
    this.#liveness.extend(lost.nodeId, Math.max(0, sinceMessageMs - session.traffic.silentMs));
    this.#awaitSession(lost.nodeId, lost.brokerEpoch, ROUND_TRIPS_AFTER_SESSION);
  }

  /**
   * Tells whether the registered incarnation of a broker still runs, when another session wants to register the same node id. After a crash
   * the old session may stay open for a while, but only a process that is alive sends further messages on it.
   * @param session the new session; it may try to register several times
   * @returns "gone" if the old session is closed, "sending" if messages still arrive on it, and "connected" if it is open but silent so far
   */
  formerStatusOf(session: BrokerSession): IncarnationStatus {
    const other = this.#liveness.sessionOf(session.nodeId);
    if (other === null || other === session || !other.open) return "gone";
    const nowMs = this.#host.clock.monotonicMs();
    const firstTryMs = this.#firstTryMs.get(session) ?? nowMs;
    this.#firstTryMs.set(session, firstTryMs);
    // A message that arrived shortly after the first try may have been sent before a crash. Only a later one proves that the old process is
    // alive.
    return (this.#lastMessageMs.get(other) ?? 0) > firstTryMs + MAX_DELIVERY_MS ? "sending" : "connected";
  }

  /** How many times this controller has fenced a broker. */
  get fencingCount(): number {
    return this.#fencings;
  }

  /** Since when the broker has been live, in monotonic milliseconds; null while it is fenced. */
  liveSinceMs(nodeId: number): number | null {
    return this.#liveSinceMs.get(nodeId) ?? null;
  }

  isConnected(nodeId: number): boolean {
    return this.#liveness.sessionOf(nodeId)?.open === true;
  }

  /** Called periodically. Fences the brokers whose heartbeat is overdue, unless it waits behind a large message that is still arriving. */
  tick(nowMs: number): void {
    const isMoving = ({ traffic }: BrokerSession): boolean => patienceLeftMs(traffic, this.#sessionTimeoutMs) > 0;
    for (const { nodeId, brokerEpoch, session } of this.#liveness.tick(nowMs, isMoving)) {
      this.#fence(nodeId, brokerEpoch, "it sent no heartbeat within broker.session.timeout.ms");
      session?.close();
    }
  }

  /**
   * Gives a broker without a session some round trips more to open one. Fences it at once if its process accepts no connections,
   * instead of waiting for the session timeout.
   */
  #awaitSession(nodeId: number, brokerEpoch: number, roundTripCount: number): void {
    const { signal } = this.#probes;
    const { clock } = this.#host;
    const startedMs = clock.monotonicMs();
    const knownMs = this.#roundTrips.ms(nodeId);
    const assumedMs = knownMs ?? this.#roundTrips.longestMs(this.#state.voters);
    this.#liveness.extend(nodeId, roundTripCount * assumedMs);
    // "NODE" is the listener at which the other nodes of the cluster reach the broker.
    const address = this.#state.brokers.get(nodeId)?.endpoints.find(({ listener }) => listener === "NODE");
    const fenceAsDead = (): void => {
      if (signal.aborted || this.isConnected(nodeId)) return;
      this.#liveness.forget(nodeId);
      this.#fence(nodeId, brokerEpoch, "its session ended and its process accepts no connections");
    };
    if (!address) return fenceAsDead();
    const leftMs = this.#liveness.remainingMs(nodeId, this.#host.clock.monotonicMs());
    void refusesConnections(this.#host, address, leftMs, signal).then(async (refuses) => {
      if (refuses) return fenceAsDead();
      // For a broker that this controller has never heard from, the time that the probe took is the only measure of its link.
      const probedMs = clock.monotonicMs() - startedMs;
      if (knownMs === null && !signal.aborted && probedMs < leftMs && !this.isConnected(nodeId))
        this.#liveness.extend(nodeId, roundTripCount * Math.max(0, probedMs - assumedMs));
      await delay(clock, SECOND_PROBE_MS, signal).catch(() => {});
      if (signal.aborted || this.isConnected(nodeId) || this.#state.brokers.get(nodeId)?.fenced !== false) return;
      if (await refusesConnections(this.#host, address, leftMs, signal)) fenceAsDead();
    });
  }

  #fence(nodeId: number, brokerEpoch: number, why: string): void {
    if (this.postpone(nodeId, () => this.#fence(nodeId, brokerEpoch, why))) return;
    const run = (entry: PendingEntry): void => {
      // The broker may have come back while this decision waited for its turn.
      if (this.isConnected(nodeId) || !fence(entry, this.#environment, nodeId, brokerEpoch, why)) return;
      this.#onFenced(nodeId);
    };
    // If the records cannot be appended, the broker gets a new deadline, at which `tick` fences it again.
    const refused = (): void => this.#liveness.expectSession(nodeId, brokerEpoch, RETRY_MS, this.#host.clock.monotonicMs());
    this.#proposer.decide(run, { refused });
  }

  /** Fences all brokers after an outage. If that cannot be written to the log, each broker still leaves the in-sync replicas on its own. */
  #fenceTogether(brokers: readonly pb.BrokerRecord[]): void {
    this.#proposer.decide((entry) => {
      const absent = brokers.filter(({ nodeId }) => !this.isConnected(nodeId));
      for (const nodeId of fenceTogether(entry, this.#environment, absent)) this.#onFenced(nodeId);
      this.#outage?.end();
    });
  }

  #onFenced(nodeId: number): void {
    this.#fencings++;
    this.#liveSinceMs.delete(nodeId);
  }
}

const PROBE_ATTEMPTS = 3;

/**
 * Whether the process at this address is gone: connections are refused three times in a row, at every IP address of the host name. No
 * answer at all proves nothing, because the network may be slow or broken.
 * @param withinMs how long to wait for an answer
 */
async function refusesConnections(host: Host, address: Address, withinMs: number, signal: AbortSignal): Promise<boolean> {
  const limit = deadline(host.clock, withinMs, `A connection to ${address.host}:${address.port}`, signal);
  try {
    for (let attempt = 0; attempt < PROBE_ATTEMPTS; attempt++) {
      try {
        await host.network.probe(address, limit.signal);
        return false;
      } catch (error) {
        if (!(error instanceof NetworkError) || error.reason.kind !== "refused") return false;
      }
    }
    return true;
  } finally {
    limit.cancel();
  }
}
