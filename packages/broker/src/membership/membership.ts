import type { Attributes, Host, Logger, NetworkError, Timer } from "@ottla/host";
import type { LogDirectory } from "@ottla/log";
import type { ImageChange } from "@ottla/metadata";
import type { pb } from "@ottla/protocol";
import type { NodeConfig } from "@ottla/settings";
import type { Partitions } from "../partition/partitions.ts";
import type { Timeouts } from "../timeouts.ts";
import { AppliedIndex } from "./applied-index.ts";
import { ControllerDirectory, type ControllerDirectoryOptions } from "./controllers.ts";
import { LostMarkers } from "../transactions/lost-markers.ts";
import { MarkerWriter } from "../transactions/marker-writer.ts";
import { TopicDeletions } from "./topic-deletions.ts";
import { LostBrokers } from "./lost-brokers.ts";
import { HealthReporter, type HealthReporterOptions } from "./health-reporter.ts";
import { diskUseReporter } from "./disk-use.ts";
import { Identity } from "./identity.ts";
import { ControllerLink } from "./link.ts";
import { MetadataFollower } from "./metadata-follower.ts";
import { checkReachability } from "./reachability.ts";

const CONFIRM_TIMEOUT_MS = 10_000;
const FIND_OUTCOMES_TIMEOUT_MS = 10_000;
/** How long a broker that shuts down waits for the controllers to move its partition leaderships away. The wait is short because an answer
 * may never come: this node may itself be a controller that the quorum needs. */
const ANNOUNCE_MAX_MS = 3000;
/** Every transaction changes the metadata twice, and no decision waits for brokers to apply that. So it is reported only this often. */
const REPORT_MARKERS_MS = 100;
/** Limit on the stray logs (logs that belong to no topic) that are named in the warning. */
const STRAY_LOGS_LISTED_MAX = 20;

export interface MembershipOptions extends ControllerDirectoryOptions {
  readonly host: Host;
  readonly config: NodeConfig;
  readonly version: string;
  readonly logger: Logger;
  readonly timeouts: Timeouts;
  readonly directory: LogDirectory;
  /** The disk of `directory`. */
  readonly disk: HealthReporterOptions["disk"];
  readonly peers: HealthReporterOptions["peers"];
  readonly partitions: Partitions;
  /** The addresses at which this broker can be reached, for its registration. */
  endpoints(): pb.Endpoint[];
  /** The cluster to which the data directory belongs; null at the very first start. */
  readonly clusterId: string | null;
  /** Called for each change of the metadata, before the transaction markers in it are written. */
  onRolesTaken(change: ImageChange): void;
  onFatal(error: Error): void;
}

/**
 * The broker's membership in its cluster: it registers with the controllers, follows the cluster metadata, and applies it to the
 * partitions.
 */
export class Membership {
  /** The connection to the active controller, for the registration, heartbeats and commands. */
  readonly controllerLink: ControllerLink;
  readonly healthReporter: HealthReporter;
  /** Tracks brokers that have just died, so that metadata requests can wait for the new leaders. */
  readonly lostBrokers: LostBrokers;
  /** Writes the commit and abort markers of transactions to this broker's partitions. */
  readonly markers: MarkerWriter;
  /** Asks the controllers for the outcome of transactions whose end marker may be missing from a log. */
  readonly lostMarkers: LostMarkers;
  /** Resolves once the broker is registered, unfenced, and its partitions are open. */
  readonly ready: Promise<void>;
  readonly #options: MembershipOptions;
  readonly #identity: Identity;
  readonly #metadataFollower: MetadataFollower;
  readonly #deletions: TopicDeletions;
  readonly #applied: AppliedIndex;
  /** The index of the last change that the controllers may be waiting for this broker to apply. */
  #urgentIndex = 0;
  #reportedIndex = 0;
  #reportTimer: Timer | null = null;
  #isReady = false;
  #becomeReady: () => void = () => {};
  #shutdownAnnounced: Promise<void> | null = null;
  readonly #stop = new AbortController();
  #reachabilityCheck: Promise<void> = Promise.resolve();

