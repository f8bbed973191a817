import type { FactKey, Fact, Change } from "@ottla/metadata";
import { assert, pb } from "@ottla/protocol";
import { Checkpoints } from "./checkpoint/checkpoints.ts";
import { ReceivedCheckpoint } from "./checkpoint/received.ts";
import { type CommittedEntry, DamagedControllerError, Quorum, type SnapshotSource, type Suspension } from "@ottla/quorum";
import { quorumSettings } from "./replica-quorum.ts";
import type { ReplicaListener, ReplicaOptions } from "./replica-options.ts";
import { checkMetadataVersionOfRecord, checkMetadataVersionOfState } from "./cluster/metadata-version.ts";
import { DigestMismatch, sameDigest } from "./state/digest.ts";
import { encodeFact } from "./state/facts.ts";
import { type FactSnapshot, UncommittedEntries } from "./state/in-flight.ts";
import { Proposer } from "./commands/proposer.ts";
import { logChanges } from "./audit/history.ts";
import { logEvents, writeEvent } from "./cluster/events.ts";
import { State } from "./state/state.ts";

/** Nothing reads the checkpoints of a running controller, so they are written anew this often, after a scrub of the log. */
const RENEW_EVERY_MS = 6 * 86_400_000;

/**
 * This controller's copy of the replicated state. It replays the entries that Raft commits, and writes checkpoints. While this controller
 * leads, the {@link Proposer} applies its new entries to the same state at once, before they are committed. The state consists of facts:
 * immutable key-value entries.
 */
export class Replica {
  readonly state: State;
  readonly proposer: Proposer;
  readonly quorum: Quorum;
  /** The directory of the checkpoint that the state was loaded from, null without one. */
  readonly restoredFrom: string | null;
  readonly #options: ReplicaOptions;
  /** Two copies of the state on disk, which are updated in turn. A restart loads the newer one. */
  readonly #checkpoints: Checkpoints;
  /** Stores a snapshot that the leader sends, as a checkpoint. */
  readonly #received: ReceivedCheckpoint;
  /** The entries that this node, as leader, has applied to the state but that are not committed yet. */
  readonly #inFlight: UncommittedEntries;
  #appliedIndex: number;
  #appliedTerm: number;
  #clusterId: string | null;
  #stopped = false;
  /** The wall-clock time at which the checkpoints were last verified or renewed. */
  #renewedMs: number;

