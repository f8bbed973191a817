import { type DeletionEstimate, pb, type TopicClients } from "@ottla/protocol";
import type { Cluster } from "../connection/cluster.ts";
import type { TopicPartition, TopicPartitionOffset } from "../records.ts";
import { requireExtensions } from "./require-extensions.ts";
import { wholeNumberOption } from "../options.ts";
import { createAcls, deleteAcls, describeAcls, explainAccess } from "./access/acls.ts";
import type {
  AccessExplanation,
  AccessQuestion,
  Acl,
  AclDescription,
  AclFilter,
  Quota,
  QuotaChange,
  User,
  UserPassword,
} from "./access/api.ts";
import { alterQuotas, listQuotas } from "./access/quotas.ts";
import { deleteUsers, listUsers, setPasswords } from "./access/users.ts";
import { callLimits, type CallOptions } from "./call-options.ts";
import type {
  BackupDescription,
  BackupProblem,
  BrokerTraffic,
  ClusterDescription,
  ClusterEvent,
  ClusterHealth,
  DrainProgress,
  ElectedPartition,
  Feature,
  LogDirDescription,
  Move,
  MoveOptions,
  QuorumDescription,
  QuorumMember,
  Reassignment,
} from "./cluster/api.ts";
import { alterBalance, type BalanceMove, type BalanceProgress, describeBalance, planBalance } from "./cluster/balance.ts";
import { alterBackup, describeBackup } from "./cluster/backup.ts";
import { type ClusterChange, describeChanges } from "./cluster/changes.ts";
import { describeCluster, describeEvents, updateFeature } from "./cluster/cluster.ts";
import { drainUntilDone } from "./cluster/drain.ts";
import { healthOf } from "./cluster/health-summary.ts";
import { fetchClusterView } from "./cluster/health-view.ts";
import type { ScheduleListing } from "./cluster/schedule-listing.ts";
import { describeLogDirs } from "./cluster/log-dirs.ts";
import { changeVoters, describeQuorum } from "./cluster/quorum.ts";
import { alterReplicationFactor, cancelReassignments, drain, electLeaders, listReassignments, reassign } from "./cluster/replicas.ts";
import { describeTraffic } from "./cluster/traffic.ts";
import type { ConfigChanges, ConfigResource, DescribedConfigs } from "./configs/api.ts";
import { estimateDeletion } from "./configs/estimate-deletion.ts";
import { alterConfigs, describeConfigs } from "./configs/configs.ts";
import { alterGroupConfigs, describeGroupConfigs } from "./configs/group-configs.ts";
import type {
  GroupConfigEntry,
  GroupDescription,
  GroupEvent,
  GroupListing,
  GroupOffset,
  LagHistory,
  OffsetToCommit,
  PartitionLag,
  PartitionToReset,
  PlannedOffset,
  ResetOptions,
  ResetTarget,
  ShareProgress,
} from "./groups/api.ts";
import { fetchShareProgress } from "./groups/share-progress.ts";
import { alterShareOffsets, rejectUnforced } from "./groups/share-reset.ts";
import { computeGroupLag } from "./groups/group-lag.ts";
import { commitGroupOffsets, deleteGroupOffsets, fetchGroupOffsets } from "./groups/group-offsets.ts";
import { deleteGroups, describeGroups, groupHistory, listGroups } from "./groups/groups.ts";
import { fetchLagHistory } from "./groups/lag-history.ts";
import { isShareGroup, planGroupReset, restartShareGroup } from "./groups/reset-group.ts";
import { describeTopicClients } from "./groups/topic-clients.ts";
import { requireSamePlan } from "./groups/same-plan.ts";
import type { ApplyOptions, Setup, SetupOptions, SetupPlan } from "./setup/api.ts";
import { applySetup, planSetup } from "./setup/apply.ts";
import { describeSetup } from "./setup/describe.ts";
import type { SetupClient } from "./setup/planning.ts";
import type {
  CreatedTopic,
  CreateOptions,
  DeletedRecords,
  DeleteRecordsBefore,
  ListedOffset,
  NewTopic,
  OffsetQuery,
  TopicDescription,
} from "./topics/api.ts";
import { hasHistory, type PartitionHistory } from "./topics/history.ts";
import { deleteRecords, listPartitionOffsets } from "./topics/offsets.ts";
import { resolvedTopic, withTopics } from "./topics/resolve.ts";
import { createPartitions, createTopics, deleteTopics, describeTopics } from "./topics/topics.ts";
import type { TransactionDescription, TransactionIdentity, TransactionListing, TransactionResolution } from "./transactions/api.ts";
import { resolveTransaction } from "./transactions/resolve-transaction.ts";
import { abortTransaction, describeTransactions, listTransactions } from "./transactions/transactions.ts";

type ScheduleReader = (topics: readonly TopicDescription[], options: CallOptions) => Promise<ScheduleListing[]>;

