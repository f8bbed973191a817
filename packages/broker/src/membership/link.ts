import { CoalescedJob, type Debounced, type Session, type Timer, coalescedTimer } from "@ottla/host";
import { assert, pb, ProtocolError, services } from "@ottla/protocol";
import type { Timeouts } from "../timeouts.ts";
import type { AppliedIndex } from "./applied-index.ts";
import { type CommandKind, type CommandOf, type CommandOptions, CommandQueue, type ReplyOf } from "./commands.ts";
import { ControllerContact } from "./contact.ts";
import { ControllerConnector, type ControllerConnectorOptions } from "./controller-connector.ts";
import type { HealthReporter } from "./health-reporter.ts";
import { duplicateNodeIdDebouncer, Registration, type RegistrationOptions } from "./registration.ts";
import { ResponseWatchdog } from "./response-watchdog.ts";

/** Timeout of {@link ControllerLink.waitUntilCaughtUp}, which waits for changes that were made through other brokers. */
const CATCH_UP_TIMEOUT_MS = 500;
/** Longest wait for this broker to apply the result of a command, so that the caller can read its own write here. */
const APPLY_TIMEOUT_MS = 1000;
/**
 * Over a long distance a wait for the controllers gets this many round trips more: to the leader, from there to a majority, and for the
 * metadata to arrive through another controller, with one to spare.
 */
const ROUND_TRIPS_PER_COMMAND = 4;
/** A larger message is split if it has several commands, so that the first ones are decided while the others are on their way. */
const MESSAGE_SPLIT_BYTES = 64 << 10;

export interface ControllerLinkOptions
  extends Omit<ControllerConnectorOptions, "service" | "serve" | "roundTripMs">, Omit<RegistrationOptions, "ask"> {
  readonly nodeId: number;
  readonly timeouts: Timeouts;
  readonly heartbeatIntervalMs: number;
  /** The index up to which this broker has applied the metadata log. */
  readonly applied: AppliedIndex;
  /** The address of a controller, for messages. */
  addressOf(nodeId: number): string;
  /** The free space to report to the controllers while the disk is nearly full; undefined while there is enough space. */
  lowSpace(): pb.LowSpace | undefined;
  readonly health: Pick<HealthReporter, "takeReport" | "setWantsProbes">;
  diskUse(): pb.DiskUse | undefined;
  /** Called with the commit index that the controller reports. */
  onCommitted(index: number): void;
  /**
   * Called with the producers whose last transaction now has its end marker in all partitions. Lists only those that a client of this
   * broker waits for.
   */
  onTransactionsEnded(producerIds: readonly number[]): void;
}

/** This broker's session with the leader of the controllers, for its registration, its heartbeats and all commands. */
export class ControllerLink {
  /** Tells whether the controllers have been silent for so long that this broker may have been fenced. */
  readonly contact: ControllerContact;
  readonly #options: ControllerLinkOptions;
  readonly #commands: CommandQueue;
  readonly #registration: Registration;
  readonly #connector: ControllerConnector;
  /** Delays the report that another process uses this node's id until that has lasted for a while. */
  readonly #duplicateNodeId: Debounced;
  readonly #catchUp = new CoalescedJob(() => this.#catchUpOnce());
  #session: Session | null = null;
  /** What the session had received when its last whole message arrived. */
  #bytesAtLastMessage = 0;
  readonly #watchdog: ResponseWatchdog;
  #sendTimer: Timer | null = null;
  #heartbeat: Timer | null = null;
  #reportedApplied = 0;
  /** The applied index that must be reported without waiting for the next command or heartbeat. */
  #appliedToReport = 0;
  /** The highest Raft term of a controller leader that was seen in the metadata. */
  #term = 0;
  #roundTripMs: number | null = null;
  #hasLoggedNoLeader = false;

