import { type Clock, onAbort, type Timer } from "@ottla/host";
import { errorName, type pb, ProtocolError } from "@ottla/protocol";
import type { Timeouts } from "../timeouts.ts";

/**
 * How many sequence numbers may be in use, counted from the lowest unanswered one. To recognize a resent command, the controllers remember
 * the replies to this many commands of a broker.
 */
const UNANSWERED_MAX = 500;
/**
 * The controllers may postpone a command that they cannot execute yet, such as one that waits for a transaction to finish; the broker then
 * resends it. By default they may do so for this long, or for half of the command's timeout if that is less. Afterwards they must give a
 * final reply.
 */
const POSTPONE_MAX_MS = 2000;
/** Limit on commands that wait to be sent; more are refused. */
const QUEUED_MAX = 10_000;
/** A command does not expire while a large message arrives, which may have its reply or be ahead of it. This is the time to the next look. */
const RECEIVING_CHECK_MS = 500;

export type CommandKind = NonNullable<pb.Command["command"]["case"]>;
export type CommandOf<K extends CommandKind> = Extract<pb.Command["command"], { case: K }>;
export type ReplyOf<K extends CommandKind> = Extract<pb.CommandReply["reply"], { case: K }>["value"];

interface PendingCommand {
  readonly command: pb.Command["command"];
  readonly allowEmptyGroup: boolean;
  readonly member: pb.GroupMember | undefined;
  readonly requester: pb.Requester | undefined;
  readonly deadlineMs: number;
  /** The sequence number; 0 until the command is sent. */
  sequence: number;
  /** Fails the command at its deadline. */
  timer: Timer | null;
  /** Until this time the controllers may postpone the command. */
  readonly postponableUntilMs: number;
  /** Resends a postponed command, unless the controllers ask for it earlier. */
  resendTimer: Timer | null;
  /** Whether the caller has timed out or disconnected. If the command was already sent, it counts as unanswered until its reply arrives,
   * which is then discarded. */
  abandoned: boolean;
  settle(outcome: pb.CommandReply | Error): void;
}

export interface CommandOptions {
  /** Puts the command at the front of the queue, even if the queue is full. */
  readonly atFront?: boolean;
  /** Aborts when the caller disconnects. A command that was not sent by then is dropped. */
  readonly signal?: AbortSignal;
  /** Treats the empty string as a valid group id, as Kafka does. */
  readonly allowEmptyGroup?: boolean;
  /** The member that commits offsets. */
  readonly member?: pb.GroupMember | undefined;
  /** The client whose request this broker relays. */
  readonly requester?: pb.Requester;
  /** How long the controllers may postpone the command if they cannot execute it yet. Afterwards they must give a final reply. */
  readonly waitMs?: number;
}

/** What the queue needs of the link to the controllers. */
export interface CommandLink {
  /** Called when there are commands to send. */
  onQueued(): void;
  /** The reasons why no controller can be reached, for error messages. */
  failures(): readonly string[];
  /** Whether a part of a message has arrived, and the rest has not. */
  isReceiving(): boolean;
}

/**
 * The queue of this broker's commands to the controllers. A command gets a sequence number when it is first sent, and keeps it when it is
 * resent after a broken session, so that the controllers execute it only once.
 */
export class CommandQueue {
  readonly #clock: Clock;
  readonly #timeouts: Timeouts;
  readonly #link: CommandLink;
  #queue: PendingCommand[] = [];
  readonly #sent = new Map<number, PendingCommand>();
  /** Commands that the controllers have postponed, by sequence number. They are sent again as new commands. */
  readonly #postponed = new Map<number, PendingCommand>();
  #nextSequence = 1;

  constructor(clock: Clock, timeouts: Timeouts, link: CommandLink) {
    this.#clock = clock;
    this.#timeouts = timeouts;
    this.#link = link;
  }

  get unanswered(): number {
    return this.#sent.size;
  }

  /** The lowest sequence number of an unanswered command; the next one if all are answered. */
  get lowestUnanswered(): number {
    const first = this.#sent.keys().next();
    return first.done ? this.#nextSequence : first.value;
  }

