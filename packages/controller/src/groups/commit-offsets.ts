import type { Topic } from "@ottla/metadata";
import {
  DATABASE_MARK,
  databaseOffsetsAdvice,
  ottlaCommand,
  NO_OFFSET,
  withoutOnlyForMark,
  pb,
  ProtocolError,
  streamRewindAdvice,
  streamStateOf,
  uuidFromBytes,
} from "@ottla/protocol";
import { metadataLimits } from "@ottla/settings";
import type { Context } from "../commands/context.ts";
import { outcomeOf } from "../commands/outcome.ts";
import { findTopicById, requirePartition } from "../topics/find-topic.ts";
import { checkLease } from "../transactions/check-lease.ts";
import { joinTransaction } from "../transactions/join-transaction.ts";
import { addPendingOffset, dropOlderPendingOffsets } from "../transactions/pending-offsets.ts";
import { checkGroupId } from "./group-id.ts";
import { makeRoomForConsumerGroup } from "./limits.ts";
import { ensureGroupExists, writeOffsets } from "./write-offsets.ts";
import { findMember, rebalanceInProgress, throwIfShareGroup } from "./members.ts";
import { asCopied, isCopied } from "./copied-offsets.ts";

/**
 * Commits a group's offsets, directly or as part of a transaction. Each offset is accepted or refused on its own: `outcomeOf` turns a
 * ProtocolError into that offset's error code. The offsets are written to the pending entry.
 */
export function commitOffsets(context: Context, call: pb.CommitOffsetsCall): pb.CommitOffsetsAnswer {
  const commit = new Commit(context, call, call.offsets.length);
  const offsets = call.offsets.map((offset) => {
    const { topicId, partition } = offset;
    return { topicId, partition, ...outcomeOf(() => commit.add(offset)) };
  });
  commit.write();
  return { offsets };
}

/**
 * As {@link commitOffsets}, but for the compact form of the command, which has parallel arrays per topic. The reply lists only the refused
 * offsets.
 */
export function commitTopicOffsets(context: Context, call: pb.CommitTopicOffsetsCommand): pb.CommitTopicOffsetsReply {
  const { lease, isStale } = checkLease(context, call);
  if (isStale) return { refused: [], lease, isStale };
  const count = call.topics.reduce((sum, { partitions }) => sum + partitions.length, 0);
  const commit = new Commit(context, call, count);
  const refused: pb.OffsetOutcome[] = [];
  for (const { topicId, partitions, offsets, leaderEpochs, metadata } of call.topics)
    for (const [at, partition] of partitions.entries()) {
      const offset = { topicId, partition, offset: offsets[at] ?? 0, leaderEpoch: leaderEpochs[at] ?? -1, metadata: metadata[at] ?? "" };
      const outcome = outcomeOf(() => commit.add(offset));
      if (outcome.errorCode !== 0) refused.push({ topicId, partition, ...outcome });
    }
  commit.write();
  return { refused, lease, isStale };
}

type Call = Pick<pb.CommitOffsetsCall, "group" | "retentionMs" | "transaction" | "copy">;

/** Validates and collects the offsets of one commit request, then writes them together. */
class Commit {
  readonly #context: Context;
  readonly #call: Call;
  readonly #accepted: pb.OffsetRecord[] = [];
  /** Whether this commit could exceed offsets.max.count. New offsets are counted only in that case. */
  readonly #mayExceedLimit: boolean;
  #newCount = 0;
  /** The topic of the last offset, because the next offset is mostly for the same one. */
  #topic: Topic | null = null;
  #topicId: Uint8Array | null = null;

  /** @throws ProtocolError when the whole commit is refused */
  constructor(context: Context, call: Call, count: number) {
    const { entry, config, allowEmptyGroup, member } = context;
    const { group, transaction: producer } = call;
    checkGroupId(group, allowEmptyGroup);
    throwIfShareGroup(entry.state, group);
    // A member's commit creates no group: it is rejected below if its group is unknown.
    if (!member) makeRoomForConsumerGroup(context, group, "POLICY_VIOLATION");
    // A transactional commit adds the group to the producer's transaction.
    if (producer) joinTransaction(context, { producer, partitions: [], group, onlyCheck: false, expectedNumber: 0 });
    // As in Kafka, a transactional commit that names no member is not checked.
    if (!producer || member) requireMayCommit(context, group, producer !== undefined);
    this.#context = context;
    this.#call = call;
    this.#mayExceedLimit = entry.state.offsets.count + count > config.offsetsMaxCount;
  }

