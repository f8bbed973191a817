import type { pb } from "@ottla/protocol";
import type { Clock } from "@ottla/runtime";

/**
 * A broker stops reading a stream while 100 of its calls are in flight. A share consumer has two long polls in flight, at times an
 * acknowledgement, and another long poll after its partitions have changed. So this many members leave room for all other calls.
 */
const MEMBERS_PER_STREAM = 20;
/** Longer than a heartbeat waits at the broker. A consumer that is silent for longer has left, or sends its heartbeats to another broker. */
const FORGET_CONSUMER_MS = 15_000;

/**
 * Spreads the members of consumer groups and share groups over the Call streams to one broker, so that their long polls never fill a stream.
 * A member stays on its stream, because its calls must arrive in order, and because the broker treats the member as dead when that stream
 * ends.
 */
export class MemberStreams {
  readonly #clock: Clock;
  /** By member id. */
  readonly #members = new Map<string, { readonly stream: number; readonly keptUntilMs: number }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns the index of the stream for a call. Stream 0 carries the first members, and every call that belongs to no member. */
  streamFor(call: pb.CallRequest["call"]): number {
    if (call.case === "consumerHeartbeat") return this.#place(call.value.memberId, FORGET_CONSUMER_MS);
    // A share consumer does not fetch while it is busy, but it tells each broker when it leaves.
    if (call.case === "shareFetch" || call.case === "shareReclaim") return this.#place(call.value.memberId, Number.POSITIVE_INFINITY);
    if (call.case !== "shareAcknowledge") return 0;
    const member = this.#members.get(call.value.memberId);
    if (call.value.leaves) this.#members.delete(call.value.memberId);
    return member?.stream ?? 0;
  }

  #place(memberId: string, keepMs: number): number {
    const nowMs = this.#clock.monotonicMs();
    const stream = this.#members.get(memberId)?.stream ?? this.#firstWithRoom(nowMs);
    this.#members.set(memberId, { stream, keptUntilMs: nowMs + keepMs });
    return stream;
  }

  #firstWithRoom(nowMs: number): number {
    const counts: number[] = [];
    for (const [memberId, { stream, keptUntilMs }] of this.#members) {
      if (keptUntilMs < nowMs) this.#members.delete(memberId);
      else counts[stream] = (counts[stream] ?? 0) + 1;
    }
    let stream = 0;
    while ((counts[stream] ?? 0) >= MEMBERS_PER_STREAM) stream++;
    return stream;
  }
}
