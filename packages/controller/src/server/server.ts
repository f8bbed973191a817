import { type Attributes, type Metric, type Session, sessionRejection, type Timer } from "@ottla/host";
import { type Change, type MetadataVersions, isClusterRecord } from "@ottla/metadata";
import { type pb, services } from "@ottla/protocol";
import { groupConfig, initialUsers } from "@ottla/settings";
import { InitialUsers } from "../access/initial-users.ts";
import { Backup, type BackupOptions } from "../backup/backup.ts";
import type { Replica } from "../replica.ts";
import { LIVE_BROKERS, type Environment } from "../commands/context.ts";
import { writeEvent } from "../cluster/events.ts";
import { metadataVersionOf, raiseMetadataVersion } from "../cluster/metadata-version.ts";
import { whyTooOld } from "../brokers/registration.ts";
import { beginRetentionPauses } from "../restore/retention-pauses.ts";
import type { PendingEntry } from "../state/pending-entry.ts";
import { ShareMembers } from "../groups/share/members.ts";
import { UnusedGroups } from "../groups/unused-groups.ts";
import { expectStoredMembers, storeMembers } from "../groups/share/stored-members.ts";
import { GroupWatch } from "../groups/group-watch.ts";
import { changedWaitKeys } from "../groups/wait-keys.ts";
import { TimeLimits } from "../commands/time-limits.ts";
import { EndingTransactions } from "../transactions/ending-transactions.ts";
import { OffsetLeases } from "../transactions/offset-leases.ts";
import { transactionTimeLimits } from "../transactions/time-limits.ts";
import { AppliedWaits } from "../commands/applied-waits.ts";
import { BrokerSession } from "./broker-session.ts";
import { BrokerWatch } from "../brokers/broker-watch.ts";
import { Commands } from "../commands/commands.ts";
import { Housekeeping } from "./housekeeping.ts";
import { DiskReports } from "../balance/disk-reports.ts";
import { LowSpaceWatch } from "../brokers/low-space.ts";
import { MetadataLag } from "../brokers/metadata-lag.ts";
import { SicknessWatch } from "../brokers/sickness-watch.ts";
import { MetadataPublisher } from "./metadata-publisher.ts";
import { quorumViewOf } from "../commands/quorum-view.ts";
import { RoundTrips } from "./round-trips.ts";

/** The leader ticks often, to notice brokers that have stopped sending heartbeats. */
const TICK_MS = 250;
/** Controllers that do not lead only expire commands that wait for a leader. */
const IDLE_TICK_MS = 500;
/**
 * Brokers are sent nothing for a log entry whose records concern only the controllers. So that they still learn the new applied index, it
 * is sent separately after this delay.
 */
const PUBLISH_INDEX_MS = 100;
/** A broker lags when it has not applied an entry that was committed this long before its last report. */
const BROKER_LAG_MAX_MS = 1000;
/** A controller lags when it lacks an entry that was committed this long ago. One that keeps up needs a round trip and a sync. */
const CONTROLLER_LAG_MAX_MS = 5000;

export interface ServerOptions extends BackupOptions {
  readonly metadataVersions: MetadataVersions;
}

/**
 * The part of a controller that serves brokers: each broker opens one session for its heartbeats and commands, and one on which it receives
 * the cluster's metadata. While this controller leads, the server also runs the periodic checks of brokers, groups and transactions.
 */
