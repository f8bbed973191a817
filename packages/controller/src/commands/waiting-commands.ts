import { pushTo } from "@ottla/host";
import type { BrokerSession } from "../server/broker-session.ts";

/**
 * A broker resends a waiting command after two seconds at the latest, with a new sequence number, even if nobody tells it to. So a command
 * that has waited here for this long has been replaced by a newer copy.
 */
const FORGOTTEN_AFTER_MS = 10_000;

/** A broker's command that the controller cannot decide yet, and therefore answers with `waiting`. */
class WaitingCommand {
  readonly session: BrokerSession;
  readonly sinceMs: number;
  readonly #sequence: number;
  #answered = false;
  #ready = false;

  constructor(session: BrokerSession, sequence: number, sinceMs: number) {
    this.session = session;
    this.sinceMs = sinceMs;
    this.#sequence = sequence;
  }

  /**
   * Sends the answer `waiting`. If {@link markReady} was called before, it also sends `ready`, which tells the broker to resend the
   * command.
   */
  answer(): void {
    this.#answered = true;
    this.session.reply({
      sequence: this.#sequence,
      errorCode: 0,
      errorMessage: "",
      index: 0,
      waiting: true,
      reply: { case: undefined },
    });
    if (this.#ready) this.session.requestResend(this.#sequence);
  }

  /** Tells the broker to resend the command, though never before the answer `waiting` has been sent. */
  markReady(): void {
    this.#ready = true;
    if (this.#answered) this.session.requestResend(this.#sequence);
  }
}

/**
 * Tracks the commands that are answered with `waiting`. Each waits for a change of some part of the state, such as a group or the set of
 * live brokers, which the key `awaited` names. When that part changes, the broker is told to resend the command. After a lost session or a
 * change of the controllers' leader, brokers resend on their own, so their commands may be forgotten here.
 */
export class WaitingCommands {
  readonly #byAwaited = new Map<string, WaitingCommand[]>();
  #nextExpiryMs = 0;

  /** @returns the callback that sends the answer `waiting`; call it once the state on which the command has to wait is committed */
  add(awaited: string, session: BrokerSession, sequence: number, nowMs: number): () => void {
    const waiting = new WaitingCommand(session, sequence, nowMs);
    pushTo(this.#byAwaited, awaited, waiting);
    return () => waiting.answer();
  }

  /** Tells the brokers to resend the commands that wait for the key `awaited`. */
  notifyChanged(awaited: string): void {
    const waiting = this.#byAwaited.get(awaited);
    if (!waiting) return;
    this.#byAwaited.delete(awaited);
    for (const each of waiting) each.markReady();
  }

  forgetSession(session: BrokerSession): void {
    this.#keep((each) => each.session !== session);
  }

  /** Forgets commands that are so old that their brokers must have resent them. */
  expire(nowMs: number): void {
    if (nowMs < this.#nextExpiryMs) return;
    this.#nextExpiryMs = nowMs + FORGOTTEN_AFTER_MS;
    this.#keep(({ sinceMs }) => nowMs - sinceMs < FORGOTTEN_AFTER_MS);
  }

  get count(): number {
    let count = 0;
    for (const waiting of this.#byAwaited.values()) count += waiting.length;
    return count;
  }

  #keep(condition: (waiting: WaitingCommand) => boolean): void {
    for (const [awaited, waiting] of this.#byAwaited) {
      const others = waiting.filter(condition);
      if (others.length > 0) this.#byAwaited.set(awaited, others);
      else this.#byAwaited.delete(awaited);
    }
  }

  clear(): void {
    this.#byAwaited.clear();
  }
}
