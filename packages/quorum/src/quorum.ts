import type { Attributes, Metric, Session } from "@ottla/host";
import type { MetadataVersions } from "@ottla/metadata";
import type { pb } from "@ottla/protocol";
import type { Effects, Input, Suspension, Voter, Voters } from "./raft/index.ts";
import { Discovery } from "./discovery.ts";
import { Engine } from "./engine.ts";
import type { Handshake } from "./handshake.ts";
import type { EntryLog } from "./entry-log.ts";
import { trimLog } from "./log-retention.ts";
import { decodeMessage } from "./messages.ts";
import { openStorage, type Storage } from "./storage.ts";
import type { QuorumOptions, QuorumStatus } from "./options.ts";
import { raftMetrics } from "./metrics.ts";
import { confirmAlive } from "./confirm-alive.ts";
import { Snapshots } from "./snapshot/snapshots.ts";
import { ElectionLogger } from "./election-log.ts";
import { Streams } from "./streams.ts";
import { Transfers } from "./transfers.ts";
import { aliveWithinMs, caughtUpReplacement, changedVoters, type VoterStatus } from "./voter-change.ts";

/** A Raft node with its disk and network. It replicates a state machine, the `QuorumListener`, among the controllers of a cluster. */
export class Quorum {
  readonly #options: QuorumOptions;
  readonly #storage: Storage;
  /** Feeds inputs to Raft, one per step, and carries out the effects: writes, messages and calls of the listener. */
  readonly #engine: Engine;
  /** The connections to and from the other controllers. */
  readonly #streams: Streams;
  readonly #snapshots: Snapshots;
  /** Writes log lines about elections for the operator. */
  readonly #electionLog: ElectionLogger;
  /** Hands over the leadership. */
  readonly #transfers: Transfers;
  /** Decides which controllers to connect to, and bootstraps a new cluster. */
  readonly #discovery: Discovery;
  /** How often a voter was suspended: it no longer counts, because it lacks entries that it had acknowledged. */
  #suspensions = 0;
  #leader: number | null = null;
  #closed = false;