  constructor(options: MembershipOptions) {
    const { host, config, nodeId, logger, timeouts, image, directory, partitions, onFatal } = options;
    const { clock } = host;
    this.#options = options;
    this.ready = new Promise((resolve) => (this.#becomeReady = resolve));
    this.lostBrokers = new LostBrokers(options);
    const identity = new Identity(options, directory, image);
    const applied = new AppliedIndex(timeouts, () => this.#onApplied());
    const controllers = new ControllerDirectory(options);
    const commonOptions = {
      clock,
      logger,
      applied,
      attributes: () => identity.attributes,
      candidates: () => controllers.candidates(),
      onRefused: (error: NetworkError) => onFatal(new Error(`The controllers refuse this node: ${error.message}`, { cause: error })),
      onFatal,
    };
    this.#identity = identity;
    this.#applied = applied;
    this.healthReporter = new HealthReporter({ ...options, clock, path: directory.path });
    this.controllerLink = new ControllerLink({
      ...commonOptions,
      nodeId,
      timeouts,
      heartbeatIntervalMs: config.brokerHeartbeatIntervalMs,
      sessionTimeoutMs: config.brokerSessionTimeoutMs,
      addressOf: (nodeId) => controllers.addressOf(nodeId),
      registration: () => identity.registration(options.endpoints()),
      lowSpace: () => {
        const { low, freeBytes, limitBytes } = directory.freeSpace;
        return low ? { freeBytes, limitBytes } : undefined;
      },
      health: this.healthReporter,
      diskUse: diskUseReporter(clock, options),
      onRegistered: (epoch) => this.#onRegistered(epoch),
      // If the image does not reach the committed index in time, the follower switches to another controller.
      onCommitted: (index) => this.#metadataFollower.onCommitted(index),
      onTransactionsEnded: (producerIds) => this.markers.onTransactionsEnded(producerIds),
    });
    this.#metadataFollower = new MetadataFollower({
      ...commonOptions,
      nodeId,
      image,
      roundTripMs: () => this.controllerLink.roundTripMs,
      applyToPartitions: (change) => this.#applyChange(change),
      onLeader: (leader, term) => {
        this.controllerLink.onControllerElected(leader, term);
        this.markers.onControllerElected(term);
      },
    });
    const confirmDeletion = (topicIds: Uint8Array[]): Promise<unknown> =>
      this.controllerLink.command("confirmDeletion", { topicIds }, CONFIRM_TIMEOUT_MS);
    const taskOptions = { nodeId, clock, logger, image, partitions };
    this.markers = new MarkerWriter({
      ...taskOptions,
      // `tellsNextLeader` promises that this broker repeats its confirmations if another controller is elected.
      confirm: (markers) => this.controllerLink.command("confirmMarkers", { markers, tellsNextLeader: true }, CONFIRM_TIMEOUT_MS),
    });
    this.lostMarkers = new LostMarkers({
      clock,
      logger,
      partitions,
      findOutcomes: (value) => this.controllerLink.command("findOutcomes", value, FIND_OUTCOMES_TIMEOUT_MS),
    });
    const { directoryId } = directory;
    this.#deletions = new TopicDeletions({ ...taskOptions, directoryId, confirm: confirmDeletion });
  }

  /** The attributes with which this broker identifies itself to the nodes that it dials. */
  get attributes(): Attributes {
    return this.#identity.attributes;
  }

  get isReady(): boolean {
    return this.#isReady;
  }

  /** Whether this broker is ready and not fenced now. `isReady` alone stays true when the broker is fenced later. */
  get isServing(): boolean {
    return this.#isReady && this.#self?.fenced === false;
  }

  /** Undefined unless the controllers have demoted this broker. */
  get demotion(): pb.Demotion | undefined {
    return this.#self?.demotion;
  }

  /** Why this broker is not a working member of its cluster; empty if it is. */
  get whyUnhealthy(): string[] {
    const { failures } = this.controllerLink;
    const unreachable = failures.length === 0 ? [] : [`no controller can be reached (${failures.join("; ")})`];
    if (this.controllerLink.brokerEpoch === null) return ["not registered with the controllers yet", ...unreachable];
    if (!this.#isReady) return ["registered, but not yet unfenced or its partitions are not open yet", ...unreachable];
    if (!this.isServing) return ["fenced: the controllers have heard nothing from it for too long", ...unreachable];
    return unreachable;
  }

  /** The reason that clients get while this broker is not ready. The text follows the name of the node, as in "Node 3 is starting". */
  get startingState(): string {
    return this.controllerLink.contact.lost
      ? "is starting, and cannot finish until it reaches an active controller (a majority of the controllers must run, so start those that are down)"
      : "is starting";
  }

  /** Whether another broker is alive and could take over the leadership of this broker's partitions. */
  get hasPeers(): boolean {
    const { image, nodeId } = this.#options;
    return [...image.brokers.values()].some((broker) => broker.nodeId !== nodeId && !broker.fenced && !broker.shuttingDown);
  }

  /**
   * This broker's own registration record; undefined while the image has none, or only that of an earlier incarnation (run of this
   * process).
   */
  get #self(): pb.BrokerRecord | undefined {
    const { image, nodeId } = this.#options;
    const self = image.brokers.get(nodeId);
    return self !== undefined && self.brokerEpoch === this.controllerLink.brokerEpoch ? self : undefined;
  }

  /**
   * Tells the controllers, once, that this broker is shutting down. Resolves when they have moved leadership away, or after 3 s and a few
   * round trips, or after half of the time that is left until the deadline. Never rejects.
   */
  announceShutdown(deadlineMs: number): Promise<void> {
    const { host, logger, nodeId } = this.#options;
    if (this.controllerLink.brokerEpoch === null) return Promise.resolve();
    const leftMs = Math.max(0, deadlineMs - host.clock.monotonicMs());
    const timeoutMs = Math.min(this.controllerLink.withRoundTrips(ANNOUNCE_MAX_MS), leftMs / 2);
    this.#shutdownAnnounced ??= this.controllerLink.command("shutdown", {}, timeoutMs).then(
      () => {},
      (error: unknown) =>
        logger.warn(
          { err: error },
          `Could not tell the controllers that broker ${nodeId} is shutting down. Its partitions get new leaders only once the controllers notice that it has stopped`,
        ),
    );
    return this.#shutdownAnnounced;
  }