export class Server {
  readonly roundTrips = new RoundTrips();
  readonly #options: ServerOptions;
  /**
   * This controller's copy of the replicated state, with its Raft node (`quorum`) and its `proposer`, which writes new log entries while it
   * leads.
   */
  readonly #replica: Replica;
  /** Fences brokers that stopped sending heartbeats, and unfences those that returned. */
  readonly #brokerWatch: BrokerWatch;
  /** Finds brokers whose metadata lags too far behind for them to lead partitions: they would give clients stale answers. */
  readonly #metadataLag: MetadataLag;
  readonly #controllerLag = new MetadataLag(CONTROLLER_LAG_MAX_MS);
  readonly #lowSpace: LowSpaceWatch;
  readonly #disks = new DiskReports();
  readonly #sickness: SicknessWatch;
  /** Enforces the timeouts of groups, and reassigns partitions when subscribed topics change. */
  readonly #groupWatch: GroupWatch;
  /** The members of share groups, which only the leader keeps, in memory. */
  readonly #shareMembers: ShareMembers;
  readonly #transactionTimeLimits: TimeLimits;
  /**
   * Collects the confirmations of transaction markers. Once a transaction has all of them, the broker whose client waits for it is
   * notified.
   */
  readonly #offsetLeases = new OffsetLeases();
  readonly #endingTransactions = new EndingTransactions((nodeId, producerId) => {
    for (const session of this.#sessions) if (session.nodeId === nodeId) session.notifyTransactionEnded(producerId);
  });
  /** Elects preferred leaders, continues broker drains and runs unclean elections. */
  readonly #housekeeping: Housekeeping;
  readonly #initialUsers: InitialUsers;
  readonly #backup: Backup;
  readonly #publisher: MetadataPublisher;
  /** Delays the answers to commands until certain brokers have applied their log entries. */
  readonly #appliedWaits = new AppliedWaits();
  readonly #sessions = new Set<BrokerSession>();
  readonly #commands: Commands;
  #tickTimer: Timer | null = null;
  #publishIndexTimer: Timer | null = null;
  #closed = false;
  #sessionsAccepted = 0;

  constructor(options: ServerOptions, replica: Replica) {
    const { host, logger, config, metadataVersions } = options;
    this.#options = options;
    this.#replica = replica;
    const { state, proposer } = replica;
    this.#shareMembers = new ShareMembers(host.clock);
    this.#metadataLag = new MetadataLag(BROKER_LAG_MAX_MS + config.brokerHeartbeatIntervalMs);
    const environment: Environment = {
      config,
      metadataVersions,
      disks: this.#disks,
      mayBeRestored: !replica.isEmpty,
      lastResortLeaders: {
        has: (nodeId) =>
          this.#metadataLag.lagging.has(nodeId) || this.#lowSpace.isLowOnSpace(nodeId) || state.brokers.get(nodeId)?.demotion !== undefined,
      },
    };
    this.#sickness = new SicknessWatch({ state, proposer, environment });
    this.#lowSpace = new LowSpaceWatch({ state, proposer, environment: () => environment });
    this.#brokerWatch = new BrokerWatch({
      host,
      state,
      proposer,
      environment,
      sessionTimeoutMs: config.brokerSessionTimeoutMs,
      tickMs: TICK_MS,
      roundTrips: this.roundTrips,
      onUnfenced: () => this.#commands.retryWaitingFor(LIVE_BROKERS),
    });
    this.#backup = new Backup(options, replica);
    const unusedGroups = new UnusedGroups(config, logger);
    this.#commands = new Commands({
      host,
      logger,
      environment,
      quorum: quorumViewOf(replica.quorum, options.nodeId, this.#controllerLag.lagging),
      state,
      proposer,
      brokerWatch: this.#brokerWatch,
      memberWatch: () => this.#groupWatch,
      shareMembers: this.#shareMembers,
      endingTransactions: this.#endingTransactions,
      offsetLeases: this.#offsetLeases,
      unusedGroups,
      appliedWaits: this.#appliedWaits,
      backup: this.#backup,
      onRegistered: (nodeId) => this.#metadataLag.forget(nodeId),
      confirmAlive: (except) => replica.quorum.confirmAlive(except),
    });
    this.#groupWatch = new GroupWatch({ clock: host.clock, config, state, proposer, unusedGroups });
    this.#transactionTimeLimits = new TimeLimits({
      clock: host.clock,
      state,
      proposer,
      limits: (currentState) => transactionTimeLimits(currentState, config),
      changes: ({ transactions }) => transactions.changeCount,
    });
    this.#housekeeping = new Housekeeping({ state, proposer, environment, liveSinceMs: (nodeId) => this.#brokerWatch.liveSinceMs(nodeId) });
    this.#initialUsers = new InitialUsers({ host, users: initialUsers(config.saslInitialUsers), state, proposer });
    this.#publisher = new MetadataPublisher(
      () => ({ index: replica.appliedIndex, term: replica.quorum.status.term, controllerId: replica.quorum.status.leader }),
      // Builds the snapshot for a broker. The facts are the records that make up the committed state; `isClusterRecord` selects those that
      // brokers receive.
      () => replica.committedFacts().flatMap(([, fact]) => (isClusterRecord(fact) ? [{ record: fact }] : [])),
    );
    this.#scheduleTick();
  }

  get shareMembers(): Pick<ShareMembers, "count"> {
    return this.#shareMembers;
  }

  get sessionCount(): number {
    return this.#sessions.size;
  }

  /** How many times this controller has fenced a broker since the process started. */
  get fencingCount(): number {
    return this.#brokerWatch.fencingCount;
  }

  backupSamples(): Metric[] {
    return this.#backup.samples();
  }

  /** Accepts a session of a broker.
   * @throws NetworkError that says why the session is refused */
  accept(session: Session): Attributes {
    const brokerId = brokerIdOf(session.attributes);
    if (session.service === services.session) void this.#serveBroker(session, brokerId);
    else if (session.service === services.metadata)
      void this.#publisher.serve(session, brokerId, (index) => this.#recordAppliedIndex(brokerId, index));
    else throw sessionRejection("INVALID_REQUEST", `Controllers have no service ${session.service}`);
    return {};
  }

  /** Called for each committed log entry. Publishes its records to the brokers, and retries the commands that were waiting for them. */
  onCommitted(index: number, records: readonly pb.MetadataRecord[], changes: readonly Change[]): void {
    this.#backup.active?.onCommitted(index, changes);
    this.#publisher.onCommitted(index, records);
    this.#endingTransactions.onCommitted(records);
    for (const awaited of changedWaitKeys(this.#replica.state, records)) this.#commands.retryWaitingFor(awaited);
  }

  /** Called after all entries that were committed together have been passed to {@link onCommitted}. */
  onBatchCommitted(): void {
    this.#publisher.flush();
    const subscribedBrokers = this.#publisher.count;
    if (subscribedBrokers === 0) return;
    this.#publishIndexTimer ??= this.#options.host.clock.after(PUBLISH_INDEX_MS, () => {
      this.#publishIndexTimer = null;
      this.#publisher.publishIndex();
    });
  }

  onLeadershipGained(): void {
    const { nodeId } = this.#options;
    expectStoredMembers(this.#replica.state, this.#shareMembers);
    const writeLeaderEvent = (entry: PendingEntry): void => {
      beginRetentionPauses(entry);
      writeEvent(entry, "controller", { nodeId }, `Node ${nodeId} leads the controllers in term ${this.#replica.quorum.status.term}`);
    };
    // Adds a line to `ottla cluster events`, ahead of all queued commands.
    this.#replica.proposer.decide(writeLeaderEvent, { place: "first" });
    this.#raiseOldLevel();
    this.#brokerWatch.onLeadershipGained();
    this.#groupWatch.onLeadershipGained();
    this.#backup.onLeadershipGained();
    this.#tickTimer?.cancel();
    this.#scheduleTick();
  }

  onLeadershipLost(): void {
    this.#brokerWatch.onLeadershipLost();
    this.#groupWatch.onLeadershipLost();
    this.#backup.onLeadershipLost();
    this.#shareMembers.clear();
    this.#transactionTimeLimits.clear();
    this.#endingTransactions.clear();
    this.#offsetLeases.clear();
    this.#housekeeping.onLeadershipLost();
    this.#metadataLag.clear();
    this.#controllerLag.clear();
    this.#lowSpace.clear();
    this.#sickness.clear();
    this.#appliedWaits.clear();
    this.#commands.discardWaiting();
    for (const session of this.#sessions) session.redirect(this.#replica.quorum.status.leader);
  }

  /** Called when another controller leads. Redirects all sessions to it, so that commands that wait here reach it without delay. */
  onOtherLeader(): void {
    this.#brokerWatch.onOtherLeader();
    const { leader } = this.#replica.quorum.status;
    if (this.#replica.proposer.leading || leader === -1 || leader === this.#options.nodeId) return;
    for (const session of this.#sessions) session.redirect(leader);
  }

  close(): void {
    this.#closed = true;
    this.#tickTimer?.cancel();
    this.#publishIndexTimer?.cancel();
    this.#transactionTimeLimits.clear();
    this.#brokerWatch.onLeadershipLost();
    this.#groupWatch.onLeadershipLost();
    this.#backup.onLeadershipLost();
    for (const session of this.#sessions) session.close();
    this.#publisher.close();
  }

  /**
   * Moves data of an old metadata.version up, ahead of all queued commands. It does not ask which levels the other nodes support, because a
   * node that lacks this one can no longer join.
   */
  #raiseOldLevel(): void {
    const { state, proposer } = this.#replica;
    const { min } = this.#options.metadataVersions;
    if (metadataVersionOf(state) < min) proposer.decide((entry) => raiseMetadataVersion(entry, min), { place: "first" });
  }

  async #serveBroker(session: Session, nodeId: number): Promise<void> {
    const broker = new BrokerSession(session, nodeId, this.#options.host.clock, ++this.#sessionsAccepted, () => ({
      committedIndex: this.#replica.appliedIndex,
      leaderless: !this.#replica.proposer.leading,
      quorumRoundTripMs: Math.round(this.roundTrips.longestMs(this.#replica.state.voters)),
      wantsProbes: this.#sickness.wantsProbes,
    }));
    this.#sessions.add(broker);
    await broker.receive((request, bytes) => this.#handleRequest(broker, request, bytes));
    await broker.closed;
    this.#sessions.delete(broker);
    this.#commands.onSessionClosed(broker);
    if (!this.#closed) this.#brokerWatch.onSessionClosed(broker);
  }

  #handleRequest(session: BrokerSession, request: pb.SessionRequest, bytes: number): void {
    const { leader } = this.#replica.quorum.status;
    // Redirect only if another controller is known to lead. While there is no leader (-1), or this controller is elected but its proposer
    // has not started yet, the commands wait here.
    if (!this.#replica.proposer.leading && leader !== -1 && leader !== this.#options.nodeId) return session.redirect(leader);
    // A broker that has kept running while the controllers were upgraded does not register again.
    const registered = this.#replica.state.brokers.get(session.nodeId);
    const tooOld = registered?.brokerEpoch === request.brokerEpoch ? whyTooOld(registered, this.#options.metadataVersions) : null;
    if (tooOld !== null) return session.reject("UNSUPPORTED_VERSION", `Cannot serve broker ${session.nodeId}: ${tooOld}`);
    this.#recordAppliedIndex(session.nodeId, request.appliedIndex);
    if (this.#replica.proposer.leading) this.#recordHeartbeat(session, request);
    // A plain heartbeat is answered too, so that the broker sees that the controller is alive.
    if (request.commands.length === 0) session.acknowledge();
    for (const command of request.commands) this.#commands.enqueue(session, request, command, Math.ceil(bytes / request.commands.length));
  }

  #recordHeartbeat(session: BrokerSession, { brokerEpoch, appliedIndex, lowSpace, health, diskUse }: pb.SessionRequest): void {
    const { nodeId } = session;
    this.#brokerWatch.onHeartbeat(session, brokerEpoch, appliedIndex);
    const broker = this.#replica.state.brokers.get(nodeId);
    if (broker?.brokerEpoch !== brokerEpoch) return;
    const nowMs = this.#options.host.clock.monotonicMs();
    this.#lowSpace.onHeartbeat(nodeId, lowSpace, nowMs);
    if (diskUse !== undefined) this.#disks.add(nodeId, diskUse, nowMs);
    if (health !== undefined) this.#sickness.onReport(nodeId, health, nowMs);
  }

  #recordAppliedIndex(nodeId: number, index: number): void {
    this.#appliedWaits.onApplied(nodeId, index);
    if (!this.#replica.proposer.leading) return;
    this.#metadataLag.onApplied(nodeId, index);
    this.#brokerWatch.onApplied(nodeId, index);
  }

  #updateControllerLag(nowMs: number): void {
    for (const { nodeId, matchIndex } of this.#replica.quorum.members()) {
      // The index falls when a controller has lost its directory.
      this.#controllerLag.forget(nodeId);
      this.#controllerLag.onApplied(nodeId, matchIndex);
    }
    this.#controllerLag.tick(nowMs, this.#replica.appliedIndex);
  }

  #scheduleTick(): void {
    const tickMs = this.#replica.proposer.leading ? TICK_MS : IDLE_TICK_MS;
    this.#tickTimer = this.#options.host.clock.between(0.6 * tickMs, tickMs, () => {
      this.#tick();
      if (!this.#closed) this.#scheduleTick();
    });
  }

  #tick(): void {
    const { host } = this.#options;
    const nowMs = host.clock.monotonicMs();
    const { proposer } = this.#replica;
    this.#appliedWaits.expire(nowMs);
    proposer.expire(nowMs);
    if (!proposer.leading) return;
    // A full disk may have refused the first attempt.
    this.#raiseOldLevel();
    this.#metadataLag.tick(nowMs, this.#replica.appliedIndex);
    this.#updateControllerLag(nowMs);
    this.#brokerWatch.tick(nowMs);
    this.#commands.tick(nowMs);
    this.#lowSpace.tick(nowMs);
    this.#sickness.tick(nowMs);
    this.#housekeeping.tick(nowMs);
    const { groupConfigs } = this.#replica.state;
    const sessionTimeoutMsOf = (group: string): number => groupConfig(this.#options.config, groupConfigs.of(group)).shareSessionTimeoutMs;
    for (const group of this.#shareMembers.removeExpired(sessionTimeoutMsOf))
      proposer.decide((entry) => storeMembers(entry, this.#shareMembers, group));
    this.#initialUsers.tick();
    this.#groupWatch.tick();
    this.#transactionTimeLimits.tick();
    this.#backup.active?.tick(nowMs);
  }
}

/** Reads the node id of the broker that opened the session. The listener between nodes has checked the rest of the handshake.
 * @throws NetworkError that refuses a session without a node id */
function brokerIdOf(attributes: Attributes): number {
  const text = attributes["ottla-node-id"] ?? "";
  const nodeId = Number(text);
  if (text === "" || !Number.isSafeInteger(nodeId) || nodeId < 0)
    throw sessionRejection("INVALID_REQUEST", `A session needs ottla-node-id, the dialling node's id, not "${text}"`);
  return nodeId;
}