  private constructor(
    options: ReplicaOptions,
    parts: {
      state: State;
      checkpoints: Checkpoints;
      received: ReceivedCheckpoint;
      restoredFrom: string | null;
      applied: { index: number; term: number };
      quorum: Quorum;
    },
  ) {
    const { host } = options;
    this.#options = options;
    this.#renewedMs = host.clock.wallMs();
    this.state = parts.state;
    this.quorum = parts.quorum;
    this.restoredFrom = parts.restoredFrom;
    this.#checkpoints = parts.checkpoints;
    this.#received = parts.received;
    this.#appliedIndex = parts.applied.index;
    this.#appliedTerm = parts.applied.term;
    this.#clusterId = parts.state.cluster?.clusterId ?? null;
    this.#inFlight = new UncommittedEntries(this.state);
    this.proposer = new Proposer(host.clock, host.random, this.state, this.#inFlight, this.quorum, (error) => this.#fail(error));
  }

  /** @throws Error naming the directories when neither checkpoint is valid and the log no longer begins at the first entry */
  static async open(options: ReplicaOptions, listener: ReplicaListener): Promise<Replica> {
    const { host, config, directory, logger } = options;
    const checkpoints = new Checkpoints(host, directory, config.controllerLogCheckpointRecords, logger);
    const received = new ReceivedCheckpoint(host, directory);
    const restored = await checkpoints.restore(options.badCheckpoint);
    const state = restored?.state ?? new State();
    const applied = { index: restored?.appliedIndex ?? 0, term: restored?.appliedTerm ?? 0 };
    // The quorum is opened first, but its callbacks need the replica, so they get it through `opened`.
    let replica: Replica | null = null;
    const opened = (): Replica => {
      assert(replica !== null, "the quorum reported an event before it was opened");
      return replica;
    };
    try {
      // Throws if this node does not support the state's metadata.version.
      checkMetadataVersionOfState(state, options.metadataVersions);
      const quorum = await Quorum.open({
        ...quorumSettings(options, state, restored),
        clusterId: () => replica?.clusterId ?? options.clusterId,
        listener: {
          onCommitted: (entries) => opened().#committed(entries, listener),
          onLeadershipGained: () => opened().#leadershipGained(listener),
          onLeadershipLost: () => opened().#leadershipLost(listener),
          onOtherLeader: () => opened().#otherLeads(listener),
          // A leadership transfer has failed, so this node may propose again.
          onTransferFailed: () => opened().proposer.resume(),
          onVoterSuspended: (suspension) => opened().#suspended(suspension, listener),
          onSnapshotReceived: (index) => opened().#snapshotReceived(index, listener),
        },
        snapshotSource: () => opened().#snapshot(),
        snapshotSink: received,
      });
      replica = new Replica(options, { state, checkpoints, received, restoredFrom: restored?.directory ?? null, applied, quorum });
      return replica;
    } catch (error) {
      await checkpoints.close();
      throw restored === null ? withCheckpointProblems(error, checkpoints) : error;
    }
  }

  get appliedIndex(): number {
    return this.#appliedIndex;
  }

  /** Null until the entry that creates the cluster is committed and applied here. */
  get clusterId(): string | null {
    return this.#clusterId;
  }

  /** Whether the log has no entry. */
  get isEmpty(): boolean {
    return this.quorum.status.lastIndex === 0;
  }

  get damagedCheckpoints(): number {
    return this.#checkpoints.damaged.length;
  }

  /** All committed facts. A fact comes after the facts that it refers to. */
  committedFacts(): [FactKey, Fact][] {
    return this.#inFlight.committedFacts();
  }

  /** The committed facts in no particular order, which is much quicker. */
  committedSnapshot(): FactSnapshot {
    return this.#inFlight.committedSnapshot();
  }

  start(): void {
    this.quorum.start();
    this.quorum.files.startScrubbing(() => {
      const sinceMs = this.#options.host.clock.wallMs() - this.#renewedMs;
      if (this.quorum.files.isDamaged || sinceMs < 0 || sinceMs >= RENEW_EVERY_MS) this.#renewFiles();
    });
  }

  async close(): Promise<void> {
    this.#stopped = true;
    this.proposer.stop();
    await this.quorum.close();
    await this.#checkpoints.close();
    await this.#received.close();
  }

  /** The hash of all committed facts, with which controllers verify that they have the same state. */
  committedDigest(): Uint8Array {
    return this.#inFlight.committedDigest();
  }

  /** A snapshot of the committed state, to send to another controller. It stays valid while it is sent, because facts are immutable. */
  #snapshot(): SnapshotSource {
    const facts = this.committedFacts();
    const last = { index: this.#appliedIndex, term: this.#appliedTerm };
    return { last, digest: this.committedDigest(), facts: encoded(facts) };
  }

  /**
   * The leader's snapshot has been stored as a checkpoint. This replica stops, and the listener restarts the controller from that
   * checkpoint.
   */
  #snapshotReceived(index: number, listener: ReplicaListener): void {
    if (this.#stopped) return;
    this.#stopped = true;
    this.proposer.stop();
    listener.onSnapshotReceived(index);
  }

  /**
   * Called when a voter lacks entries that it had acknowledged. If the voter is this node, the replica stops, and the controller must
   * restart with an empty directory. If it is another node, the problem is only reported, because that node restarts by itself.
   */
  #suspended(suspension: Suspension, listener: ReplicaListener): void {
    if (this.#stopped) return;
    const { nodeId, logger } = this.#options;
    const { voter, acknowledgedIndex, heldIndex } = suspension;
    if (voter.nodeId === nodeId) {
      this.#stopped = true;
      this.proposer.stop();
      return listener.onOutdatedDirectory(suspension);
    }
    const text = `Controller ${voter.nodeId} had acknowledged entry ${acknowledgedIndex} but its log now ends at ${heldIndex}: an old copy of its directory was restored. That controller is not allowed to vote until it has rejoined as a new voter, which it does by itself. If it does not rejoin, stop that node, empty its controller directory (<data.dir>/controller), start the node, and run ottla controller replace ${voter.nodeId}`;
    logger.error({ controller: voter.nodeId, directoryId: voter.directoryId, acknowledged: acknowledgedIndex, holds: heldIndex }, text);
    // Adds the text to the cluster's event history, in a new log entry.
    this.proposer.decide((entry) => writeEvent(entry, "voters", { nodeId: voter.nodeId }, text));
  }

  #committed(entries: readonly CommittedEntry[], listener: ReplicaListener): void {
    if (this.#stopped) return;
    for (const entry of entries) {
      try {
        const { records, changes } = this.#apply(entry);
        this.#checkpoints.trackChanges(changes);
        this.#appliedIndex = entry.index;
        this.#appliedTerm = entry.term;
        for (const { record } of records) if (record.case === "cluster") this.#clusterId = record.value.clusterId;
        if (records.length > 0) listener.onCommitted(entry.index, entry.term, records, changes);
      } catch (error) {
        if (!(error instanceof DigestMismatch)) throw error;
        this.#stopped = true;
        this.proposer.stop();
        return listener.onDigestMismatch(error);
      }
    }
    listener.onBatchCommitted();
    this.proposer.onCommitted(this.#appliedIndex);
    if (this.#checkpoints.isWriteDue) void this.#checkpoint();
    else if (this.quorum.files.isDamaged) this.#renewFiles();
  }

  /**
   * Writes both checkpoints anew, and then removes the entries that they cover from the log. The state in memory has all that these files
   * hold, so this repairs them without another controller.
   */
  #renewFiles(): void {
    if (this.#stopped || this.#appliedIndex === 0 || this.quorum.files.isDiskLow) return;
    this.#renewedMs = this.#options.host.clock.wallMs();
    this.#checkpoints.renew();
    if (this.#checkpoints.isWriteDue) void this.#checkpoint();
  }

  /** Applies a committed entry to the state, and returns its records and the changes that they made. */
  #apply(entry: CommittedEntry): { records: readonly pb.MetadataRecord[]; changes: readonly Change[] } {
    const ownEntry = this.#inFlight.commit(entry.index);
    // An entry that this node proposed as leader was applied at that time. Only the leader logs the cluster events in it, such as the
    // fencing of a broker.
    if (ownEntry) {
      logEvents(this.#options.logger, ownEntry.records);
      logChanges(this.#options.logger, ownEntry.records);
      return ownEntry;
    }
    if (entry.data.length === 0) return { records: [], changes: [] };
    const { digest, records } = pb.Entry.decode(entry.data);
    // An entry carries the digest of the leader's state just before that entry. A different digest here means that the two states have
    // diverged.
    if (records.length > 0 && !sameDigest(digest, this.state.digest)) throw new DigestMismatch(entry.index, digest, this.state.digest);
    const changes: Change[] = [];
    for (const record of records) {
      // Throws if the record raises metadata.version to a level that this node does not support.
      checkMetadataVersionOfRecord(record, this.#options.metadataVersions);
      this.state.replay(record, changes);
    }
    return { records, changes };
  }

  #leadershipGained(listener: ReplicaListener): void {
    if (this.#stopped) return;
    this.proposer.startLeading();
    listener.onLeadershipGained();
  }

  #otherLeads(listener: ReplicaListener): void {
    if (!this.#stopped) listener.onOtherLeader();
  }

  #leadershipLost(listener: ReplicaListener): void {
    if (this.#stopped) return;
    this.proposer.stop();
    listener.onLeadershipLost();
  }

  async #checkpoint(): Promise<void> {
    try {
      const checkpointedIndex = await this.#checkpoints.write({
        appliedIndex: this.#appliedIndex,
        appliedTerm: this.#appliedTerm,
        digest: this.#inFlight.committedDigest(),
        allFacts: () => this.#inFlight.committedFacts(),
        factsOf: (keys) => this.#inFlight.committedValues(keys),
      });
      // Both checkpoints include the entries up to `checkpointedIndex`, so the log needs only the later ones.
      if (checkpointedIndex > 0 && !this.#stopped) await this.quorum.trim(checkpointedIndex + 1);
      if (this.#checkpoints.isRenewing && this.#checkpoints.isWriteDue && !this.#stopped) await this.#checkpoint();
    } catch (error) {
      this.#fail(
        new Error("Cannot write a checkpoint of the controller; the process exits, and the next start verifies the checkpoints on disk", {
          cause: error,
        }),
      );
    }
  }

  #fail(error: Error): void {
    if (this.#stopped) return;
    this.#stopped = true;
    this.#options.onFatal(error);
  }
}

function* encoded(facts: readonly (readonly [FactKey, Fact])[]): Iterable<Uint8Array> {
  for (const [, fact] of facts) yield encodeFact(fact);
}

/** If `error` reports a damaged controller directory, extends its message by the reason why no checkpoint could be loaded. */
function withCheckpointProblems(error: unknown, { damaged, paths }: Checkpoints): unknown {
  if (!(error instanceof DamagedControllerError)) return error;
  const why = damaged.map(({ directory, reason }) => `${directory}: ${reason}`).join("; ");
  return new DamagedControllerError(
    `${error.message} (no checkpoint in ${paths.join(" and ")} can be used${why === "" ? "" : `: ${why}`})`,
    { cause: error },
  );
}
