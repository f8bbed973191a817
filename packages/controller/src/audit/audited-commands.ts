import { type AuditedChange, auditEntry, changingCalls } from "@ottla/metadata";
import { type pb, uuidFromBytes } from "@ottla/protocol";
import type { Context } from "../commands/context.ts";
import { compareFacts } from "./compare-facts.ts";
import { writeAuditEntries } from "./history.ts";

type Command = Exclude<pb.Command["command"], { case: undefined }>;

/** The assignor of kafkajs, whose admin client joins a group to reset it. */
const KAFKAJS_ASSIGNOR = "RoundRobinAssigner";
/** These move the partitions of many topics, so the request says more than a list of its effects. */
const RECORDED_AS_REQUEST: ReadonlySet<string> = new Set(["alterBalance", "drainBroker", "removeBroker", "abortTransaction"]);

/**
 * Runs a decision, and adds what it has changed to the history if an administrator asked for it. The entries come from the changes of the
 * state and share their entry of the log, so none is lost, and none tells of a change that did not happen.
 */
export function decideAndRecord<Reply>(context: Context, command: Command, decide: () => Reply): Reply {
  const { entry, requester } = context;
  const { case: name, value } = command;
  if (requester === undefined || !(changingCalls.has(name) || isReset(context, command))) return decide();
  const start = entry.changes.length;
  const reply = decide();
  // A mirror copies the progress of share groups all the time.
  if (entry.changes.length === start || (command.case === "alterShareOffsets" && command.value.partitions.length === 0)) return reply;
  const changes = RECORDED_AS_REQUEST.has(name) ? null : compareFacts(entry.state, entry.changes.slice(start));
  // A commit may drop unused groups to make room, which is not the requester's doing.
  const own = changes?.filter(({ resource }) => !("group" in value) || resource === value.group);
  writeAuditEntries(
    entry,
    (own ?? [describeRequest(command)]).map((change) => auditEntry(requester, change)),
  );
  return reply;
}

/** Lists only numbers and flags, because a text may be secret or name what the reader may not see. */
function describeRequest({ case: item, value }: Command): AuditedChange {
  const fields = Object.entries(value).filter(([, field]) => typeof field === "number" || field === true);
  const after = fields.map((field) => field.join("=")).join(", ") || "done";
  return "transactionalId" in value
    ? { resourceType: "transactionalId", resource: value.transactionalId, item, after }
    : { resourceType: "cluster", resource: "", item, after };
}

/**
 * Whether a commit is an administrator's. Ottla's admin client says so. In Kafka's protocol, a tool commits just like a consumer that
 * assigns its own partitions. There a commit without leader epoch counts as a reset if it moves backwards, if the group
 * has had members, or if Kafka's admin client sends it. A member's commit counts only if it comes from kafkajs, alone in its group,
 * and goes back behind an offset from before it joined.
 */
function isReset({ entry: { state }, member, requester, allowEmptyGroup: isKafkaProtocol }: Context, command: Command): boolean {
  if (command.case === "commitOffsets") return command.value.reset !== undefined;
  // Over gRPC, a reset is a command with the field `reset`, so nothing has to be inferred.
  if (command.case !== "commitTopicOffsets" || command.value.transaction || !isKafkaProtocol) return false;
  const { group, topics } = command.value;
  const known = state.groups.get(group);
  if (member && (known?.record.protocol !== KAFKAJS_ASSIGNOR || known.members.size > 1)) return false;
  const isTool = !member && (Boolean(known?.record.protocolType) || requester?.clientId.startsWith("adminclient-") === true);
  return topics.some(({ topicId, partitions, offsets, leaderEpochs }) => {
    const id = uuidFromBytes(topicId);
    return offsets.some((offset, at) => {
      // A commit with a leader epoch is a consumer's.
      if ((leaderEpochs[at] ?? -1) >= 0) return false;
      if (isTool) return true;
      const stored = state.offsets.get(group, id, partitions[at] ?? 0);
      if (stored === undefined || offset >= stored.offset) return false;
      return !member || stored.commitTimeMs <= (known?.record.changedMs ?? 0);
    });
  });
}