/**
 * Manages topics with their settings and records, groups, transactions, the cluster itself, and access to it. Created by `Ottla.admin`.
 *
 * Retriable errors are retried until `timeoutMs`. If a response was lost, the retry may find that the call already had its effect:
 * `createTopic` then reports that the topic exists, unless `ifNotExists` allows it. If some items of a call fail, the others succeed, and
 * an `AdminError` names each failure.
 *
 * Over the Kafka protocol, a number that Kafka does not tell is -1, and such a text or list is empty. Methods that only Ottla has reject
 * with UNSUPPORTED_VERSION.
 */
export class Admin {
  // Each method checks its options; a function in one of the subfolders (topics/, groups/, …) does the work.
  readonly #cluster: Cluster;
  readonly #readSchedules: ScheduleReader | null;
  readonly #client: SetupClient;

  /** @param readSchedules needs a consumer, so it comes from the client
   * @internal */
  constructor(cluster: Cluster, readSchedules: ScheduleReader | null = null, client: SetupClient = {}) {
    this.#cluster = cluster;
    this.#readSchedules = readSchedules;
    this.#client = client;
  }

  /** Undefined until a broker has named it.
   * @internal */
  get knownClusterId(): string | undefined {
    return this.#cluster.id;
  }

  /** The leader epoch of a partition as this client last heard it; -1 unless the client is using the topic.
   * @internal */
  knownLeaderEpoch({ topic, partition }: TopicPartition): number {
    return this.#cluster.metadata.topic(topic)?.partitions[partition]?.leaderEpoch ?? -1;
  }

