import type { Host, Logger } from "@ottla/host";
import { type ErrorName, pb, uuidFromBytes } from "@ottla/protocol";
import { decideCommand, refusalReply } from "./decide-command.ts";
import { type Context, RetryLaterError, type Environment } from "./context.ts";
import type { QuorumView } from "./quorum-view.ts";
import type { Backup } from "../backup/backup.ts";
import { beforeRegistration } from "../brokers/registration.ts";
import type { MemberWatch } from "../groups/members.ts";
import type { ShareMembers } from "../groups/share/members.ts";
import type { UnusedGroups } from "../groups/unused-groups.ts";
import type { PendingEntry } from "../state/pending-entry.ts";
import type { Proposer } from "./proposer.ts";
import type { Task } from "./task.ts";
import type { State } from "../state/state.ts";
import type { AppliedWaits } from "./applied-waits.ts";
import type { BrokerSession } from "../server/broker-session.ts";
import type { BrokerWatch } from "../brokers/broker-watch.ts";
import type { EndingTransactions } from "../transactions/ending-transactions.ts";
import type { OffsetLeases } from "../transactions/offset-leases.ts";
import { WaitingCommands } from "./waiting-commands.ts";

/** The answer to creating topics or partitions, or to a shutdown, waits at most this long for brokers to apply the decision. */
const APPLIED_WITHIN_MS = 1000;
/** The log index in a refusal that depends on no entry of the log. */
const NO_INDEX = 0;

export interface CommandsOptions {
  readonly host: Host;
  readonly logger: Logger;
  readonly environment: Environment;
  readonly quorum: QuorumView;
  readonly state: State;
  /** Runs the queued decisions in order, and proposes their records to Raft. */
  readonly proposer: Proposer;
  /** Tracks the sessions and heartbeats of brokers. */
  readonly brokerWatch: BrokerWatch;
  /** Delays answers until brokers have applied the decision. */
  readonly appliedWaits: AppliedWaits;
  /** The last heartbeats of group members, which only the leader keeps, in memory. */
  memberWatch(): MemberWatch;
  readonly shareMembers: ShareMembers;
  readonly endingTransactions: EndingTransactions;
  readonly offsetLeases: OffsetLeases;
  readonly unusedGroups: UnusedGroups;
  readonly backup: Backup;
  onRegistered(nodeId: number): void;
  /** Resolves once it is known which voters other than `except` are alive. */
  confirmAlive(except: number): Promise<void>;
}

const noop = (): void => {};

/**
 * Handles the commands (requests) that brokers send to the leading controller. Each is queued and then decided: its handler reads the state
 * and writes records to the pending entry. The answer is sent once these are committed.
 */
export class Commands {
  readonly #options: CommandsOptions;
  /**
   * Commands that cannot be decided yet, for example because a new topic needs a broker that is still starting. They were answered with
   * `waiting`, and their brokers are told when to send them again.
   */
  readonly #waiting = new WaitingCommands();

  constructor(options: CommandsOptions) {
    this.#options = options;
  }

  /**
   * Queues a command. Two kinds of command need preparation:
   * - Before removing a voter, the leader finds out which other voters are alive, because those must still form a majority.
   * - A broker's registration may affect very many partitions. Part of that work is queued first, in smaller decisions, so as not to delay
   *   heartbeats.
   */
  enqueue(session: BrokerSession, request: pb.SessionRequest, command: pb.Command, bytes: number): void {
    const { state, environment, proposer, brokerWatch, confirmAlive } = this.#options;
    const task = this.#task(session, request, command, bytes);
    const submit = (): void => {
      if (session.open) this.#submit(session, command, task);
    };
    const leaving = leavingVoter(command);
    if (leaving !== null && proposer.leading) return void confirmAlive(leaving).then(submit);
    const earlierDecisions =
      command.command.case === "register" && proposer.leading
        ? beforeRegistration(state, environment, session.nodeId, command.command.value, () => brokerWatch.formerStatusOf(session))
        : [];
    this.#decideOnePerTurn(earlierDecisions, submit);
  }

