import { messageOf, NetworkError } from "@ottla/host";
import type { pb } from "@ottla/protocol";
import type { BrokerComponents, Components } from "../components.ts";
import type { RequestContext } from "../context.ts";

/**
 * How many times to ask the controllers to end a session. A new controller leader refuses at first, because it has not received any
 * heartbeats yet.
 */
const ATTEMPTS = 3;
const END_SESSION_TIMEOUT_MS = 5_000;
/** Extra delay, so that a heartbeat that this broker was still relaying when the connection broke reaches the controllers first. */
const RELAY_MARGIN_MS = 100;
/** A member may leave through another broker while its connection to this one stays open. It is forgotten after this long without a
 * heartbeat here. If it is still in its group, its next heartbeat here is recorded again. */
const FORGET_AFTER_MS = 600_000;

interface MemberComponents extends Components<"clock" | "timeouts" | "logger"> {
  /** Sends commands to the controllers. */
  readonly controllerLink: Pick<BrokerComponents["controllerLink"], "command">;
}

interface ConnectedMember {
  /** Aborts when the member's connection ends, which calls `onEnd`. */
  readonly connection: AbortSignal;
  readonly onEnd: () => void;
  /** The member's latest heartbeat. */
  call: pb.ConsumerHeartbeatCall;
  heardMs: number;
}

/**
 * Ends the sessions of group members whose connection has broken, so that other members take over their partitions before the session
 * timeout. A member opts in with `disconnectTimeoutMs`. The controllers keep the session if the member has sent another heartbeat
 * meanwhile, through any broker.
 */
export class MemberConnections {
  readonly #members = new Map<string, ConnectedMember>();
  #sweptMs = Number.NEGATIVE_INFINITY;

  /** Call this with each heartbeat of a consumer. */
  recordHeartbeat(components: MemberComponents, { signal }: Pick<RequestContext, "signal">, call: pb.ConsumerHeartbeatCall): void {
    if (call.disconnectTimeoutMs === 0 && this.#members.size === 0) return;
    // The length of the group id keeps the key unambiguous, because both ids may contain spaces.
    const key = `${call.group.length} ${call.group} ${call.memberId}`;
    const previous = this.#members.get(key);
    // A negative member epoch means that the member is leaving the group.
    const isWatched = call.disconnectTimeoutMs > 0 && call.memberEpoch >= 0 && !signal.aborted;
    const heardMs = components.clock.wallMs();
    if (previous?.connection === signal && isWatched) return void Object.assign(previous, { call, heardMs });
    if (previous !== undefined) this.#forget(key, previous);
    if (!isWatched) return;
    this.#forgetSilentMembers(heardMs);
    const onEnd = (): void => this.#onConnectionClosed(components, key);
    this.#members.set(key, { connection: signal, onEnd, call, heardMs });
    signal.addEventListener("abort", onEnd, { once: true });
  }

  #forgetSilentMembers(nowMs: number): void {
    if (Math.abs(nowMs - this.#sweptMs) < FORGET_AFTER_MS) return;
    this.#sweptMs = nowMs;
    for (const [key, member] of this.#members) if (nowMs - member.heardMs >= FORGET_AFTER_MS) this.#forget(key, member);
  }

  #forget(key: string, { connection, onEnd }: ConnectedMember): void {
    connection.removeEventListener("abort", onEnd);
    this.#members.delete(key);
  }

  #onConnectionClosed(components: MemberComponents, key: string): void {
    const member = this.#members.get(key);
    if (member === undefined) return;
    const { connection } = member;
    this.#members.delete(key);
    // Only a connection reset means that the client's process has died. A running client ends its stream before it closes a connection, and
    // a timeout may be caused by a paused process or by the network.
    const reason = connection.reason instanceof NetworkError ? connection.reason.reason : null;
    if (reason?.kind === "reset" && reason.code !== "ETIMEDOUT") this.#endSessionLater(components, key, member.call, ATTEMPTS);
  }

  #endSessionLater(components: MemberComponents, key: string, call: pb.ConsumerHeartbeatCall, attempts: number): void {
    if (attempts > 0)
      components.timeouts.after(call.disconnectTimeoutMs + RELAY_MARGIN_MS, () => void this.#endSession(components, key, call, attempts));
  }

  async #endSession(components: MemberComponents, key: string, call: pb.ConsumerHeartbeatCall, attempts: number): Promise<void> {
    // The member has reconnected to this broker meanwhile.
    if (this.#members.has(key)) return;
    const { group, memberId, disconnectTimeoutMs: silentMs, transactionalId } = call;
    try {
      const { ended } = await components.controllerLink.command(
        "endSession",
        { group, memberId, silentMs, transactionalId },
        END_SESSION_TIMEOUT_MS,
      );
      if (!ended) this.#endSessionLater(components, key, call, attempts - 1);
    } catch (error) {
      components.logger.info(
        { group, memberId, error: messageOf(error) },
        `Cannot end the session of member ${memberId} of group ${group}, whose connection has broken: its partitions wait until the session times out`,
      );
    }
  }
}
