import { NetworkError, type Attributes, type Metric, type Session } from "@ottla/host";
import { Acls, type BoundUsage, Credentials } from "@ottla/metadata";
import { assert, services, type pb, uuidFromBytes } from "@ottla/protocol";
import { foundsAlone } from "@ottla/settings";
import { installReceived } from "./checkpoint/received.ts";
import type { ControllerInspection, ControllerOptions, ControllerStatus } from "./controller-options.ts";
import {
  closeComponents,
  hasOtherControllers,
  openComponents,
  clusterMismatch,
  type ControllerComponents,
} from "./controller-components.ts";
import { moveDirectoryAside } from "./controller-directory.ts";
import { DamagedControllerError, type Suspension } from "@ottla/quorum";
import type { Replica } from "./replica.ts";
import { stateMetrics } from "./metrics.ts";
import type { DigestMismatch } from "./state/digest.ts";
import { boundUsages } from "./bound-usages.ts";

/** One controller: Raft, the replicated state, and the sessions of brokers. */
export class Controller implements AsyncDisposable {
  /**
   * Resolves with the cluster's id once the founding entry, which creates the cluster, is committed and applied here; rejects if the
   * controller closes first.
   */
  readonly founded: Promise<string>;
  /** Called synchronously for every committed entry with records, when it is replayed. */
  onCommitted: ((index: number, term: number, records: readonly pb.MetadataRecord[]) => void) | null = null;
  #resolveFounded: (clusterId: string) => void = () => {};
  #rejectFounded: (error: Error) => void = () => {};
  readonly #options: ControllerOptions;
  #clusterId: string | null;
  /** Null while closed or rebuilding. */
  #components: ControllerComponents | null = null;
  /**
   * Log entries carry a digest (hash) of the leader's state. If this controller's state has a different digest, the state is rebuilt, but
   * only once. This is the index of the entry that caused that rebuild; null while there was none.
   */
  #rebuiltAt: number | null = null;
  #rebuilding: Promise<void> = Promise.resolve();
  #closed = false;

  private constructor(options: ControllerOptions) {
    this.#options = options;
    this.#clusterId = options.clusterId ?? null;
    this.founded = new Promise((resolve, reject) => {
      this.#resolveFounded = resolve;
      this.#rejectFounded = reject;
    });
    // Callers need not wait for the founding, so its rejection may stay unhandled.
    this.founded.catch(() => {});
  }

  /**
   * Opens log and checkpoints and joins the quorum. An empty controller creates a cluster, alone or with the other listed voters, or waits
   * for the state of an existing one. If log, vote or checkpoints are damaged and other controllers exist, the directory is moved aside and
   * the controller starts with an empty one.
   * @throws Error naming the directory when its content is damaged, belongs to another cluster or was written by a newer version; and
   *   if the cluster has other voters, but the settings name none
   */
  static async start(options: ControllerOptions): Promise<Controller> {
    const { logger, nodeId, directory, version } = options;
    const controller = new Controller(options);
    try {
      await controller.#open(null);
    } catch (error) {
      if (!(error instanceof DamagedControllerError) || !hasOtherControllers(options)) throw error;
      await controller.#moveAside(error);
      await controller.#open(null);
    }
    const voterIds = controller.status.voters.map((voter) => voter.nodeId);
    if (foundsAlone(options.config) && voterIds.some((id) => id !== nodeId)) {
      await controller.close({ handOver: false });
      throw new Error(
        `Cannot start controller ${nodeId}: its settings name no other voter, so it would found a second cluster if it lost its disk; set controller.quorum.voters=${voterIds.map((id) => `${id}@HOST:PORT`).join(",")}, with the address of each voter, which ottla controller list shows`,
      );
    }
    logger.info({ directory, version }, `Controller ${nodeId} has started`);
    return controller;
  }

  /** Null until the founding is committed here, unless the data directory names the cluster. */
  get clusterId(): string | null {
    return this.#clusterId;
  }

  get status(): ControllerStatus {
    const components = this.#components;
    assert(components !== null, `controller ${this.#options.nodeId} is ${this.#closed ? "closed" : "rebuilding its state"}`);
    const { replica } = components;
    return { ...replica.quorum.status, clusterId: replica.clusterId };
  }