  /** Queues each decision in a separate turn of the event loop, so that other messages are handled in between, and then calls `then`. */
  #decideOnePerTurn(decisions: readonly ((entry: PendingEntry) => void)[], then: () => void, at = 0): void {
    const decision = decisions[at];
    if (decision === undefined) return then();
    const { proposer, host } = this.#options;
    proposer.decide(decision);
    host.clock.soon(() => this.#decideOnePerTurn(decisions, then, at + 1));
  }

  #submit(session: BrokerSession, command: pb.Command, task: Task): void {
    if (this.#options.proposer.submit(task)) return;
    session.reply(
      refusalReply(command.sequence, "THROTTLING_QUOTA_EXCEEDED", "The controller's command queue is full; try again", NO_INDEX),
    );
  }

  /**
   * Called when the part of the state with the key `awaited` has changed, such as a group or the set of live brokers. Has brokers resend
   * the commands that wait for it.
   */
  retryWaitingFor(awaited: string): void {
    this.#waiting.notifyChanged(awaited);
  }

  onSessionClosed(session: BrokerSession): void {
    this.#waiting.forgetSession(session);
  }

  tick(nowMs: number): void {
    this.#waiting.expire(nowMs);
  }

  /** Forgets all waiting commands, after leadership is lost. */
  discardWaiting(): void {
    this.#waiting.clear();
  }

  #task(session: BrokerSession, request: pb.SessionRequest, command: pb.Command, bytes: number): Task {
    const { sequence, timeoutMs } = command;
    const startedMs = this.#options.host.clock.monotonicMs();
    const refuse = (error: ErrorName, text: string): void => session.reply(refusalReply(sequence, error, text, NO_INDEX));
    const postponeRegistration = (): boolean =>
      command.command.case === "register" &&
      this.#options.brokerWatch.postpone(session.nodeId, () => this.enqueue(session, request, command, bytes));
    return {
      bytes,
      deadlineMs: startedMs + timeoutMs,
      startsEntry: startsEntry(command),
      decide: (entry) => (postponeRegistration() ? noop : this.#decide(entry, session, request, command)),
      expire: () =>
        refuse(
          "REQUEST_TIMED_OUT",
          `The command was not decided within its ${timeoutMs} ms: the controller is busy or has no majority; nothing was changed`,
        ),
      refuse: (error) => refuse(error.error, `Nothing was changed: ${error.message}`),
    };
  }

  /** @returns the callback that sends the answer, see {@link Task.decide} */
  #decide(entry: PendingEntry, session: BrokerSession, request: pb.SessionRequest, command: pb.Command): () => void {
    // The broker has opened another session and sends its unanswered commands again.
    if (!session.open) return noop;
    const { host, brokerWatch } = this.#options;
    const origin = {
      brokerEpoch: request.brokerEpoch,
      lowestUnanswered: request.lowestUnanswered,
      // For a registration: whether the process that was registered with this node id before still runs.
      formerStatus: brokerWatch.formerStatusOf(session),
    };
    try {
      const reply = decideCommand(this.#context(entry, session, command), origin, command);
      return () => this.#answer(session, reply);
    } catch (error) {
      if (isOrdinaryBug(error)) return this.#refuseAfterBug(session, command, error);
      if (!(error instanceof RetryLaterError)) throw error;
      return this.#waiting.add(error.waitKey, session, command.sequence, host.clock.monotonicMs());
    }
  }

