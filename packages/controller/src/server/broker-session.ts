import { type Clock, type Session, type Timer, type Traffic, messageOf } from "@ottla/host";
import { pb } from "@ottla/protocol";
import { refusalReply } from "../commands/decide-command.ts";

/** A session is closed when more than this many bytes of replies are unsent, because the broker is not reading them. */
const MAX_UNSENT_BYTES = 32 * 1024 * 1024;
/** Replies are added to a message until it has reached this size. The last reply may take it beyond that. */
const FULL_MESSAGE_BYTES = 512 * 1024;
/** A larger reply is replaced by an error. This size plus FULL_MESSAGE_BYTES stays below the size limit of a session's frames. */
const MAX_REPLY_BYTES = 6 * 1024 * 1024;

/** The status of this controller, which is included in every message to a broker. */
interface ControllerReport {
  readonly committedIndex: number;
  /** Whether this controller knows no Raft leader. */
  readonly leaderless: boolean;
  readonly quorumRoundTripMs: number;
  readonly wantsProbes: boolean;
}

/** The controller's end of a broker's session. It reads requests, and sends the replies that are ready at the same time in one message. */
export class BrokerSession {
  /** Rises with each session that this controller accepts, so that a broker's newest session can be told from its older ones. */
  readonly order: number;
  readonly nodeId: number;
  readonly closed: Promise<unknown>;
  readonly #session: Session;
  readonly #clock: Clock;
  readonly #controllerReport: () => ControllerReport;
  /** The sequence numbers of the commands that the broker should resend. They go into the field `ready` of the next message. */
  #toResend: number[] = [];
  /** The producer ids from {@link notifyTransactionEnded} that are not sent yet. */
  #endedProducers: number[] = [];
  #replies: { readonly reply: pb.CommandReply; readonly bytes: number }[] = [];
  #unsentBytes = 0;
  #flush: Timer | null = null;
  #open = true;

  constructor(session: Session, nodeId: number, clock: Clock, order: number, controllerReport: () => ControllerReport) {
    this.#session = session;
    this.nodeId = nodeId;
    this.order = order;
    this.#clock = clock;
    this.#controllerReport = controllerReport;
    this.closed = session.closed.then(() => {
      this.#open = false;
      this.#flush?.cancel();
    });
  }

  get open(): boolean {
    return this.#open;
  }

  get traffic(): Traffic {
    return this.#session.traffic;
  }

  /** Passes requests to `handle` until the session ends. A request that cannot be decoded ends it. */
  async receive(handle: (request: pb.SessionRequest, bytes: number) => void): Promise<void> {
    for await (const frame of this.#session.frames) {
      if (!this.#open) return;
      let request: pb.SessionRequest;
      try {
        request = pb.SessionRequest.decode(frame);
      } catch (error) {
        return this.reject("INVALID_REQUEST", messageOf(error));
      }
      handle(request, frame.length);
    }
  }

  /** Queues the reply to a command. */
  reply(decided: pb.CommandReply): void {
    if (!this.#open) return;
    const { reply, bytes } = limitSize(decided);
    this.#replies.push({ reply, bytes });
    this.#unsentBytes += bytes;
    if (this.#unsentBytes > MAX_UNSENT_BYTES)
      return this.reject("INVALID_REQUEST", `${this.#unsentBytes} bytes of replies were not read, at most ${MAX_UNSENT_BYTES} may wait`);
    this.#sendSoon();
  }

  /**
   * Tells the broker to resend a command that the controller may now be able to decide. The earlier reply was `waiting`: it could not be
   * decided yet.
   */
  requestResend(sequence: number): void {
    if (!this.#open) return;
    this.#toResend.push(sequence);
    this.#sendSoon();
  }

  /** Tells the broker that all partitions have written the markers of a producer's last transaction. */
  notifyTransactionEnded(producerId: number): void {
    if (!this.#open) return;
    this.#endedProducers.push(producerId);
    this.#sendSoon();
  }

  /**
   * Answers a request that holds no commands. The answer shows the broker that this controller is alive, and carries the
   * {@link ControllerReport}.
   */
  acknowledge(): void {
    if (this.#open) this.#send(this.#message({}));
  }

  /** Ends the session and names the leader, to which the broker must send its unanswered commands again. */
  redirect(leader: number): void {
    if (!this.#open) return;
    this.#sendReplies();
    this.#send(this.#message({ leader }));
    this.close();
  }

  /** Closes the session with an error for the broker. Queued replies are dropped. */
  reject(code: string, message: string): void {
    this.#open = false;
    this.#flush?.cancel();
    this.#session.close({ code, message });
  }

  close(): void {
    this.#open = false;
    this.#flush?.cancel();
    this.#session.close();
  }

  #sendSoon(): void {
    this.#flush ??= this.#clock.soon(() => {
      this.#flush = null;
      this.#sendReplies();
    });
  }

  #sendReplies(): void {
    while (this.#replies.length > 0 || this.#toResend.length > 0 || this.#endedProducers.length > 0) {
      let bytes = 0;
      let count = 0;
      while (count < this.#replies.length && (count === 0 || bytes < FULL_MESSAGE_BYTES)) bytes += this.#replies[count++]?.bytes ?? 0;
      const replies = this.#replies.splice(0, count).map(({ reply }) => reply);
      this.#send(this.#message({ replies, ready: this.#toResend.splice(0), endedProducers: this.#endedProducers.splice(0) }), bytes);
    }
  }

  #message(content: Partial<pb.SessionReply>): Uint8Array {
    return pb.SessionReply.encode({
      replies: [],
      leader: undefined,
      ready: [],
      endedProducers: [],
      ...this.#controllerReport(),
      ...content,
    });
  }

  /** @param replyBytes how many of `#unsentBytes` belong to this frame */
  #send(frame: Uint8Array, replyBytes = 0): void {
    this.#session.send([frame]).then(
      () => {
        this.#unsentBytes -= replyBytes;
      },
      // A broken session is handled through `closed`.
      () => {},
    );
  }
}

/** Replaces a reply that is too large for a message by an error. */
function limitSize(reply: pb.CommandReply): { readonly reply: pb.CommandReply; readonly bytes: number } {
  const bytes = pb.CommandReply.encode(reply).length;
  if (bytes <= MAX_REPLY_BYTES) return { reply, bytes };
  const refused = refusalReply(
    reply.sequence,
    "POLICY_VIOLATION",
    `The answer has ${bytes} bytes, one message carries at most ${MAX_REPLY_BYTES}; ask for less at a time`,
    reply.index,
  );
  return { reply: refused, bytes: pb.CommandReply.encode(refused).length };
}