  /**
   * Queues a command and resolves with the reply.
   * @throws ProtocolError from the reply; REQUEST_TIMED_OUT when no reply came in time, so that the outcome is unknown; the signal's abort
   *   reason
   */
  ask(command: pb.Command["command"], timeoutMs: number, options: CommandOptions = {}): Promise<pb.CommandReply> {
    const { atFront = false, signal, allowEmptyGroup = false, member, requester } = options;
    const { waitMs = Math.min(POSTPONE_MAX_MS, timeoutMs / 2) } = options;
    if (signal?.aborted) return Promise.reject(reasonOf(signal));
    if (!atFront && this.#queue.length >= QUEUED_MAX) {
      return Promise.reject(
        new ProtocolError("COORDINATOR_NOT_AVAILABLE", `${QUEUED_MAX} commands are already queued for the controllers: try again later`),
      );
    }
    return new Promise((resolve, reject) => {
      const stopListening = signal && onAbort(signal, () => this.#abandon(pending, reasonOf(signal)));
      const pending: PendingCommand = {
        command,
        allowEmptyGroup,
        member,
        requester,
        deadlineMs: this.#clock.monotonicMs() + timeoutMs,
        sequence: 0,
        timer: null,
        postponableUntilMs: this.#clock.monotonicMs() + Math.min(waitMs, timeoutMs),
        resendTimer: null,
        abandoned: false,
        settle(outcome) {
          this.timer?.cancel();
          this.resendTimer?.cancel();
          stopListening?.();
          if (outcome instanceof Error) reject(outcome);
          else if (outcome.errorCode !== 0)
            reject(new ProtocolError(errorName(outcome.errorCode), outcome.errorMessage, { details: outcome.errorDetails }));
          else resolve(outcome);
        },
      };
      pending.timer = this.#timeouts.after(timeoutMs, () => this.#expire(pending, timeoutMs));
      if (atFront) this.#queue.unshift(pending);
      else this.#queue.push(pending);
      this.#link.onQueued();
    });
  }

  /** Takes the commands that may be sent now.
   * @param only given while the broker is not registered: stop at the first command of another kind */
  takeQueued(only?: CommandKind): pb.Command[] {
    const commands: pb.Command[] = [];
    while (this.#queue[0] !== undefined && this.#nextSequence - this.lowestUnanswered < UNANSWERED_MAX) {
      const pending = this.#queue[0];
      if (only !== undefined && pending.command.case !== only) break;
      this.#queue.shift();
      pending.sequence = this.#nextSequence++;
      this.#sent.set(pending.sequence, pending);
      commands.push(this.#encode(pending));
    }
    return commands;
  }

  /**
   * The commands to resend after a broken session, with their old sequence numbers. Abandoned commands are dropped. Postponed commands
   * return to the queue, because the controller that would have asked for them again may be gone.
   */
  takeUnanswered(): pb.Command[] {
    this.requeuePostponed([...this.#postponed.keys()]);
    for (const [sequence, pending] of this.#sent) if (pending.abandoned) this.#sent.delete(sequence);
    return [...this.#sent.values()].map((pending) => this.#encode(pending));
  }

  handleReply(reply: pb.CommandReply): void {
    const pending = this.#sent.get(reply.sequence);
    if (pending === undefined) return;
    this.#sent.delete(reply.sequence);
    if (pending.abandoned) return;
    if (!reply.waiting) return pending.settle(reply);
    this.#postponed.set(reply.sequence, pending);
    const resendAfterMs = Math.min(POSTPONE_MAX_MS, Math.max(0, pending.postponableUntilMs - this.#clock.monotonicMs()));
    pending.resendTimer = this.#timeouts.after(resendAfterMs, () => this.requeuePostponed([reply.sequence]));
  }

  /**
   * Sends postponed commands again. Called when the controllers report that they can execute them now, when a `resendTimer` fires, and
   * after a broken session.
   */
  requeuePostponed(sequences: readonly number[]): void {
    for (const sequence of sequences) {
      const pending = this.#postponed.get(sequence);
      if (pending === undefined) continue;
      this.#postponed.delete(sequence);
      pending.resendTimer?.cancel();
      pending.sequence = 0;
      this.#queue.push(pending);
    }
    if (this.#queue.length > 0) this.#link.onQueued();
  }

  close(reason: ProtocolError): void {
    const all = [...this.#sent.values(), ...this.#postponed.values(), ...this.#queue].filter(({ abandoned }) => !abandoned);
    this.#sent.clear();
    this.#postponed.clear();
    this.#queue = [];
    for (const pending of all) pending.settle(reason);
  }

  #expire(pending: PendingCommand, timeoutMs: number): void {
    if (this.#sent.has(pending.sequence) && this.#link.isReceiving()) {
      pending.timer = this.#timeouts.after(RECEIVING_CHECK_MS, () => this.#expire(pending, timeoutMs));
      return;
    }
    const failures = this.#link.failures();
    const why = failures.length === 0 ? "" : ` (${failures.join("; ")})`;
    const what =
      pending.sequence === 0 ? `no controller could be reached${why}` : "the controller did not answer; the command may still take effect";
    this.#abandon(pending, new ProtocolError("REQUEST_TIMED_OUT", `Timed out after ${timeoutMs} ms: ${what}`));
  }

  #abandon(pending: PendingCommand, error: Error): void {
    if (pending.sequence === 0) this.#queue = this.#queue.filter((each) => each !== pending);
    this.#postponed.delete(pending.sequence);
    pending.abandoned = true;
    pending.settle(error);
  }

  #encode({ sequence, command, allowEmptyGroup, member, requester, deadlineMs, postponableUntilMs }: PendingCommand): pb.Command {
    const nowMs = this.#clock.monotonicMs();
    return {
      requester,
      sequence,
      timeoutMs: Math.max(1, Math.ceil(deadlineMs - nowMs)),
      mayWait: nowMs < postponableUntilMs,
      allowEmptyGroup,
      member,
      command,
    };
  }
}

function reasonOf(signal: AbortSignal): Error {
  return signal.reason instanceof Error ? signal.reason : new Error("The caller has cancelled the command", { cause: signal.reason });
}