  /**
   * Whether a partition still has the records that it had before `endOffset` in a leader epoch. A restore from a backup or an unclean
   * election may have replaced them with others.
   * @internal
   */
  async hasHistory(history: PartitionHistory, options: CallOptions = {}): Promise<boolean> {
    return await hasHistory(this.#cluster, history, callLimits(options));
  }

  /** Describes the schedules that own some of these topics.
   * @internal */
  async listSchedules(topics: readonly TopicDescription[], options: CallOptions = {}): Promise<ScheduleListing[]> {
    if (this.#readSchedules === null) throw new Error("Only an admin from Ottla.admin can list schedules");
    return await this.#readSchedules(topics, options);
  }

  /** What a topic demands of record batches. Unlike {@link describeConfigs}, this needs no more permissions than writing to it.
   * @internal */
  async batchLimitsOf(topic: string, options: CallOptions = {}): Promise<{ maxBatchBytes: number; isCompacted: boolean }> {
    return await withTopics(this.#cluster, "describe", [{ topic, partition: null }], callLimits(options), (topics) => {
      const { maxBatchBytes, isCompacted } = resolvedTopic(topics, topic);
      return Promise.resolve({ maxBatchBytes, isCompacted });
    });
  }

  /**
   * Makes the cluster agree with a set-up, and returns what it has changed. Everything is checked before the first change. It never deletes
   * a topic. If it stops halfway, another call finishes the work. Several programs may apply the same set-up at once.
   * @throws SetupError; OptionError for a malformed set-up
   */
  async apply(setup: Setup, options: ApplyOptions = {}): Promise<SetupPlan> {
    return await applySetup({ ...this.#client, admin: this, cluster: this.#cluster }, setup, options);
  }

  /** Returns what {@link apply} would change, and changes nothing.
   * @throws SetupError if the set-up cannot be applied; OptionError for a malformed one */
  async planSetup(setup: Setup, options: SetupOptions = {}): Promise<SetupPlan> {
    return await planSetup({ ...this.#client, admin: this, cluster: this.#cluster }, setup, options);
  }

  /** Returns the cluster's set-up as plain JSON, without secrets and without the topics that Ottla creates by itself. It has schemas only
   * with the option `registry`. */
  async describeSetup(options: SetupOptions = {}): Promise<Setup> {
    return await describeSetup(this, this.#cluster, options);
  }

  /** Creates a topic. With `{ ifNotExists: true }` every program that needs the topic may call this.
   * @throws AdminError TOPIC_ALREADY_EXISTS, INVALID_TOPIC_EXCEPTION, INVALID_PARTITIONS, INVALID_REPLICATION_FACTOR, INVALID_CONFIG */
  async createTopic(topic: NewTopic, options: CreateOptions = {}): Promise<CreatedTopic> {
    const [created] = await this.createTopics([topic], options);
    if (created === undefined) throw new Error(`Invariant broken: no answer about topic "${topic.name}"`);
    return created;
  }

  async createTopics(topics: readonly NewTopic[], options: CreateOptions = {}): Promise<CreatedTopic[]> {
    return await createTopics(this.#cluster, topics, options, callLimits(options));
  }

  /** @param topics names, or topics that were described; one that has been created again since then is not deleted
   * @throws AdminError UNKNOWN_TOPIC_OR_PARTITION */
  async deleteTopics(topics: readonly (string | Pick<TopicDescription, "name" | "id">)[], options: CallOptions = {}): Promise<void> {
    await deleteTopics(this.#cluster, topics, callLimits(options));
  }

  /** Lists who writes to a topic and who reads it, as `ottla topic clients` does. On Kafka, only the groups that read it are known.
   * @throws ProtocolError CLUSTER_AUTHORIZATION_FAILED without the permission Describe on the cluster */
  async describeTopicClients(topic: string, options: CallOptions = {}): Promise<TopicClients> {
    return await describeTopicClients(this.#cluster, topic, callLimits(options));
  }

  async listTopics(options: CallOptions = {}): Promise<string[]> {
    return (await describeTopics(this.#cluster, null, callLimits(options))).map(({ name }) => name).toSorted();
  }

  /** Describes the named topics, by default all.
   * @throws AdminError UNKNOWN_TOPIC_OR_PARTITION */
  async describeTopics(names?: readonly string[], options: CallOptions = {}): Promise<TopicDescription[]> {
    return await describeTopics(this.#cluster, names ?? null, callLimits(options));
  }

  /**
   * Raises the number of partitions to `total`. Afterwards keys go to other partitions than before.
   * @param options `ifTopicId` as in {@link DeleteRecordsBefore.ifTopicId}
   * @throws AdminError POLICY_VIOLATION while a share group with `share.order=key` has unfinished jobs in the topic, a stream
   *   application keeps state for each of its partitions, or the topic is compacted and has records, unless `force` is set. Kafka's
   *   protocol cannot carry `force`.
   */
  async createPartitions(
    topic: string,
    total: number,
    options: CallOptions & {
      assignments?: readonly (readonly number[])[];
      validateOnly?: boolean;
      force?: boolean;
      ifTopicId?: string;
    } = {},
  ): Promise<void> {
    wholeNumberOption("total", total, total, { min: 1, max: 1_000_000 });
    await createPartitions(this.#cluster, topic, total, { ...options, force: options.force === true }, callLimits(options));
  }

  /**
   * Changes the number of replicas of each partition of a topic, without interrupting clients. With `validateOnly` it only checks whether
   * that is possible.
   * @throws AdminError INVALID_REPLICATION_FACTOR
   */
  async alterReplicationFactor(topic: string, factor: number, options: MoveOptions & { validateOnly?: boolean } = {}): Promise<void> {
    wholeNumberOption("factor", factor, factor, { min: 1, max: 1_000 });
    const wanted = { factor, rate: rateOf(options), validateOnly: options.validateOnly ?? false };
    await alterReplicationFactor(this.#cluster, topic, wanted, callLimits(options));
  }

  /** Returns all settings, or only those in `names`. */
  async describeConfigs(
    resources: readonly ConfigResource[],
    options: CallOptions & { names?: readonly string[] } = {},
  ): Promise<DescribedConfigs[]> {
    return await describeConfigs(this.#cluster, resources, options.names ?? [], callLimits(options));
  }

  /** Changes the named settings; others keep their values.
   * @throws AdminError INVALID_CONFIG */
  async alterConfigs(changes: readonly ConfigChanges[], options: CallOptions & { validateOnly?: boolean } = {}): Promise<void> {
    await alterConfigs(this.#cluster, changes, options.validateOnly ?? false, callLimits(options));
  }

  /**
   * Says which records {@link alterConfigs} would delete with these changes: by a lower retention, another `cleanup.policy`, a return to
   * the default, or a new default. It changes nothing, and leaves out the topics that lose nothing or that the user cannot see.
   * Brokers delete whole segments, so some
   * of the records may stay for a while.
   */
  async estimateDeletion(changes: readonly ConfigChanges[], options: CallOptions = {}): Promise<DeletionEstimate[]> {
    return await estimateDeletion(this, this.#cluster, changes, options);
  }

  async listOffsets(
    queries: readonly OffsetQuery[],
    options: CallOptions & { isolation?: "read_uncommitted" | "read_committed" } = {},
  ): Promise<ListedOffset[]> {
    const isolationLevel = options.isolation === "read_committed" ? 1 : 0;
    return await listPartitionOffsets(this.#cluster, queries, isolationLevel, callLimits(options));
  }

  /** Deletes the records before an offset. They become unreadable immediately; disk space is freed when a whole segment is deleted. */
  async deleteRecords(partitions: readonly DeleteRecordsBefore[], options: CallOptions = {}): Promise<DeletedRecords[]> {
    return await deleteRecords(this.#cluster, partitions, callLimits(options));
  }

  /** Lists the groups that have members or committed offsets. */
  async listGroups(options: CallOptions = {}): Promise<GroupListing[]> {
    return await listGroups(this.#cluster, callLimits(options));
  }

  /** Describes groups with their members and the partitions assigned to each member.
   * @throws AdminError GROUP_ID_NOT_FOUND */
  async describeGroups(groups: readonly string[], options: CallOptions = {}): Promise<GroupDescription[]> {
    return await describeGroups(this.#cluster, groups, callLimits(options));
  }

  /** Returns the lag of groups in each partition, in offsets and in time, and which member reads the partition.
   * @param options with `ages: false` the lag in time is left out, because it costs a read for each partition
   * @throws AdminError GROUP_ID_NOT_FOUND */
  async groupLag(groups: string | readonly string[], options: CallOptions & { ages?: boolean } = {}): Promise<PartitionLag[]> {
    return await computeGroupLag(this.#cluster, typeof groups === "string" ? [groups] : groups, options.ages ?? true, callLimits(options));
  }

  /**
   * Returns the lag of up to 100 groups in the last hour, as brokers have sampled it (`group.lag.sample.interval.ms`). They keep it in
   * memory only. An unknown group has no points.
   * @param options `sinceMs` leaves out earlier points
   * @throws ProtocolError UNSUPPORTED_VERSION from Kafka
   */
  async groupLagHistory(groups: string | readonly string[], options: CallOptions & { sinceMs?: number } = {}): Promise<LagHistory[]> {
    await requireExtensions(this.#cluster, "groupLagHistory", callLimits(options));
    return await fetchLagHistory(this.#cluster, typeof groups === "string" ? [groups] : groups, options.sinceMs ?? 0, callLimits(options));
  }

  /**
   * Returns why the partitions of a group moved: who joined, left, timed out or was replaced, oldest first. The cluster keeps the latest
   * hundred events of each group, and with very many groups the latest ten.
   * @throws ProtocolError GROUP_ID_NOT_FOUND
   */
  async groupHistory(group: string, options: CallOptions = {}): Promise<GroupEvent[]> {
    return await groupHistory(this.#cluster, group, callLimits(options));
  }

  /** Deletes groups with their committed offsets.
   * @throws AdminError NON_EMPTY_GROUP, GROUP_ID_NOT_FOUND */
  async deleteGroups(groups: readonly string[], options: CallOptions = {}): Promise<void> {
    await deleteGroups(this.#cluster, groups, callLimits(options));
  }

  /** Returns the committed offsets of the given partitions, by default all of the group. */
  async fetchGroupOffsets(group: string, partitions: readonly TopicPartition[] = [], options: CallOptions = {}): Promise<GroupOffset[]> {
    return await fetchGroupOffsets(this.#cluster, group, partitions, callLimits(options));
  }

  /** Commits offsets for a group without members. While a group has members, only they may commit.
   * @throws ProtocolError UNKNOWN_MEMBER_ID: stop the members first; POLICY_VIOLATION: see {@link ResetOptions.force} */
  async commitGroupOffsets(group: string, offsets: readonly OffsetToCommit[], options: ResetOptions = {}): Promise<void> {
    await commitGroupOffsets(this.#cluster, group, offsets, { force: options.force === true }, callLimits(options));
  }

  /** Finds where the group would resume after a reset, and changes nothing. Pass the result to {@link applyGroupReset}. */
  async planGroupReset(
    group: string,
    partitions: readonly PartitionToReset[],
    to: ResetTarget,
    options: ResetOptions = {},
  ): Promise<PlannedOffset[]> {
    const planned = await planGroupReset(this.#cluster, group, partitions, to, { force: options.force === true }, callLimits(options));
    return planned;
  }

  /**
   * Resets a consumer group or share group without members to exactly the offsets of a plan from {@link planGroupReset}.
   * @throws ProtocolError POLICY_VIOLATION if, since the plan was made, the group's offsets have changed, a topic was created again, or
   *   the record at a planned offset was deleted; also if the `jobs` of a share group need force; and the errors of
   *   {@link commitGroupOffsets} and {@link resetShareGroup}
   */
  async applyGroupReset(group: string, plan: readonly PlannedOffset[], options: ResetOptions = {}): Promise<void> {
    const current = await this.planGroupReset(group, plan, "given", options);
    requireSamePlan(group, plan, current);
    const effects = current.flatMap(({ jobs }) => jobs ?? []);
    if (options.force !== true) rejectUnforced(group, effects);
    const limits = callLimits(options);
    const offsets = current.map(({ topic, partition, offset, topicId, jobs }) => ({ topic, partition, offset, jobs, ifTopicId: topicId }));
    if (await isShareGroup(this.#cluster, group, limits)) await alterShareOffsets(this.#cluster, group, offsets, limits);
    else await commitGroupOffsets(this.#cluster, group, offsets, { force: options.force === true }, limits);
  }

  /** Returns the progress of share groups in each partition.
   * @throws ProtocolError GROUP_ID_NOT_FOUND if there is no such share group */
  async shareProgress(groups: string | readonly string[], options: CallOptions = {}): Promise<ShareProgress[]> {
    await requireExtensions(this.#cluster, "shareProgress", callLimits(options));
    return await fetchShareProgress(this.#cluster, typeof groups === "string" ? [groups] : groups, callLimits(options));
  }

  /**
   * Resets a share group without members to these offsets: all records from there on are delivered, even those that were acknowledged
   * before, and no earlier ones. To keep earlier unfinished jobs, use {@link planGroupReset} and {@link applyGroupReset}.
   * @throws ProtocolError GROUP_ID_NOT_FOUND, NON_EMPTY_GROUP; POLICY_VIOLATION if unfinished jobs would be dropped: see
   *   {@link ResetOptions.force}
   */
  async resetShareGroup(group: string, offsets: readonly TopicPartitionOffset[], options: ResetOptions = {}): Promise<void> {
    await requireExtensions(this.#cluster, "resetShareGroup", callLimits(options));
    await restartShareGroup(this.#cluster, group, offsets, { force: options.force === true }, callLimits(options));
  }

  /**
   * Commits where the group resumes: at an offset, the beginning, the end, the first record at or after a time, or shifted by a number of
   * records. Offsets outside of the log are clamped to its start or end. Returns the committed offsets.
   * @throws ProtocolError UNKNOWN_MEMBER_ID: the group has members, stop them first; POLICY_VIOLATION: see {@link ResetOptions.force}
   */
  async resetGroupOffsets(
    group: string,
    partitions: readonly PartitionToReset[],
    to: ResetTarget,
    options: ResetOptions = {},
  ): Promise<TopicPartitionOffset[]> {
    const planned = await this.planGroupReset(group, partitions, to, options);
    await commitGroupOffsets(this.#cluster, group, planned, { force: options.force === true }, callLimits(options));
    return planned.map(({ topic, partition, offset }) => ({ topic, partition, offset }));
  }

  async deleteGroupOffsets(group: string, partitions: readonly TopicPartition[], options: CallOptions = {}): Promise<void> {
    await deleteGroupOffsets(this.#cluster, group, partitions, callLimits(options));
  }

  /** Returns the settings of a group, such as `consumer.session.timeout.ms`, whether the group exists or not. */
  async describeGroupConfigs(group: string, options: CallOptions = {}): Promise<GroupConfigEntry[]> {
    return await describeGroupConfigs(this.#cluster, group, callLimits(options));
  }

  /** Changes settings of a group; null restores a default. They apply at once, also to current members.
   * @throws AdminError INVALID_CONFIG */
  async alterGroupConfigs(
    group: string,
    set: Readonly<Record<string, string | null>>,
    options: CallOptions & { validateOnly?: boolean } = {},
  ): Promise<void> {
    await alterGroupConfigs(this.#cluster, group, set, options.validateOnly ?? false, callLimits(options));
  }

  /**
   * Lists the transactional ids that the cluster knows, each with the state of its last transaction. With `unfinished` only the
   * transactions that block `read_committed` consumers: open ones, and decided ones whose markers are not yet written to all partitions.
   */
  async listTransactions(options: CallOptions & { unfinished?: boolean } = {}): Promise<TransactionListing[]> {
    return await listTransactions(this.#cluster, options.unfinished ?? false, callLimits(options));
  }

  /** @throws AdminError TRANSACTIONAL_ID_NOT_FOUND */
  async describeTransactions(transactionalIds: readonly string[], options: CallOptions = {}): Promise<TransactionDescription[]> {
    return await describeTransactions(this.#cluster, transactionalIds, callLimits(options));
  }

  /** Aborts an open transaction, as the cluster itself does once it is open for too long. Its producer gets an error with its next request.
   * @param options `only` takes a transaction that was listed or described, so that a later one of the same producer is not aborted
   * @throws ProtocolError TRANSACTIONAL_ID_NOT_FOUND; INVALID_TXN_STATE: it has no open transaction, or another one than `only` */
  async abortTransaction(transactionalId: string, options: CallOptions & { only?: TransactionIdentity } = {}): Promise<void> {
    await abortTransaction(this.#cluster, transactionalId, options.only, callLimits(options));
  }

  /** Commits or aborts a transaction in doubt in one partition. {@link describeLogDirs} lists them. This cannot be undone.
   * @throws AdminError INVALID_TXN_STATE: no such transaction begins at that offset */
  async resolveTransaction(resolution: TransactionResolution, options: CallOptions = {}): Promise<void> {
    await resolveTransaction(this.#cluster, resolution, callLimits(options));
  }

  /**
   * Moves partitions to the named brokers without interrupting clients. Resolves once the controllers have accepted it;
   * {@link listReassignments} shows the progress. A new move of a partition replaces one that is in progress.
   * @throws AdminError INVALID_REPLICA_ASSIGNMENT: a broker is unknown, fenced, draining, or named twice
   */
  async reassignPartitions(moves: readonly Move[], options: MoveOptions = {}): Promise<void> {
    if (moves.length > 0) await reassign(this.#cluster, moves, rateOf(options), callLimits(options));
  }

  async listReassignments(options: CallOptions = {}): Promise<Reassignment[]> {
    return await listReassignments(this.#cluster, callLimits(options));
  }

  /** Cancels the moves of the given partitions, by default all, and returns them to their previous replicas.
   * @throws AdminError NO_REASSIGNMENT_IN_PROGRESS */
  async cancelReassignments(partitions?: readonly TopicPartition[], options: CallOptions = {}): Promise<TopicPartition[]> {
    return await cancelReassignments(this.#cluster, partitions, callLimits(options));
  }

  /**
   * Makes the preferred replica (the first) the leader of the given partitions, by default of all. If no partitions are given, failed
   * elections are returned with their reason, and no error is thrown.
   *
   * With `unclean`, a replica that is not in sync becomes the leader if no other can. Acknowledged records may be lost, which is recorded
   * as an event. With `broker` too, that broker leads the given partitions even if they have a leader, and the other replicas drop the
   * records that it lacks. Kafka's protocol cannot choose the broker.
   * @throws AdminError PREFERRED_LEADER_NOT_AVAILABLE, ELIGIBLE_LEADERS_NOT_AVAILABLE
   */
  async electLeaders(
    partitions: readonly TopicPartition[] = [],
    options: CallOptions & { unclean?: boolean; broker?: number } = {},
  ): Promise<ElectedPartition[]> {
    return await electLeaders(
      this.#cluster,
      partitions,
      { unclean: options.unclean ?? false, leader: options.broker },
      callLimits(options),
    );
  }

  /** Starts to move every replica off a broker, live or dead. Call it again to see the progress. The broker gets no new replicas until
   * {@link cancelDrain}. The drain continues without this client, and when another controller takes over. */
  async drainBroker(nodeId: number, options: MoveOptions = {}): Promise<DrainProgress> {
    return await drain(this.#cluster, { nodeId: checkNode(nodeId), rate: rateOf(options), cancel: false }, callLimits(options));
  }

  /**
   * Drains a broker and yields the progress every `intervalMs` (default 1000) until no replica is left. The iteration ends early if none of
   * the remaining replicas can be moved. While another broker is offline, it first waits up to 30 s, because that broker may take them when
   * it returns. Stopping the iteration does not cancel the drain.
   */
  async *drainingBroker(nodeId: number, options: MoveOptions & { intervalMs?: number } = {}): AsyncGenerator<DrainProgress, void> {
    const intervalMs = wholeNumberOption("intervalMs", options.intervalMs, 1_000, { min: 10, max: 3_600_000, unit: "ms" });
    await requireExtensions(this.#cluster, "drainingBroker", callLimits(options));
    yield* drainUntilDone(this.#cluster, checkNode(nodeId), rateOf(options), intervalMs, callLimits(options));
  }

  /** Lets the broker receive new replicas again. Replicas that have moved stay where they are. */
  async cancelDrain(nodeId: number, options: CallOptions = {}): Promise<DrainProgress> {
    checkNode(nodeId);
    await requireExtensions(this.#cluster, "cancelDrain", callLimits(options));
    return await drain(this.#cluster, { nodeId, rate: 0, cancel: true }, callLimits(options));
  }

  /** The moves that {@link startBalance} would make, after those in progress; at most 50,000. Changes nothing. */
  async planBalance(options: CallOptions = {}): Promise<BalanceMove[]> {
    return await planBalance(this.#cluster, callLimits(options));
  }

  /** Starts to spread replicas and leaders evenly over the racks and brokers, or changes the rate of the running balance. The default
   * `rate` is 10 MiB. Partitions that were assigned by hand stay. The balance continues without this client. */
  async startBalance(options: MoveOptions = {}): Promise<void> {
    await alterBalance(this.#cluster, "startBalance", { rate: rateOf(options), cancel: false }, callLimits(options));
  }

  /** The progress of the latest balance; null if there has been none. */
  async describeBalance(options: CallOptions = {}): Promise<BalanceProgress | null> {
    return await describeBalance(this.#cluster, callLimits(options));
  }

  /** Ends the running balance and its moves in progress. Replicas that have moved stay where they are. */
  async cancelBalance(options: CallOptions = {}): Promise<void> {
    await alterBalance(this.#cluster, "cancelBalance", { rate: 0, cancel: true }, callLimits(options));
  }

  /** Removes the registration of a broker that is stopped and holds no replicas.
   * @throws ProtocolError BROKER_ID_NOT_REGISTERED; INVALID_REQUEST: the broker runs, or still holds replicas: drain it first */
  async removeBroker(nodeId: number, options: CallOptions = {}): Promise<void> {
    await this.#cluster.call("removeBroker", { case: "removeBroker", value: { nodeId: checkNode(nodeId) } }, callLimits(options));
  }

  async describeCluster(options: CallOptions = {}): Promise<ClusterDescription> {
    return await describeCluster(this.#cluster, callLimits(options));
  }

  /**
   * Describes the log directories of `nodes`, by default of all live brokers. A live broker that cannot be reached is left out, unless
   * `nodes` names it; {@link describeCluster} shows which brokers are fenced.
   */
  async describeLogDirs(options: CallOptions & { nodes?: readonly number[] } = {}): Promise<LogDirDescription[]> {
    return await describeLogDirs(this.#cluster, options.nodes, callLimits(options));
  }

  /**
   * Judges the cluster as `ottla cluster status` does. This describes every topic and every log directory, so on a large cluster do not call
   * it more than a few times a minute.
   */
  async describeHealth(options: CallOptions = {}): Promise<ClusterHealth> {
    return healthOf(await fetchClusterView(this, options), this.#cluster.host.clock.wallMs());
  }

  /**
   * Returns the counters of each live broker. One that cannot be reached is left out. On Kafka this lists the
   * offsets of every partition, and counts only records written.
   */
  async describeTraffic(options: CallOptions = {}): Promise<BrokerTraffic[]> {
    return await describeTraffic(this.#cluster, callLimits(options));
  }

  /** Returns the state of the continuous backup, as `ottla backup status` shows it.
   * @throws ProtocolError UNSUPPORTED_VERSION on Kafka */
  async describeBackup(options: CallOptions = {}): Promise<BackupDescription> {
    return await describeBackup(this.#cluster, callLimits(options));
  }

  /** Starts a check of every object in the store, after which the leaders upload again what is missing or damaged. The work goes on while
   * {@link describeBackup} has `working`. */
  async repairBackup(options: CallOptions = {}): Promise<void> {
    await alterBackup(this.#cluster, "repairBackup", { repair: true }, callLimits(options));
  }

  /** Starts to make this cluster the owner of a store that a copy of it has used too. The copy's restore points and objects then expire.
   * If the store has records that only the copy has uploaded, that needs `acceptLoss`. */
  async takeOverBackup(options: CallOptions & { readonly acceptLoss?: boolean } = {}): Promise<void> {
    const action = options.acceptLoss === true ? { takeOverWithLoss: true } : { takeOver: true };
    await alterBackup(this.#cluster, "takeOverBackup", action, callLimits(options));
  }

  /** Gives up the offsets of a topic that {@link describeBackup} lists as lost, so that consumers skip them. Records that turn out to be in
   * the store or on the leader's disk are kept.
   * @returns those offsets */
  async acceptBackupLoss(
    { topic, partition }: { readonly topic: string; readonly partition?: number | undefined },
    options: CallOptions = {},
  ): Promise<BackupProblem[]> {
    return await alterBackup(this.#cluster, "acceptBackupLoss", { acceptLoss: { topic, partition } }, callLimits(options));
  }

  /** Returns the events of the cluster, oldest first. The cluster keeps about a thousand.
   * @param options `after`: only events with a higher number; `limit`: only this many of the newest (0: all) */
  async describeEvents(options: CallOptions & { after?: number; limit?: number } = {}): Promise<ClusterEvent[]> {
    const { after, limit } = options;
    const anyNumber = { min: 0, max: Number.MAX_SAFE_INTEGER };
    return await describeEvents(
      this.#cluster,
      wholeNumberOption("after", after, 0, anyNumber),
      wholeNumberOption("limit", limit, 0, { min: 0, max: 100_000 }),
      callLimits(options),
    );
  }

  /** Returns who has changed what, oldest first, as far as the user may see it. Needs the permission to describe the cluster.
   * @param options `topic`: only what concerns this topic, even if it was deleted; `limit`: this many of the newest, by default 100
   * @throws ProtocolError UNSUPPORTED_VERSION on Apache Kafka, and below metadata.version 17 */
  async describeChanges(options: CallOptions & { topic?: string; limit?: number } = {}): Promise<ClusterChange[]> {
    const limit = wholeNumberOption("limit", options.limit, 100, { min: 1, max: 100_000 });
    return await describeChanges(this.#cluster, options.topic ?? "", limit, callLimits(options));
  }

  /** Raises the level of a feature, which may be irreversible. {@link describeCluster} lists the features.
   * @throws ProtocolError INVALID_UPDATE_VERSION, FEATURE_UPDATE_FAILED: a registered node does not support the level */
  async updateFeature(name: string, level: number, options: CallOptions & { validateOnly?: boolean } = {}): Promise<Feature> {
    wholeNumberOption("level", level, level, { min: 0, max: 1_000_000 });
    return await updateFeature(this.#cluster, name, level, options.validateOnly ?? false, callLimits(options));
  }

  async describeQuorum(options: CallOptions = {}): Promise<QuorumDescription> {
    return await describeQuorum(this.#cluster, callLimits(options));
  }

  /** Adds a node to the voters. It must run with the controller role and have caught up. Resolves once the change is committed.
   * @throws ProtocolError DUPLICATE_VOTER, VOTER_NOT_FOUND */
  async addVoter(nodeId: number, options: CallOptions = {}): Promise<QuorumMember[]> {
    return await changeVoters(this.#cluster, pb.ChangeVotersCall_Change.ADD, checkNode(nodeId), callLimits(options));
  }

  /** @throws ProtocolError VOTER_NOT_FOUND; INVALID_REQUEST: the quorum would have no majority without this voter */
  async removeVoter(nodeId: number, options: CallOptions = {}): Promise<QuorumMember[]> {
    return await changeVoters(this.#cluster, pb.ChangeVotersCall_Change.REMOVE, checkNode(nodeId), callLimits(options));
  }

  /** Replaces the voter of a node that lost its directory: the node's new directory votes in place of the old one. */
  async replaceVoter(nodeId: number, options: CallOptions = {}): Promise<QuorumMember[]> {
    return await changeVoters(this.#cluster, pb.ChangeVotersCall_Change.REPLACE, checkNode(nodeId), callLimits(options));
  }

  /** Describes the access rules that match the filter, by default all. */
  async describeAcls(filter: AclFilter = {}, options: CallOptions = {}): Promise<AclDescription> {
    return await describeAcls(this.#cluster, filter, callLimits(options));
  }

  /**
   * Adds rules: `{ principal: "User:alice", operation: "write", resourceType: "topic", resource: "orders" }`. Rules that already exist are
   * left unchanged.
   * @param options.force adds them even if nobody could change rules afterwards
   * @throws AdminError INVALID_REQUEST, POLICY_VIOLATION
   */
  async createAcls(acls: readonly Acl[], options: CallOptions & { force?: boolean } = {}): Promise<void> {
    await createAcls(this.#cluster, acls, options.force ?? false, callLimits(options));
  }

  /** Removes all rules that match the filters, and returns them.
   * @param options.validateOnly returns the matching rules without removing them
   * @param options.force removes them even if nobody could change rules afterwards
   * @throws AdminError POLICY_VIOLATION */
  async deleteAcls(
    filters: readonly AclFilter[],
    options: CallOptions & { force?: boolean; validateOnly?: boolean } = {},
  ): Promise<Required<Acl>[]> {
    const { force = false, validateOnly = false } = options;
    return await deleteAcls(this.#cluster, filters, { force, validateOnly }, callLimits(options));
  }

  /** Says whether a user may do something, and which rule decides that. */
  async explainAccess(question: AccessQuestion, options: CallOptions = {}): Promise<AccessExplanation> {
    return await explainAccess(this.#cluster, question, callLimits(options));
  }

  async listQuotas(options: CallOptions = {}): Promise<Quota[]> {
    return await listQuotas(this.#cluster, callLimits(options));
  }

  /** Limits users, client ids and addresses: `{ user: "alice", limits: { producer_byte_rate: 1_000_000 } }`.
   * @throws AdminError INVALID_REQUEST */
  async alterQuotas(changes: readonly QuotaChange[], options: CallOptions & { validateOnly?: boolean } = {}): Promise<void> {
    await alterQuotas(this.#cluster, changes, options.validateOnly ?? false, callLimits(options));
  }

  async listUsers(options: CallOptions = {}): Promise<User[]> {
    return await listUsers(this.#cluster, callLimits(options));
  }

  /** Adds users, or changes their passwords. The passwords themselves are not sent: the cluster keeps a salted hash for each mechanism.
   * Ottla closes the connections that use a previous password, including those of this client.
   * @throws AdminError UNACCEPTABLE_CREDENTIAL */
  async setPasswords(users: readonly UserPassword[], options: CallOptions = {}): Promise<void> {
    await setPasswords(this.#cluster, users, callLimits(options));
  }

  /** @throws AdminError RESOURCE_NOT_FOUND */
  async deleteUsers(names: readonly string[], options: CallOptions = {}): Promise<void> {
    await deleteUsers(this.#cluster, names, callLimits(options));
  }
}

/** Returns the rate in bytes per second; 0, which means no limit, if the option is left out. */
function rateOf({ rate }: MoveOptions): number {
  return wholeNumberOption("rate", rate, 0, { min: 1, max: Number.MAX_SAFE_INTEGER, unit: "bytes" });
}

function checkNode(nodeId: number): number {
  return wholeNumberOption("nodeId", nodeId, nodeId, { min: 0, max: 2 ** 31 - 1 });
}