  #context(entry: PendingEntry, { nodeId }: BrokerSession, command: pb.Command): Context {
    const { environment, quorum, state, brokerWatch, endingTransactions, memberWatch, shareMembers } = this.#options;
    // Properties are listed instead of spread: that is faster, and there are thousands of heartbeats.
    return {
      config: environment.config,
      metadataVersions: environment.metadataVersions,
      lastResortLeaders: environment.lastResortLeaders,
      disks: environment.disks,
      mayBeRestored: environment.mayBeRestored,
      entry,
      nodeId,
      quorum,
      voterCount: Math.max(state.voters.length, environment.config.controllerQuorumVoters.length),
      mayWait: command.mayWait ?? false,
      memberWatch: memberWatch(),
      shareMembers,
      endingTransactions,
      offsetLeases: this.#options.offsetLeases,
      unusedGroups: this.#options.unusedGroups,
      backup: this.#options.backup.active,
      allowEmptyGroup: command.allowEmptyGroup,
      member: command.member,
      requester: command.requester,
      isConnected: (other: number) => brokerWatch.isConnected(other),
    };
  }

  /**
   * Refuses a command that caused an unexpected error. If the error crashed this controller instead, the broker would resend the command to
   * each next leader and crash them all.
   * @returns the callback that sends the answer
   */
  #refuseAfterBug(session: BrokerSession, { sequence, command, requester }: pb.Command, error: Error): () => void {
    const { logger } = this.#options;
    const fields = { err: error, broker: session.nodeId, command: command.case, client: requester?.clientId };
    logger.error(fields, `Cannot decide a command of broker ${session.nodeId}, because of an unexpected error; nothing was changed`);
    const text = "The command failed unexpectedly, and nothing was changed; see the log of the leading controller for details";
    return () => session.reply(refusalReply(sequence, "UNKNOWN_SERVER_ERROR", text, NO_INDEX));
  }

  /** Answers a command after its decision is committed. */
  #answer(session: BrokerSession, reply: pb.CommandReply): void {
    if (reply.reply.case === "register") {
      this.#options.appliedWaits.forget(session.nodeId);
      this.#options.onRegistered(session.nodeId);
      const appliedIndex = 0;
      this.#options.brokerWatch.onHeartbeat(session, reply.reply.value.brokerEpoch, appliedIndex);
    }
    const brokers = this.#awaitedBrokers(session.nodeId, reply);
    if (brokers.length === 0) return session.reply(reply);
    const deadlineMs = this.#options.host.clock.monotonicMs() + APPLIED_WITHIN_MS;
    this.#options.appliedWaits.wait(reply.index, brokers, deadlineMs, () => session.reply(reply));
  }

  /**
   * The brokers that must apply a decision before it is answered. For new partitions: the requesting broker and the connected partition
   * leaders. For a shutdown: all live brokers, so that the stopping broker keeps serving until the new leaders have taken over.
   */
  #awaitedBrokers(nodeId: number, { reply }: pb.CommandReply): number[] {
    if (reply.case === "shutdown")
      return [...this.#options.state.brokers.active()]
        .map((broker) => broker.nodeId)
        .filter((other) => this.#options.brokerWatch.isConnected(other));
    if (reply.case !== "createTopics" && reply.case !== "createPartitions") return [];
    const nodes = new Set([nodeId]);
    for (const { topicId, errorCode } of reply.value.topics) {
      if (errorCode !== 0 || topicId.length === 0) continue;
      for (const { leader } of this.#options.state.topics.get(uuidFromBytes(topicId))?.partitions ?? [])
        if (this.#options.brokerWatch.isConnected(leader)) nodes.add(leader);
    }
    return [...nodes];
  }
}

/**
 * Whether the error is an ordinary bug in the command's handler, such as a TypeError. A failed assertion does not count: the state may be
 * corrupt then, so the controller must stop.
 */
function isOrdinaryBug(error: unknown): error is Error {
  return error instanceof TypeError || error instanceof RangeError || error instanceof SyntaxError || error instanceof URIError;
}

/** The node id of the voter that the command removes or replaces; null for any other command. */
function leavingVoter({ command }: pb.Command): number | null {
  return command.case === "changeVoters" && command.value.change !== pb.ChangeVotersCall_Change.ADD ? command.value.nodeId : null;
}

/**
 * Whether the command's records must begin a new log entry, so that two such commands never share one. A registration needs that because
 * the index of its entry becomes the broker's epoch. A change of voters needs it because one entry may change only one voter.
 */
function startsEntry({ command }: pb.Command): boolean {
  return command.case === "register" || command.case === "changeVoters";
}
