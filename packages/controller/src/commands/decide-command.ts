import { pb, ProtocolError, type ErrorName } from "@ottla/protocol";
import { decide } from "./decisions.ts";
import type { Context } from "./context.ts";
import { registerBroker, type IncarnationStatus } from "../brokers/registration.ts";

/** Information about the broker that sent a command, from the request that carried the command and from the broker's session. */
export interface CommandOrigin {
  readonly brokerEpoch: number;
  /** The broker has received (and hereby acknowledges) the replies to all its commands with lower sequence numbers. */
  readonly lowestUnanswered: number;
  /** Used for registrations: whether the broker's previously registered process still runs. */
  readonly formerStatus: IncarnationStatus;
}

/** How many replies the state keeps for one broker. */
const MAX_KEPT_REPLIES = 500;
/** Cached replies that the broker has acknowledged are removed in one batch, once the state holds this many replies for that broker. */
const DROP_REPLIES_FROM = 64;
/** The most bytes in the records of one command, because an entry of the log must fit one message. */
const MAX_COMMAND_BYTES = 4 * 1024 * 1024;

/**
 * Decides one command of a broker: runs its handler, which writes records to the pending entry. If the command wrote records, its reply is
 * cached in the state, so that a resent command gets the same reply instead of running twice. A refused command is decided again each time.
 * @throws RetryLaterError when it cannot be decided yet; nothing is written then
 */
export function decideCommand(context: Context, origin: CommandOrigin, command: pb.Command): pb.CommandReply {
  const { entry, nodeId } = context;
  const savepoint = entry.mark();
  try {
    if (command.command.case === "register") {
      const value = registerBroker(context, command.command.value, origin.formerStatus);
      return reply(context, command, { case: "register", value });
    }
    checkOrigin(context, origin);
    const cached = entry.state.replies.get(nodeId, command.sequence);
    if (cached) return pb.CommandReply.decode(cached.reply);
    checkSequence(context, origin, command);
    const decided = reply(context, command, decide(context, command.command));
    if (entry.records.length > savepoint.records) cacheReply(context, origin, decided);
    // The size limit does not apply to a controlled shutdown, which cannot be split. If it were refused, the broker would be fenced later,
    // which writes just as many records.
    if (command.command.case !== "shutdown" && entry.bytes - savepoint.bytes > MAX_COMMAND_BYTES)
      throw new ProtocolError(
        "POLICY_VIOLATION",
        `The command changes ${entry.bytes - savepoint.bytes} bytes of the controller's state, at most ${MAX_COMMAND_BYTES} may change at once; split the request`,
      );
    return decided;
  } catch (error) {
    entry.rollBack(savepoint);
    if (!(error instanceof ProtocolError)) throw error;
    return { ...refusalReply(command.sequence, error.error, error.message, entry.clusterIndex), errorDetails: error.details };
  }
}

/** Builds the error reply to a command.
 * @param index the last metadata entry that the refusal may depend on, 0 for none */
export function refusalReply(sequence: number, error: ErrorName, message: string, index: number): pb.CommandReply {
  return {
    sequence,
    errorCode: new ProtocolError(error, message).code,
    errorMessage: message,
    index,
    waiting: false,
    reply: { case: undefined },
  };
}

function checkOrigin({ entry, nodeId }: Context, { brokerEpoch }: CommandOrigin): void {
  const broker = entry.state.brokers.get(nodeId);
  if (!broker)
    throw new ProtocolError("BROKER_ID_NOT_REGISTERED", `Broker ${nodeId} has not registered: its first command must be to register`);
  if (broker.brokerEpoch !== brokerEpoch)
    throw new ProtocolError(
      "STALE_BROKER_EPOCH",
      `The command of broker ${nodeId} has broker epoch ${brokerEpoch}, but the broker is registered with epoch ${broker.brokerEpoch}; register again`,
    );
}

function checkSequence({ entry, nodeId }: Context, { lowestUnanswered }: CommandOrigin, { sequence }: pb.Command): void {
  if (sequence < lowestUnanswered)
    throw new ProtocolError(
      "INVALID_REQUEST",
      `Command ${sequence} of broker ${nodeId} is stale: the broker has already acknowledged the replies to all commands below ${lowestUnanswered}`,
    );
  const { replies } = entry.state;
  if (replies.count(nodeId) < MAX_KEPT_REPLIES) return;
  const unacknowledged = [...replies.of(nodeId)].filter((each) => each.sequence >= lowestUnanswered).length;
  if (unacknowledged >= MAX_KEPT_REPLIES)
    throw new ProtocolError(
      "THROTTLING_QUOTA_EXCEEDED",
      `Broker ${nodeId} has ${unacknowledged} commands whose replies it has not acknowledged, the limit is ${MAX_KEPT_REPLIES}; try again`,
    );
}

/** Builds the reply to a successful command. */
function reply({ entry }: Context, { sequence }: pb.Command, answer: pb.CommandReply["reply"]): pb.CommandReply {
  return { sequence, errorCode: 0, errorMessage: "", index: entry.clusterIndex, waiting: false, reply: answer };
}

/** Caches the reply in the state. If many are cached, first removes those that the broker has acknowledged. */
function cacheReply({ entry, nodeId }: Context, { brokerEpoch, lowestUnanswered }: CommandOrigin, decided: pb.CommandReply): void {
  const { replies } = entry.state;
  const [oldest] = replies.of(nodeId);
  if (replies.count(nodeId) >= DROP_REPLIES_FROM && oldest && oldest.sequence < lowestUnanswered)
    entry.write({ case: "removeReply", value: { nodeId, belowSequence: lowestUnanswered } });
  entry.write({ case: "reply", value: { nodeId, brokerEpoch, sequence: decided.sequence, reply: pb.CommandReply.encode(decided) } });
}