  /** Joins the cluster in the background.
   * @param damaged the damaged logs that were found at startup */
  async join(damaged: pb.DamagedReplica[]): Promise<void> {
    this.#identity.damagedReplicas = damaged;
    // Records this run of the process (its incarnation) on disk, which must happen before the registration.
    await this.#identity.recordIncarnation();
    this.controllerLink.start();
    this.#metadataFollower.start();
  }

  /** Stops following the metadata. The link to the controllers stays open, to announce the shutdown. */
  async stopFollowing(): Promise<void> {
    this.#stop.abort(new Error("the broker is shutting down"));
    this.#reportTimer?.cancel();
    this.markers.close();
    this.lostMarkers.close();
    await Promise.all([this.#metadataFollower.close(), this.#deletions.close(), this.healthReporter.close(), this.#reachabilityCheck]);
  }

  async #applyChange(change: ImageChange): Promise<void> {
    const { image, config, directory, partitions } = this.#options;
    if (config.logJournalBytes > 0) void directory.useJournal(config.logJournalBytes);
    if (!hasOnlyMarkers(change)) this.#urgentIndex = image.index;
    const partitionsOpen = partitions.applyChange(change);
    // Idle partitions are not reviewed, so their next write would wait for the demoted broker.
    if ([...change.brokers].some((nodeId) => image.brokers.get(nodeId)?.demotion !== undefined))
      for (const { leader } of partitions.all()) leader?.checkLagAndDisk();
    this.healthReporter.logDemotion(this.demotion);
    this.#options.onRolesTaken(change);
    this.lostBrokers.onBrokersChanged(change.brokers);
    this.#deletions.removeDeletedTopics();
    this.markers.applyChange(change);
    await partitionsOpen;
  }

  #onRegistered(epoch: number): void {
    const { logger, nodeId } = this.#options;
    logger.info({ brokerEpoch: epoch }, `Broker ${nodeId} is registered with the controllers, in broker epoch ${epoch}`);
    this.#identity.onRegistered();
    this.#options.partitions.brokerEpoch = epoch;
    if (!this.#stop.signal.aborted) this.#deletions.removeDeletedTopics();
    this.#reportApplied();
    this.#onApplied();
  }

  /**
   * Called when more of the controllers' log is applied, and after the registration. Reports the applied index to the controllers, and
   * makes the broker ready once the metadata shows it as unfenced.
   */
  #onApplied(): void {
    if (this.#reportedIndex < this.#urgentIndex) this.#reportApplied();
    else if (this.#reportedIndex < this.#applied.value && !this.#stop.signal.aborted)
      this.#reportTimer ??= this.#options.host.clock.after(REPORT_MARKERS_MS, () => this.#reportApplied());
    const { nodeId, image, onFatal } = this.#options;
    const self = image.brokers.get(nodeId);
    const { brokerEpoch } = this.controllerLink;
    if (self === undefined || brokerEpoch === null) return;
    if (self.brokerEpoch > brokerEpoch) {
      const epochs = `its broker epoch is ${self.brokerEpoch}, that of this process ${brokerEpoch}`;
      return onFatal(new Error(`Another process has registered as node ${nodeId} (${epochs}): give one of them another node.id`));
    }
    // A lower broker epoch means that the image still has the registration of an earlier incarnation.
    if (this.#isReady || self.fenced || self.brokerEpoch < brokerEpoch) return;
    this.#isReady = true;
    this.#becomeReady();
    this.#reportStrays();
    this.#reachabilityCheck = checkReachability(this.#options, this.#stop.signal);
  }

  #reportApplied(): void {
    this.#reportTimer?.cancel();
    this.#reportTimer = null;
    this.#reportedIndex = this.#applied.value;
    // The index goes out on both connections: to the active controller, and to the controller that sends the metadata, which may be another
    // one.
    this.controllerLink.reportApplied();
    this.#metadataFollower.reportApplied();
  }

  /** Not before the metadata has this run's registration: a restarted controller first serves a checkpoint, which lacks newer topics. */
  #reportStrays(): void {
    const strays = this.#options.partitions.strayPartitions();
    if (strays.length === 0) return;
    const logs = strays.slice(0, STRAY_LOGS_LISTED_MAX).map(({ log }) => log.directory);
    this.#options.logger.warn(
      { count: strays.length, logs },
      `${strays.length} logs on the disk belong to no topic of this cluster; they are kept, but not served, and still take up disk space`,
    );
  }
}

function hasOnlyMarkers({ markers, topics, deleted, brokers, configs, access }: ImageChange): boolean {
  return markers.size > 0 && topics.size + deleted.size + brokers.size === 0 && !configs && !access;
}