  constructor(options: ControllerLinkOptions) {
    const { clock, timeouts, heartbeatIntervalMs, nodeId, sessionTimeoutMs } = options;
    this.#options = options;
    this.contact = new ControllerContact(clock, nodeId, sessionTimeoutMs, () => this.#roundTripMs ?? 0);
    this.#duplicateNodeId = duplicateNodeIdDebouncer(clock, sessionTimeoutMs);
    this.#commands = new CommandQueue(clock, timeouts, {
      onQueued: () => this.#sendSoon(),
      failures: () => this.failures,
      // The watchdog ends a session on which the rest does not come.
      isReceiving: () => (this.#session?.traffic.receivedBytes ?? 0) > this.#bytesAtLastMessage,
    });
    this.#watchdog = new ResponseWatchdog(clock, heartbeatIntervalMs);
    this.#registration = new Registration({
      ...options,
      ask: async (value, timeoutMs) =>
        replyValue(await this.#commands.ask({ case: "register", value }, timeoutMs, { atFront: true }), "register"),
      onRegistered: (brokerEpoch) => {
        options.onRegistered(brokerEpoch);
        this.#sendSoon();
      },
    });
    this.#connector = new ControllerConnector({
      ...options,
      service: services.session,
      roundTripMs: () => this.#roundTripMs,
      serve: (session, nodeId) => this.#serve(session, nodeId),
    });
  }

  /** Null until the controllers have registered this incarnation. */
  get brokerEpoch(): number | null {
    return this.#registration.brokerEpoch;
  }

  /** Why no controller can be reached; empty while there is a session. */
  get failures(): string[] {
    return this.#session === null ? this.#connector.failures : [];
  }

  /**
   * The longest round trip between this broker and the active controller, or between that and the other controllers. It is null until an
   * active controller has answered, and is remembered while there is none.
   */
  get roundTripMs(): number | null {
    return this.#roundTripMs;
  }

  /** Adds the time that a command spends on the links between nodes to a timeout that suffices for nearby nodes. */
  withRoundTrips(timeoutMs: number): number {
    return timeoutMs + Math.round(ROUND_TRIPS_PER_COMMAND * (this.#roundTripMs ?? 0));
  }

  start(): void {
    this.#connector.start();
  }

  /** Sends a command to the controllers. Resolves once it is committed and this broker has applied it.
   * @throws ProtocolError from the controller; REQUEST_TIMED_OUT: the outcome is unknown; the signal's abort reason */
  async command<K extends CommandKind>(
    kind: K,
    value: CommandOf<K>["value"],
    timeoutMs: number,
    options: CommandOptions = {},
  ): Promise<ReplyOf<K>> {
    const reply = await this.#commands.ask({ case: kind, value } as pb.Command["command"], timeoutMs, options);
    await this.#options.applied.whenApplied(reply.index, this.withRoundTrips(APPLY_TIMEOUT_MS));
    return replyValue(reply, kind);
  }

  /** Waits until this broker has applied everything that the controllers had committed at the time of this call.
   * @returns false if the controllers cannot be reached, or on a timeout */
  waitUntilCaughtUp(): Promise<boolean> {
    return this.#session === null || this.brokerEpoch === null ? Promise.resolve(false) : this.#catchUp.run();
  }

  /** Reports the applied index to the controllers, which answer some commands only when brokers have applied them. */
  reportApplied(): void {
    this.#appliedToReport = this.#options.applied.value;
    if (this.brokerEpoch !== null) this.#sendSoon();
  }

  /**
   * Call this with the controller leader according to the metadata. The broker may learn of a new leader this way before the old one stops
   * answering.
   */
  onControllerElected(nodeId: number, term: number): void {
    if (nodeId === -1 || term <= this.#term) return;
    this.#term = term;
    this.#connector.prefer(nodeId);
  }

  async close(): Promise<void> {
    this.#registration.stop();
    this.#sendTimer?.cancel();
    this.#heartbeat?.cancel();
    this.#commands.close(new ProtocolError("REQUEST_TIMED_OUT", "This broker is shutting down; the command may still take effect"));
    await this.#connector.close();
  }

  async #catchUpOnce(): Promise<boolean> {
    const { applied, clock } = this.#options;
    const timeoutMs = this.withRoundTrips(CATCH_UP_TIMEOUT_MS);
    const untilMs = clock.monotonicMs() + timeoutMs;
    try {
      // Any command will do: every reply carries the controllers' commit index.
      const { index } = await this.#commands.ask({ case: "describeQuorum", value: {} }, timeoutMs);
      await applied.whenApplied(index, Math.max(1, untilMs - clock.monotonicMs()));
      return applied.value >= index;
    } catch (error) {
      if (error instanceof ProtocolError) return false;
      throw error;
    }
  }

  /** Exchanges messages with one controller until the session ends.
   * @returns whether this controller served the broker, rather than only redirecting it to the leader */
  async #serve(session: Session, nodeId: number): Promise<boolean> {
    const { clock, logger, onCommitted, onTransactionsEnded } = this.#options;
    this.#session = session;
    this.#bytesAtLastMessage = session.traffic.receivedBytes;
    this.#watchdog.restart();
    // The listeners are open by now, so the endpoints to register are known.
    this.#registration.begin();
    let served = false;
    let leaderlessSinceMs: number | null = null;
    try {
      this.#send([...this.#commands.takeUnanswered(), ...this.#takeQueued()]);
      this.#scheduleHeartbeat(session);
      for await (const frame of session.frames) {
        this.#watchdog.responseReceived();
        this.#bytesAtLastMessage = session.traffic.receivedBytes;
        const message = pb.SessionReply.decode(frame);
        for (const reply of message.replies) this.#commands.handleReply(reply);
        this.#commands.requeuePostponed(message.ready);
        onCommitted(message.committedIndex);
        onTransactionsEnded(message.endedProducers);
        if (message.leaderless || message.leader !== undefined) this.contact.onNotLeader();
        // Only a controller that does not lead sets `leader`: to the leader's id, or to -1 if it knows none.
        if (message.leader !== undefined) {
          logger.debug({ controller: nodeId, leader: message.leader }, "The contacted controller is not the leader");
          if (message.leader !== -1) this.#connector.redirect(message.leader);
          // If this controller has never served the session, the attempt has failed, and the connector keeps the error for `failures`.
          if (!served) throw this.#notLeaderError(message.leader);
          return served;
        }
        served = true;
        if (message.leaderless) {
          leaderlessSinceMs ??= clock.monotonicMs();
          this.#logIfLeaderIsOverdue();
          if (this.#shouldLeave(nodeId, clock.monotonicMs() - leaderlessSinceMs)) throw this.#notLeaderError(-1);
        } else {
          leaderlessSinceMs = null;
          if (this.#hasLoggedNoLeader) logger.info({ controller: nodeId }, "This broker has contact with an active controller again");
          this.#hasLoggedNoLeader = false;
          this.contact.recordMessage(session.traffic);
          this.#options.health.setWantsProbes(message.wantsProbes);
          this.#roundTripMs = Math.max(session.traffic.roundTripMs, message.quorumRoundTripMs);
        }
        this.#sendSoon();
      }
      logger.debug({ controller: nodeId, reason: (await session.closed).message }, "The session with the controller ended");
      return served;
    } finally {
      this.#session = null;
      this.#heartbeat?.cancel();
    }
  }

  /**
   * Warns once when the controllers have had no leader for longer than an election takes. A broker that has not registered yet does not
   * warn here, because a starting node logs separately what it is waiting for.
   */
  #logIfLeaderIsOverdue(): void {
    if (this.#hasLoggedNoLeader || this.brokerEpoch === null || !this.contact.lost) return;
    this.#hasLoggedNoLeader = true;
    this.#options.logger.warn(
      {},
      "This broker finds no active controller. A majority of the controllers must run and reach each other: run ottla cluster status to see which nodes are missing, and start them",
    );
  }

  /**
   * Whether to ask other controllers instead of waiting at one that knows no leader. The controller in this process answers even while it
   * does not hear a leader that the others have, and that leader would fence a broker that stayed here.
   */
  #shouldLeave(controllerId: number, leaderlessMs: number): boolean {
    const { nodeId, sessionTimeoutMs, candidates } = this.#options;
    return controllerId === nodeId && leaderlessMs >= sessionTimeoutMs / 2 && candidates().length > 1;
  }

  /**
   * Returns the error for a controller that is not the leader. Calls `onFatal` if another process with this node's id stays the leader for
   * too long.
   * @param leader the node that this controller names as the leader; -1 if it knows none
   */
  #notLeaderError(leader: number): Error {
    const { nodeId, candidates, addressOf, onFatal } = this.#options;
    // Normally the leader rejects a duplicate node id at registration. But a broker never dials another process with its own id, so it must
    // detect this case itself: the leader has this node's id, this broker is not registered, and this process runs no controller that could
    // be that leader.
    const isDuplicateId = leader === nodeId && this.brokerEpoch === null && !candidates().some((candidate) => candidate.nodeId === nodeId);
    if (!isDuplicateId) this.#duplicateNodeId.update(null);
    if (leader === -1) return new Error("it does not know which controller is the leader");
    if (!isDuplicateId) return new Error(`it says that node ${leader} leads the controllers`);
    const why = `another process with node.id=${leader}, at ${addressOf(leader)}, leads the controllers; give this node another node.id, or stop the other process`;
    if (this.#duplicateNodeId.update(why) !== null) onFatal(new Error(`Cannot register broker ${nodeId}: ${why}`));
    return new Error(`it says that ${why}`);
  }

  /**
   * Sends a heartbeat at every interval, which the controller answers at once. A heartbeat is an ordinary session message, possibly without
   * commands.
   */
  #scheduleHeartbeat(session: Session): void {
    const { clock, heartbeatIntervalMs } = this.#options;
    this.#heartbeat?.cancel();
    this.#heartbeat = coalescedTimer(clock, heartbeatIntervalMs, () => {
      if (this.#watchdog.checkTimedOut(session.traffic))
        return session.close({ code: "SILENT", message: "The controller does not respond" });
      this.#registration.begin();
      this.#watchdog.requestSent();
      this.#send(this.#takeQueued(), this.#options.health.takeReport());
      this.#scheduleHeartbeat(session);
    });
  }

  /** Batches the commands of one turn of the event loop into one message. */
  #sendSoon(): void {
    if (this.#sendTimer !== null || this.#session === null) return;
    this.#sendTimer = this.#options.clock.soon(() => {
      this.#sendTimer = null;
      const commands = this.#takeQueued();
      if (commands.length > 0 || this.#appliedToReport > this.#reportedApplied) this.#send(commands);
    });
  }

  /** Takes the commands to send from the queue. Until this broker is registered, only its registration may be sent. */
  #takeQueued(): pb.Command[] {
    return this.brokerEpoch === null ? this.#commands.takeQueued("register") : this.#commands.takeQueued();
  }

  #send(commands: pb.Command[], health?: pb.HealthReport): void {
    const session = this.#session;
    if (session === null) return;
    this.#reportedApplied = this.#options.applied.value;
    const frame = pb.SessionRequest.encode({
      brokerEpoch: this.brokerEpoch ?? 0,
      lowestUnanswered: this.#commands.lowestUnanswered,
      appliedIndex: this.#reportedApplied,
      commands,
      lowSpace: this.#options.lowSpace(),
      health,
      diskUse: this.#options.diskUse(),
    });
    if (frame.length > MESSAGE_SPLIT_BYTES && commands.length > 1) {
      const perMessage = Math.ceil(commands.length / Math.ceil(frame.length / MESSAGE_SPLIT_BYTES));
      for (let at = 0; at < commands.length; at += perMessage)
        this.#send(commands.slice(at, at + perMessage), at === 0 ? health : undefined);
      return;
    }
    // A failed send is ignored: the read loop notices that the session has ended, and unanswered commands are then resent.
    session.send([frame]).catch(() => {});
  }
}

function replyValue<K extends CommandKind>(reply: pb.CommandReply, kind: K): ReplyOf<K> {
  assert(reply.reply.case === kind, `command ${reply.sequence} of kind ${kind} was answered with ${reply.reply.case ?? "nothing"}`);
  return reply.reply.value as ReplyOf<K>;
}