  /**
   * The ACLs of the cluster, on the leader including those that are not committed yet; none while the controller is closed or rebuilding.
   */
  get acls(): Acls {
    return this.#components?.replica.state.acls ?? new Acls();
  }

  /** The credentials of the cluster's users; none while the controller is closed or rebuilding. */
  get credentials(): Credentials {
    return this.#components?.replica.state.credentials ?? new Credentials();
  }

  /** Returns the state for the simulator's checks; null while the controller is closed or rebuilding. */
  inspect(): ControllerInspection | null {
    if (this.#components === null) return null;
    const { replica, directoryId } = this.#components;
    const { role, term, leader, firstIndex, lastIndex, commitIndex, voters } = replica.quorum.status;
    const { appliedIndex } = replica;
    const digest = (): Uint8Array => replica.committedDigest();
    return { directoryId, role, term, leader, firstIndex, lastIndex, commitIndex, appliedIndex, voters, digest };
  }

  /**
   * Why this controller is not yet a full member of the quorum after a start: it is rebuilding, catching up, or waiting to become a voter
   * again. Returns null once it is ready.
   * @param index an entry that was committed since the start
   */
  whyBehind(index: number): string | null {
    const { nodeId } = this.#options;
    if (this.#components === null) return `controller ${nodeId} (it is rebuilding its state)`;
    const { replica, directoryId } = this.#components;
    if (replica.appliedIndex < index) return `controller ${nodeId} (it has applied entry ${replica.appliedIndex} of ${index})`;
    const { voters, replacing } = replica.state.votersRecord;
    const voter = voters.find((each) => each.nodeId === nodeId);
    // A voter that lost its directory is first removed under its old directory id, and then added again under the new one. Before the
    // removal it is a voter with the wrong directory id. Between the two steps it is no voter, and is listed in `replacing`.
    const isBeingReplaced = voter === undefined ? replacing.includes(nodeId) : uuidFromBytes(voter.directoryId) !== directoryId;
    return isBeingReplaced ? `controller ${nodeId} (it lost its directory and is about to be added to the voters again)` : null;
  }

  /** Accepts a session for one of the services `session`, `metadata` and `raft`.
   * @throws NetworkError that says why the session is refused, such as a wrong node or cluster */
  accept(session: Session): Attributes {
    if (!this.#components)
      throw new NetworkError({
        kind: "refused",
        message: `Controller ${this.#options.nodeId} is ${this.#closed ? "stopping" : "rebuilding its state"}`,
      });
    const { replica, server } = this.#components;
    server.roundTrips.onSessionAccepted(Number(session.attributes["ottla-node-id"]), session.traffic);
    return session.service === services.raft ? replica.quorum.accept(session) : server.accept(session);
  }

  /** The current values of the controller's metrics. */
  samples(): Metric[] {
    if (!this.#components) return [];
    const { replica, server } = this.#components;
    return [...stateMetrics(replica, server.sessionCount, server.fencingCount), ...replica.quorum.samples(), ...server.backupSamples()];
  }

  /** What the cluster has of everything that grows. Empty unless this controller leads, so that each usage is reported once. */
  boundUsages(): BoundUsage[] {
    if (this.#components?.replica.proposer.leading !== true) return [];
    const { replica, server } = this.#components;
    return boundUsages(replica.state, server.shareMembers, this.#options.config);
  }

  /** Hands over leadership, ends all sessions and waits for pending writes.
   * @param options.handOver false after a failure: the other controllers start an election as soon as the sessions end */
  async close({ handOver = true }: { readonly handOver?: boolean } = {}): Promise<void> {
    if (!this.#closed && handOver) await this.#resign();
    this.#closed = true;
    await this.#rebuilding;
    await this.#closeComponents();
    this.#rejectFounded(new Error(`Controller ${this.#options.nodeId} was closed`));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  async #resign(): Promise<void> {
    if (this.#components === null) return;
    const { logger, nodeId } = this.#options;
    const { quorum } = this.#components.replica;
    if (quorum.status.role !== "leader" || quorum.status.voters.length < 2) return;
    const transferred = await quorum.transferLeadership();
    logger.info(
      { leader: quorum.status.leader },
      transferred
        ? `Controller ${nodeId} handed over leadership before shutting down`
        : `Controller ${nodeId} shuts down without handing over leadership: no other controller could take over in time`,
    );
  }

  /**
   * @param badCheckpoint the directory of a checkpoint (a stored Raft snapshot) that led to a wrong state and must be skipped; null if
   *   there is none
   */
  async #open(badCheckpoint: string | null): Promise<void> {
    const clusterId = this.#clusterId;
    const components = await openComponents(
      this.#options,
      { clusterId, badCheckpoint: badCheckpoint },
      {
        onCommitted: (index, term, records) => this.onCommitted?.(index, term, records),
        onBatchCommitted: (replica) => this.#checkCluster(replica),
        onDigestMismatch: (error, restoredFrom) => this.#rebuildWithoutCheckpoint(restoredFrom, error),
        onOutdatedDirectory: (suspension) => this.#restartEmpty(suspension),
        onSnapshotReceived: (index) => this.#installSnapshot(index),
      },
    );
    this.#components = components;
    this.#checkCluster(components.replica);
    components.replica.start();
  }

  /** Records the cluster's id once the replicated state has one. Reports a fatal error instead if the node's data directory names a cluster
   * (`options.clusterId`) and the state belongs to a different one, or is lost with no other controller to copy it from. */
  #checkCluster(replica: Replica): void {
    const error = clusterMismatch(this.#options, replica);
    if (error !== null) return this.#options.onFatal(error);
    const { clusterId } = replica;
    if (clusterId === null) return;
    this.#clusterId = clusterId;
    this.#resolveFounded(clusterId);
  }

  /**
   * Handles a state whose digest differs from the leader's. The checkpoint that the state was restored from may be at fault. A controller
   * keeps two, so the state is rebuilt from the other one and the log. The mismatch is fatal if the state was already rebuilt once, or if
   * no checkpoint was used.
   * @param restoredFrom the directory of the suspect checkpoint; null if the state was built from the log alone
   */
  #rebuildWithoutCheckpoint(restoredFrom: string | null, error: DigestMismatch): void {
    const { logger, onFatal } = this.#options;
    if (this.#rebuiltAt !== null || restoredFrom === null) return onFatal(error);
    this.#rebuiltAt = error.index;
    logger.error(
      { error, checkpoint: restoredFrom },
      `The state of controller ${this.#options.nodeId} does not match its log. The checkpoint in ${restoredFrom} may be the cause, so the controller rebuilds its state without that checkpoint. If the mismatch remains, the node stops`,
    );
    this.#rebuilding = this.#rebuild(restoredFrom, async () => {});
  }

  /** Replaces the older checkpoint by the snapshot that the leader sent, and restarts this controller from it. */
  #installSnapshot(index: number): void {
    const { host, directory, logger } = this.#options;
    logger.info({ index }, `Controller ${this.#options.nodeId} restarts from the leader's snapshot, which ends at entry ${index}`);
    this.#rebuilding = this.#rebuild(null, () => installReceived(host, directory, logger));
  }

  /** Restarts with an empty directory, because the leader has found that this controller lacks entries which it had acknowledged. */
  #restartEmpty({ acknowledgedIndex, heldIndex: lastIndex }: Suspension): void {
    const { directory } = this.#options;
    const error = new DamagedControllerError(
      `The controller's directory ${directory} is an old copy: this controller had acknowledged entry ${acknowledgedIndex}, but its log ends at ${lastIndex}`,
    );
    this.#rebuilding = this.#rebuild(null, () => this.#moveAside(error));
  }

  async #moveAside(error: DamagedControllerError): Promise<void> {
    const { host, directory, logger, nodeId } = this.#options;
    const aside = await moveDirectoryAside(host, directory);
    logger.error(
      { error, nodeId, aside },
      `The directory of controller ${nodeId} is damaged or outdated and was moved to ${aside}. The controller gets its state from the other controllers, and becomes a voter again once it has caught up`,
    );
  }

  /** Closes the components of this controller and opens them again.
   * @param prepare changes the directory in between */
  async #rebuild(badCheckpoint: string | null, prepare: () => Promise<void>): Promise<void> {
    try {
      await this.#closeComponents();
      await prepare();
      if (!this.#closed) await this.#open(badCheckpoint);
    } catch (error) {
      this.#options.onFatal(new Error("Cannot rebuild the controller's state", { cause: error }));
    }
  }

  async #closeComponents(): Promise<void> {
    const components = this.#components;
    this.#components = null;
    if (components !== null) await closeComponents(components);
  }
}
