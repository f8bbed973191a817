interface WatchedBroker<Session> {
  readonly brokerEpoch: number;
  /** When the broker's session times out, in monotonic time minus the pauses of this process (`#pausedMs`). */
  readonly deadlineMs: number;
  readonly session: Session | null;
}

/**
 * Tracks which brokers still send heartbeats. A pause of this process does not count against them: when a tick comes late, every deadline
 * moves by the delay.
 */
export class Liveness<Session> {
  readonly #sessionTimeoutMs: number;
  readonly #tickMs: number;
  readonly #brokers = new Map<number, WatchedBroker<Session>>();
  #lastTickMs: number;
  #pausedMs = 0;

  constructor(sessionTimeoutMs: number, tickMs: number, nowMs: number) {
    this.#sessionTimeoutMs = sessionTimeoutMs;
    this.#tickMs = tickMs;
    this.#lastTickMs = nowMs;
  }

  /**
   * Called when this controller becomes the leader. There were no ticks while another controller led, and that gap must not count as a
   * pause.
   */
  onLeadershipGained(nowMs: number): void {
    this.#lastTickMs = nowMs;
  }

  recordHeartbeat(nodeId: number, brokerEpoch: number, session: Session, nowMs: number): void {
    this.#brokers.set(nodeId, { brokerEpoch, session, deadlineMs: nowMs - this.#pausedMs + this.#sessionTimeoutMs });
  }

  /** Gives a broker that has no session with this controller `withinMs` to open one. */
  expectSession(nodeId: number, brokerEpoch: number, withinMs: number, nowMs: number): void {
    if (this.#brokers.get(nodeId)?.brokerEpoch !== brokerEpoch)
      this.#brokers.set(nodeId, { brokerEpoch, session: null, deadlineMs: nowMs - this.#pausedMs + withinMs });
  }

  /** Moves the deadline of a broker that is being tracked. */
  extend(nodeId: number, ms: number): void {
    const watched = this.#brokers.get(nodeId);
    if (watched !== undefined) this.#brokers.set(nodeId, { ...watched, deadlineMs: watched.deadlineMs + ms });
  }

  /** Forgets the session, but not the deadline: the broker may open another session until then.
   * @returns the broker that the session belonged to */
  onSessionClosed(session: Session): { nodeId: number; brokerEpoch: number } | null {
    for (const [nodeId, watched] of this.#brokers) {
      if (watched.session !== session) continue;
      this.#brokers.set(nodeId, { ...watched, session: null });
      return { nodeId, brokerEpoch: watched.brokerEpoch };
    }
    return null;
  }

  sessionOf(nodeId: number): Session | null {
    return this.#brokers.get(nodeId)?.session ?? null;
  }

  /** The time until the broker's deadline; it is fenced if no heartbeat arrives by then. */
  remainingMs(nodeId: number, nowMs: number): number {
    const deadlineMs = this.#brokers.get(nodeId)?.deadlineMs ?? 0;
    return Math.max(0, deadlineMs - (nowMs - this.#pausedMs));
  }

  forget(nodeId: number): void {
    this.#brokers.delete(nodeId);
  }

  clear(): void {
    this.#brokers.clear();
  }

  /** @param isMoving whether bytes still arrive on a session, although no whole message has arrived in time
   * @returns the brokers whose deadline has passed; they are no longer tracked */
  tick(nowMs: number, isMoving: (session: Session) => boolean): { nodeId: number; brokerEpoch: number; session: Session | null }[] {
    const sinceLastMs = nowMs - this.#lastTickMs;
    if (sinceLastMs > 2 * this.#tickMs) this.#pausedMs += sinceLastMs - this.#tickMs;
    this.#lastTickMs = nowMs;
    const overdue = [...this.#brokers].filter(([, { deadlineMs }]) => deadlineMs <= nowMs - this.#pausedMs);
    const expired = overdue.filter(([, { session }]) => session === null || !isMoving(session));
    for (const [nodeId] of expired) this.#brokers.delete(nodeId);
    return expired.map(([nodeId, { brokerEpoch, session }]) => ({ nodeId, brokerEpoch, session }));
  }
}