  /** @throws ProtocolError that says why this offset is refused */
  add({ topicId, partition, offset, leaderEpoch, metadata }: pb.OffsetCommit): void {
    const { entry, config } = this.#context;
    const { group } = this.#call;
    requirePartition(this.#topicOf(topicId), partition);
    checkEpoch(this.#context, group, { topicId, partition });
    if (this.#repeatsCopy({ topicId, partition, offset, leaderEpoch, metadata })) return;
    if (metadata === "" && leaderEpoch < 0 && !this.#context.member) this.#checkReset(topicId, partition, offset);
    const bytes = Buffer.byteLength(withoutOnlyForMark(metadata));
    if (bytes > config.offsetMetadataMaxBytes)
      throw new ProtocolError(
        "OFFSET_METADATA_TOO_LARGE",
        `Cannot commit an offset of group "${group}" with ${bytes} bytes of metadata: offset.metadata.max.bytes=${config.offsetMetadataMaxBytes}`,
      );
    if (bytes > 0 && offset !== NO_OFFSET) this.#requireRoomForMetadata(topicId, partition);
    // NO_OFFSET removes the committed offset of the partition, so it cannot exceed offsets.max.count.
    if (this.#mayExceedLimit && offset !== NO_OFFSET) this.#countIfNew(topicId, partition);
    const { decidedAtMs: commitTimeMs } = entry;
    const { retentionMs, copy } = this.#call;
    const record = { group, topicId, partition, offset, leaderEpoch, metadata, commitTimeMs, retentionMs };
    this.#accepted.push(copy === undefined ? record : asCopied(entry.state, record, copy));
  }

  write(): void {
    const { entry } = this.#context;
    const { transaction } = this.#call;
    if (!transaction) {
      writeOffsets(entry, this.#accepted);
      // A commit of NO_OFFSET may have removed the group's last offset. As in Kafka, the group must still exist afterwards.
      if (this.#accepted.length > 0) ensureGroupExists(entry, this.#call.group);
    }
    for (const offset of this.#accepted) {
      if (transaction) addPendingOffset(entry, transaction.transactionalId, offset);
      // A plain commit discards the offsets that open transactions hold for the partition, which would otherwise overwrite it when they
      // commit.
      else dropOlderPendingOffsets(entry, offset, entry.index);
    }
  }

  /**
   * A mirror stops copying an offset once the group has committed one itself. A consumer with `assign` may commit the copied offset again
   * without having read anything, and over Kafka's protocol it cannot tell that the offset is a copy.
   */
  #repeatsCopy({ topicId, partition, offset, metadata }: pb.OffsetCommit): boolean {
    if (this.#context.member || this.#call.copy) return false;
    const stored = this.#context.entry.state.offsets.get(this.#call.group, uuidFromBytes(topicId), partition);
    return stored?.offset === offset && isCopied(stored) && withoutOnlyForMark(metadata) === withoutOnlyForMark(stored.metadata);
  }

  /**
   * Kafka's tools reset a group as a non-member, without metadata or leader epoch. They would report a replay that does not happen if the
   * consumers continue at the offsets in their database, and would make a stream application count records twice.
   * @throws ProtocolError POLICY_VIOLATION
   */
  #checkReset(topicId: Uint8Array, partition: number, offset: number): void {
    const { group, copy, transaction } = this.#call;
    const stored = this.#context.entry.state.offsets.get(group, uuidFromBytes(topicId), partition);
    if (copy || transaction || stored === undefined) return;
    const refusal = (advice: string): ProtocolError => {
      const to = offset === NO_OFFSET ? ["--to-latest"] : ["--to-offset", String(offset)];
      const flags = ["--topic", `${this.#topicOf(topicId).name}:${partition}`, ...to, "--execute", "--force"];
      const forced = ottlaCommand("group reset-offsets", [group], flags);
      return new ProtocolError("POLICY_VIOLATION", `Cannot reset the offset. ${advice}. To reset it anyway, run: ${forced}`);
    };
    if (stored.metadata.startsWith(`${DATABASE_MARK} `)) throw refusal(databaseOffsetsAdvice(group, [this.#topicOf(topicId).name]));
    if (offset < stored.offset && streamStateOf(stored.metadata) === "results") throw refusal(streamRewindAdvice(group));
  }

  #topicOf(topicId: Uint8Array): Topic {
    if (this.#topic === null || this.#topicId !== topicId) {
      this.#topic = findTopicById(this.#context.entry.state, topicId);
      this.#topicId = topicId;
    }
    return this.#topic;
  }

  /** An offset that exists can always be committed again, or a running consumer would lose its progress.
   * @throws ProtocolError POLICY_VIOLATION if the offset is new, and the metadata of all offsets has reached its limit */
  #requireRoomForMetadata(topicId: Uint8Array, partition: number): void {
    const { entry, config, unusedGroups } = this.#context;
    const { group } = this.#call;
    const { offsets } = entry.state;
    const limit = metadataLimits(config).offsetMetadataBytes;
    if (offsets.metadataBytes < limit || offsets.get(group, uuidFromBytes(topicId), partition)) return;
    unusedGroups.makeRoom(entry, { group, newOffsets: 0 });
    if (offsets.metadataBytes >= limit)
      throw new ProtocolError(
        "POLICY_VIOLATION",
        `Cannot commit another offset with metadata for group "${group}": the cluster stores at most ${limit} bytes of such metadata; delete unused groups with "ottla group delete --idle-for 1d", or raise offsets.max.count`,
      );
  }

  /**
   * @throws ProtocolError POLICY_VIOLATION if the group has no offset for this partition yet, and one more would exceed offsets.max.count
   */
  #countIfNew(topicId: Uint8Array, partition: number): void {
    const { entry, config, unusedGroups } = this.#context;
    const { group } = this.#call;
    const { offsets } = entry.state;
    if (offsets.get(group, uuidFromBytes(topicId), partition)) return;
    const isFull = (): boolean => offsets.count + this.#newCount >= config.offsetsMaxCount;
    if (isFull()) unusedGroups.makeRoom(entry, { group, newOffsets: this.#newCount + 1 });
    if (isFull())
      throw new ProtocolError(
        "POLICY_VIOLATION",
        `Cannot commit another offset for group "${group}": the cluster stores at most ${config.offsetsMaxCount} offsets (offsets.max.count); delete unused groups with "ottla group delete --idle-for 1d", or raise that setting`,
      );
    this.#newCount++;
  }
}

/**
 * Checks that the caller may commit. While the group has members, only they may commit; otherwise any client may.
 * @param inTransaction allows the commit during a rebalance, as in Kafka: the member's partitions are not handed over before the
 *   transaction has ended
 * @throws ProtocolError UNKNOWN_MEMBER_ID, FENCED_INSTANCE_ID, ILLEGAL_GENERATION, REBALANCE_IN_PROGRESS
 */
function requireMayCommit(context: Context, id: string, inTransaction: boolean): void {
  const { entry, member } = context;
  const group = entry.state.groups.get(id);
  if (member) {
    if (!group && !entry.state.offsets.ofGroup(id))
      throw new ProtocolError("ILLEGAL_GENERATION", `Member "${member.memberId}" cannot commit: there is no group "${id}"; join it first`);
    // `findMember` checks the generation of a classic member. A member of the consumer protocol (KIP-848) has a member epoch instead,
    // which `checkEpoch` checks for each partition.
    const isConsumer = group?.members.get(member.memberId)?.consumer !== undefined;
    const found = findMember(context, id, member, isConsumer ? undefined : member.generation);
    // As in Kafka, only a plain commit in a classic group counts as a heartbeat.
    if (!isConsumer && !inTransaction) context.memberWatch.restartSessionTimeout(found.member);
    if (group?.record.phase === pb.GroupRecord_Phase.COMPLETING && !inTransaction) throw rebalanceInProgress(id);
  } else if (group && group.members.size > 0)
    throw new ProtocolError(
      "UNKNOWN_MEMBER_ID",
      `Cannot commit offsets of group "${id}" as a non-member: it has ${group.members.size} members; stop them first, or use another group`,
    );
}

/**
 * Checks the member epoch, which is in the field `generation`, if the member uses the consumer protocol (KIP-848). The epoch may rise while
 * a commit is in flight. So an earlier epoch is accepted too, if the member has held the partition ever since (KIP-1251). Otherwise another
 * member may have held the partition in between, and committed a later offset.
 * @throws ProtocolError STALE_MEMBER_EPOCH
 */
function checkEpoch({ entry, member }: Context, group: string, partition: pb.TopicPartition): void {
  if (!member) return;
  const { groups } = entry.state;
  const memberRecord = groups.get(group)?.members.get(member.memberId);
  if (!memberRecord?.consumer || member.generation === memberRecord.generation) return;
  const heldSince = groups.assignmentEpochs.of(memberRecord, partition);
  if (heldSince !== null && heldSince <= member.generation && member.generation < memberRecord.generation) return;
  const holding = heldSince === null ? "does not hold the partition" : `has held the partition since epoch ${heldSince}`;
  throw new ProtocolError(
    "STALE_MEMBER_EPOCH",
    `Member "${member.memberId}" of group "${group}" is in epoch ${memberRecord.generation}, not ${member.generation}, and ${holding}`,
  );
}