  private constructor(options: QuorumOptions, storage: Storage) {
    const { host, nodeId, logger, listener } = options;
    const { log, votes, raft } = storage;
    this.#options = options;
    this.#storage = storage;
    const send = (to: Voter, bytes: Uint8Array): void => this.#streams.send(to, bytes);
    this.#engine = new Engine({
      clock: host.clock,
      nodeId,
      logger,
      listener,
      log,
      votes,
      raft,
      send,
      links: () => this.#streams.linkStates(),
      afterStep: (input, effects) => this.#stepped(input, effects),
      onFailed: (error) => options.onFatal(error),
    });
    // Take the voters' addresses from the log too. The replicated state may not have them yet, and after a restart it cannot catch up until
    // this node has reached other voters.
    const addressesInLog = log.votersData === null ? [] : options.addressesIn(log.votersData);
    this.#streams = new Streams(options, raft, addressesInLog, {
      receive: (from, message) => this.#receive(from, message),
      onPeersChanged: () => this.#discovery.update(),
      onConnectionBroken: (peer) => {
        this.#snapshots.onConnectionBroken(peer);
        this.#engine.step({ kind: "connectionBroken", peer });
        this.#transfers.onConnectionBroken();
      },
      // Called as soon as the first attempt to reconnect has failed.
      onReconnectFailed: (peer) => this.#engine.step({ kind: "peerUnreachable", peer }),
    });
    this.#snapshots = new Snapshots({
      clock: host.clock,
      logger,
      source: () => options.snapshotSource(),
      sink: options.snapshotSink,
      term: () => raft.term,
      send,
      onEnded: (peer) => this.#engine.step({ kind: "snapshotEnded", peer }),
      onComplete: (last) => {
        // A snapshot from the leader is stored and verified. If this node still needs it, the listener restarts the node from it.
        if (!this.#engine.ended && raft.needsSnapshot(last)) listener.onSnapshotReceived(last.index);
      },
    });
    this.#electionLog = new ElectionLogger(nodeId, logger, raft);
    this.#transfers = new Transfers(host.clock, logger, this.#engine, (peer) => this.#streams.isConnected(peer));
    this.#discovery = new Discovery(options, this.#engine, this.#streams.inbound, this.#streams.outbound);
  }

  /** Opens the log and the vote file; the node joins the quorum only with {@link start}.
   * @throws DamagedControllerError when log or vote are damaged or missing, because such a controller must not vote */
  static async open(options: QuorumOptions): Promise<Quorum> {
    let quorum: Quorum | null = null;
    const storage = await openStorage(options, {
      progress: () => {
        if (quorum !== null) quorum.#engine.onLogProgress();
      },
      fatal: (error) => {
        if (quorum === null) options.onFatal(error);
        else quorum.#engine.fail(error);
      },
    });
    quorum = new Quorum(options, storage);
    return quorum;
  }

  get nodeId(): number {
    return this.#options.nodeId;
  }

  /** The state of the log's files. */
  get files(): Pick<EntryLog, "isDamaged" | "isDiskLow" | "lastScrubMs" | "startScrubbing"> {
    return this.#engine.log;
  }

  get status(): QuorumStatus {
    const { role, term, leader, firstIndex, lastIndex, commitIndex, voters } = this.#engine.raft;
    return {
      role: role === "pre-candidate" ? "candidate" : role,
      term,
      leader: leader ?? -1,
      firstIndex,
      lastIndex,
      commitIndex,
      voters: voters?.voters ?? [],
      waitingFor: this.#discovery.foundingBlockers,
      concerns: this.#discovery.warnings,
    };
  }

  /** The voters and learners. Only the leader knows which entries the others have. */
  members(): pb.QuorumMember[] {
    return this.#streams.members();
  }

  /** The levels of metadata.version that the connected controllers support, by node id. */
  metadataVersions(): ReadonlyMap<number, MetadataVersions> {
    return this.#streams.metadataVersions();
  }

  /** Whether leadership is being handed over. `propose` throws until the listener's `onLeadershipLost` or `onTransferFailed` is called. */
  get transferring(): boolean {
    return this.#engine.raft.transferring;
  }

  /** Begins to take part in the quorum. A sole voter becomes the leader as soon as its vote and its first entry are on disk. */
  start(): void {
    this.#engine.start();
    this.#discovery.start();
  }

  /**
   * Appends an entry. Only the leader can. No entry is delivered to the listener during the call.
   * @param data must not be modified afterwards
   * @param voters the voters from this entry on, null for no change
   * @returns the index that the entry has if it is committed
   * @throws NotLeaderError before the listener's `onLeadershipGained` call, after its `onLeadershipLost` call, and during a leadership
   *   transfer
   * @throws VoterChangeError while the previous change of the voters is not committed, and for a change of more than one voter
   * (R15 of docs/internals/invariants.md)
   * @throws LogFailedError while the disk is full: nothing was appended
   * @throws ProtocolError THROTTLING_QUOTA_EXCEEDED: too much is waiting to be committed; retry once earlier entries are committed
   */
  propose(data: Uint8Array, voters: Voters | null = null): number {
    return this.#engine.propose(data, voters);
  }

  /**
   * Waits until every voter other than `except` has answered a new heartbeat or counts as dead. Await it before removing the voter
   * `except`, so that the check for a live majority does not count a voter that has just died.
   */
  confirmAlive(except: number): Promise<void> {
    const { host, electionTimeoutMs, heartbeatIntervalMs } = this.#options;
    return confirmAlive({
      clock: host.clock,
      deadAfterMs: aliveWithinMs(electionTimeoutMs),
      silenceMarginMs: 2 * heartbeatIntervalMs,
      removedNodeId: except,
      members: () => this.members(),
      readIndex: (signal) => this.readIndex(signal),
    });
  }

  /** Returns the record that changes the voters as requested.
   * @param current the voters in the replicated state
   * @throws ProtocolError that says why the change is not possible */
  changedVoters(call: pb.ChangeVotersCall, current: pb.VotersRecord): pb.VotersRecord {
    return changedVoters(call, current, this.#voterStatus());
  }

  /**
   * Returns the next change that replaces a voter which lost its data directory, with a text for the operator's log; null when there is
   * nothing to do.
   * @param current the voters in the replicated state
   */
  nextVoterReplacement(current: pb.VotersRecord): { record: pb.VotersRecord; text: string } | null {
    return caughtUpReplacement(current, this.#voterStatus());
  }

  /** Hands over leadership to the voter with the longest log. Resolves within about an election timeout and three round trips
   * (R18 of docs/internals/invariants.md), and at once on a node that does not lead.
   * @returns whether another controller leads now */
  transferLeadership(): Promise<boolean> {
    return this.#transfers.handOver();
  }

  /** Returns the index that a reader must have applied to see everything that was committed before this call (Raft dissertation §6.4).
   * @throws NotLeaderError when this node does not lead, or loses the leadership before a majority has confirmed it */
  readIndex(signal: AbortSignal): Promise<number> {
    return this.#engine.readIndex(signal);
  }

  /** Removes the entries before `beforeIndex`, which a checkpoint of the state covers, unless they are still needed ({@link trimLog}). */
  trim(beforeIndex: number): Promise<void> {
    return trimLog(this.#engine, this.#snapshots, beforeIndex);
  }

  /** Accepts a stream from another controller.
   * @throws NetworkError that says why it is refused */
  accept(session: Session): Attributes {
    return this.#streams.accept(session);
  }

  /** The current values of the Raft metrics. */
  samples(): Metric[] {
    const { log, proposals, writer } = this.#engine;
    return raftMetrics({
      nodeId: this.nodeId,
      status: this.status,
      members: this.members(),
      logBytes: log.sizeBytes,
      uncommittedBytes: proposals.uncommittedBytes,
      elections: this.#electionLog.campaignCount,
      suspended: this.#engine.raft.suspended.length,
      suspensions: this.#suspensions,
      slowestWriteMs: writer.waitingMs,
      snapshotsSent: this.#snapshots.sentCount,
      snapshotsReceived: this.#snapshots.receivedCount,
      links: this.#streams.outbound.links,
    });
  }

  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    this.#discovery.close();
    await Promise.all([this.#engine.close(), this.#streams.close(), this.#snapshots.stop()]);
    await this.#storage.log.close();
    await this.#storage.votes.close();
  }

  /** Called after each step of Raft. */
  #stepped(input: Input, effects: Effects): void {
    const { raft } = this.#engine;
    this.#electionLog.update(raft);
    this.#reportLeader(raft.leader);
    if (effects.lostTerm !== null) this.#snapshots.onLeadershipLost();
    if (input.kind === "peerConnected") this.#snapshots.onPeerConnected(input.peer);
    for (const peer of effects.snapshots) this.#snapshots.send(peer);
    this.#transfers.afterStep(effects);
    this.#discovery.afterStep();
    // An answer shows exactly when another voter has stored an entry. Ticks are too far apart for that.
    if (input.kind === "tick" || input.kind === "message") this.#transfers.transferIfSlower();
    if (effects.suspended !== null) this.#suspended(effects.suspended);
  }

  #reportLeader(leader: number | null): void {
    if (leader === this.#leader) return;
    this.#leader = leader;
    if (leader !== null && leader !== this.#options.nodeId) this.#options.listener.onOtherLeader(leader);
  }

  #suspended(suspension: Suspension): void {
    this.#suspensions++;
    this.#options.listener.onVoterSuspended(suspension);
  }

  #receive(from: Handshake, message: pb.RaftMessage): void {
    const voter = { nodeId: from.nodeId, directoryId: from.directoryId };
    const body = message.message;
    const isCurrentTerm = message.term === this.#engine.raft.term;
    if (body.case === "snapshotChunk" || body.case === "snapshotReply") return this.#snapshots.receive(voter, body, isCurrentTerm);
    this.#engine.step({ kind: "message", from: voter, message: decodeMessage(message) });
    if (body.case === "appendReply" && body.value.success && isCurrentTerm)
      this.#snapshots.onEntriesAcknowledged(from.nodeId, body.value.matchIndex);
  }

  #voterStatus(): VoterStatus {
    const { raft } = this.#engine;
    return {
      members: this.members(),
      commitIndex: raft.commitIndex,
      electionTimeoutMs: this.#options.electionTimeoutMs,
      refusalReason: (voters) => raft.voterChangeProblem(voters),
    };
  }
}
