import type { Metric, Network, ObjectStore, Service } from "@ottla/host";
import type { LogDirectory } from "@ottla/log";
import { type Acls, type BoundUsage, ClusterImage } from "@ottla/metadata";
import { ProtocolError, services, type Uuid } from "@ottla/protocol";
import { openObjectStore } from "@ottla/remote";
import { memoryBudget, replicasWithinMemory } from "@ottla/settings";
import { type AskBroker, createAskBroker } from "./ask-broker.ts";
import { brokerIdentity } from "./authentication/identity.ts";
import { Access } from "./access/access.ts";
import { AnonymousWatch } from "./access/anonymous-watch.ts";
import { lockoutWarning } from "./access/explain.ts";
import { firstUserWarning } from "./authentication/first-user.ts";
import { Membership } from "./membership/membership.ts";
import { measureSpace } from "./membership/measure-space.ts";
import { TimedDisk } from "./membership/timed-disk.ts";
import type { BrokerOptions } from "./broker-options.ts";
import { CatchingUp } from "./catching-up.ts";
import { Authentication } from "./authentication/authentication.ts";
import { ClientConnections } from "./clients/client-connections.ts";
import { ClientNetwork } from "./clients/grpc/client-network.ts";
import { type RelayedClient, relayedClientOf } from "./clients/grpc/relayed-client.ts";
import { neededTombstonesFrom } from "./membership/needed-tombstones.ts";
import { GroupLag } from "./metrics/group-lag.ts";
import { LagSampler } from "./metrics/lag-sampler.ts";
import { shareSamples } from "./metrics/share-samples.ts";
import { brokerSamples } from "./metrics/samples.ts";
import { openLogDirectory } from "./open-log-directory.ts";
import type { ComponentsWithoutBudgets } from "./operations/components.ts";
import { MemberConnections } from "./operations/groups/member-connections.ts";
import { MemberHeartbeats } from "./operations/groups/member-heartbeats.ts";
import { ProducerIds } from "./operations/transactions/producer-ids.ts";
import { BatchPreparation } from "./operations/records/batch-preparation.ts";
import { Compactor } from "./partition/cleanup/compactor.ts";
import type { Partition } from "./partition/partition.ts";
import { DEAD_LETTER_CLIENT_ID } from "./operations/topics/topic-clients.ts";
import { Partitions } from "./partition/partitions.ts";
import { ProducerLimit } from "./partition/producers/producer-limit.ts";
import { overriddenSettingWarnings } from "./partition/settings.ts";
import { Retention } from "./partition/cleanup/retention.ts";
import { stalledRetention } from "./partition/cleanup/stalled-retention.ts";
import { Refills } from "./remote/refill.ts";
import { RemoteStorage } from "./remote/remote-storage.ts";
import { Replication } from "./replication/replication.ts";
import { SchemaStore } from "./schemas/schema-store.ts";
import { ShareRecordReader } from "./share-groups/reading/record-reading.ts";
import { RetentionHolds } from "./share-groups/retention/retention-holds.ts";
import { ShareGroups } from "./share-groups/share-groups.ts";
import { shutDown } from "./shutdown.ts";
import { Tiering } from "./tiered/tiering.ts";
import { Timeouts } from "./timeouts.ts";
import type { MarkerWriter } from "./transactions/marker-writer.ts";
import { TransactionStarts } from "./operations/transactions/transaction-starts.ts";
import { ChangeReporter } from "./operations/audit/change-reporter.ts";

export interface BrokerInspection {
  /** Null until the broker is registered. */
  readonly brokerEpoch: number | null;
  readonly image: ClusterImage;
  readonly replicas: readonly Partition[];
  readonly shareGroups: Pick<ShareGroups, "all" | "observeLocks">;
  readonly retentionHolds: Pick<RetentionHolds, "beginCheck" | "heldFrom">;
  readonly markers: Pick<MarkerWriter, "delayMs">;
  readonly schemaValidation: Pick<BatchPreparation["schemaValidation"], "wasRegistered">;
}

export interface BrokerHealth {
  /** False after a fatal error. */
  readonly live: boolean;
  /** Whether the broker serves clients. */
  readonly serving: boolean;
  /**
   * Whether the broker serves clients, is not demoted, and the replicas that it had at its start are in sync. Only then is it safe to stop
   * another broker.
   */
  readonly ready: boolean;
  /** Why the broker is not ready, and any other problems that it has. */
  readonly reasons: string[];
}

/** One broker: holds the partitions that the controllers assign to it, and serves clients. */
export class Broker implements AsyncDisposable {
  /** Served to clients at grpc.listeners. */
  readonly services: readonly Service[];
  /** Served to other nodes at node.listeners. */
  readonly nodeServices: readonly Service[];
  /** Resolves once the broker is registered, unfenced, and its partitions are open. */
  readonly ready: Promise<void>;
  readonly authentication: Authentication;
  readonly schemas: SchemaStore;
  readonly changeReporter: ChangeReporter;
  readonly #options: BrokerOptions;
  readonly #image = new ClusterImage();
  readonly #timeouts: Timeouts;
  readonly #directory: LogDirectory;
  readonly #replication: Replication;
  readonly #partitions: Partitions;
  /** Registers with the controllers and applies their metadata to the partitions. */
  readonly #membership: Membership;
  readonly #retention: Retention;
  readonly #retentionHolds: RetentionHolds;
  readonly #compactor: Compactor;
  /** Null without an object store. */
  readonly #remoteStorage: RemoteStorage | null;
  readonly #tiering: Tiering;
  readonly #shareGroups: ShareGroups;
  /** Sends a request to any broker, this one included, as a client would. */
  readonly #askBroker: AskBroker;
  /**
   * Keeps {@link BrokerHealth.ready} false after the start, until the replicas and the controller in this process have caught up or the
   * wait times out.
   */
  readonly #catchingUp: CatchingUp;
  readonly #batchPreparation: BatchPreparation;
  readonly #clients: ClientConnections;
  readonly #groupLag: GroupLag;
  readonly #lagSampler: LagSampler;
  #failed: Error | null = null;
  #shuttingDown: Promise<void> | null = null;

  private constructor(options: BrokerOptions, disk: TimedDisk, directory: LogDirectory, store: ObjectStore | null) {
    const { host, config, nodeId, logger } = options;
    const { clock, codecs } = host;
    const timeouts = new Timeouts(clock);
    const image = this.#image;
    this.#options = options;
    this.#directory = directory;
    this.#timeouts = timeouts;
    this.#replication = this.#openReplication();
    this.#remoteStorage = store && this.#openRemoteStorage(store);
    this.#tiering = new Tiering({
      clock,
      logger,
      config,
      image,
      store,
      controllerLink: () => this.#membership.controllerLink,
      partitions: () => this.#partitions.all(),
    });
    this.#retentionHolds = new RetentionHolds({
      clock,
      logger,
      controllerLink: () => this.#membership.controllerLink,
      partitions: () => this.#partitions.all(),
    });
    this.#partitions = new Partitions(
      {
        nodeId,
        clock,
        disk,
        codecs,
        timeouts,
        directory,
        logger,
        producerExpirationMs: config.producerIdExpirationMs,
        producerLimit: new ProducerLimit({ clock, logger, config, memory: host.memory }),
        lagMaxMs: config.replicaLagTimeMaxMs,
        peers: this.#replication,
        backup: this.#remoteStorage,
        tiering: this.#tiering,
        shareHolds: this.#retentionHolds,
        refills: new Refills({
          host,
          image,
          store,
          downloadBytes: memoryBudget(config, "downloads"),
          controllerLink: () => this.#membership.controllerLink,
        }),
        // A new leader writes the transaction end markers that its log may have lost, for example in a power failure.
        onLeading: (leader) => void this.#membership.lostMarkers.writeMissing(leader),
      },
      config,
      image,
    );
    const anonymousWatch = new AnonymousWatch(config, logger);
    this.#membership = new Membership({
      ...options,
      timeouts,
      image,
      directory,
      disk,
      peers: this.#replication,
      partitions: this.#partitions,
      onRolesTaken: (change) => {
        if (change.access) this.authentication.onCredentialsChanged();
        this.#remoteStorage?.onImageChanged();
        anonymousWatch.check(image.acls);
      },
      onFatal: (error) => this.fail(error),
    });
    const { controllerLink } = this.#membership;
    const taskOptions = { nodeId, clock, logger, image, partitions: this.#partitions };
    this.schemas = new SchemaStore({ clock, image, controllerLink });
    this.changeReporter = new ChangeReporter({ clock, controllerLink, image, logger });
    this.#catchingUp = new CatchingUp({
      ...taskOptions,
      // The controller in this process has caught up once it has applied an entry that was committed after the process started. This
      // broker's registration is such an entry, and the broker epoch is its index in the controllers' log.
      whyControllerBehind: () => options.whyControllerBehind?.(this.#membership.controllerLink.brokerEpoch ?? 0) ?? null,
      timeoutMs: config.readySyncTimeoutMs,
    });
    this.ready = this.#membership.ready;
    void this.ready.then(() => this.#catchingUp.begin());
    void this.ready.then(() => {
      for (const text of [
        ...overriddenSettingWarnings(options.loaded, image),
        ...lockoutWarning(config, image.acls),
        ...firstUserWarning(config, image.credentials),
      ])
        logger.warn({}, text);
    });
    this.#groupLag = new GroupLag({ ...taskOptions, codecs, controllerLink }, config);
    this.#retention = new Retention(clock, this.#partitions, this.#tiering, config.logRetentionCheckIntervalMs, logger, {
      onCheck: () => this.#retentionHolds.beginCheck(),
      onDeleted: (partitions) => this.#shareGroups.onRecordsExpired(partitions),
    });
    this.#compactor = new Compactor({
      ...taskOptions,
      random: host.random,
      codecs,
      neededTombstonesFrom: (partition, signal) => neededTombstonesFrom({ controllerLink, logger }, partition, signal),
      memory: host.memory,
      defaultMapBytes: memoryBudget(config, "compactionMap"),
    });
    this.authentication = new Authentication({
      config,
      clock,
      random: host.random,
      deriveKey: host.deriveKey,
      clientWarnings: options.kafka.clientWarnings,
      credentials: () => image.credentials,
      readTokenKeys: options.readTokenKeys,
    });
    const brokerAsClient = { identity: brokerIdentity(nodeId), clientId: `broker-${nodeId}`, peer: `${host.network.hostName}:0` };
    this.#askBroker = createAskBroker(clock, () => this.networkFor(brokerAsClient), [services.produce, services.fetch]);
    this.#shareGroups = new ShareGroups({
      clock,
      codecs,
      config,
      image,
      controllerLink: this.#membership.controllerLink,
      logger,
      random: host.random,
      records: new ShareRecordReader({ clock, codecs }, memoryBudget(config, "shareBatches")),
      askBroker: createAskBroker(clock, () => this.networkFor({ ...brokerAsClient, clientId: DEAD_LETTER_CLIENT_ID })),
    });
    this.#lagSampler = new LagSampler({ ...taskOptions, controllerLink, askBroker: this.#askBroker });
    this.#batchPreparation = new BatchPreparation(
      { clock, codecs: options.host.codecs, logger, image, controllerLink },
      memoryBudget(config, "checkedBatch"),
    );
    // The last argument returns the cluster id or, in `notYet`, why this broker cannot serve clients.
    this.#clients = new ClientConnections(this.#operationComponents(disk), options.kafka, () =>
      this.#membership.isReady && image.clusterId !== null ? image.clusterId : { notYet: this.#membership.startingState },
    );
    void this.ready.then(() => {
      this.#clients.open();
      this.#lagSampler.start(config.groupLagSampleIntervalMs);
    });
    this.services = this.#clients.services;
    this.nodeServices = [this.#replication.service, ...this.#clients.relayedServices];
  }

  /** Opens the logs on the disk, then joins the cluster in the background: {@link ready} resolves when it has.
   * @throws DiskError, and errors of the log about files that it cannot use */
  static async start(options: BrokerOptions): Promise<Broker> {
    const { host, config } = options;
    const store = openObjectStore(host, config.remoteStorageUrl);
    // The directory is opened before the broker exists. Until then its fatal errors go straight to `onFatal`.
    let fail: (error: Error) => void = options.onFatal;
    const disk = new TimedDisk(host.disk, host.clock);
    const directory = await openLogDirectory(options, disk, (error) => fail(error));
    directory.startScrubbing();
    const broker = new Broker(options, disk, directory, store);
    fail = (error) => broker.fail(error);
    try {
      await broker.#membership.join(await broker.#partitions.openExisting());
    } catch (error) {
      await broker.shutdown();
      throw error;
    }
    return broker;
  }

  /** The ACLs in this broker's metadata image. */
  get acls(): Acls {
    return this.#image.acls;
  }

  /** The topic in this broker's metadata image; null if there is none. */
  topicLayout(name: string): { readonly id: Uuid; readonly partitionCount: number } | null {
    const topic = this.#image.topicByName(name);
    return topic === undefined ? null : { id: topic.id, partitionCount: topic.partitions.length };
  }

  /**
   * A network for an `@ottla/client` that works on behalf of `client`, such as a user of the HTTP API: every broker sees the identity of
   * `client`.
   */
  networkFor(client: RelayedClient): Network {
    const { nodeId, host, dialNode } = this.#options;
    return new ClientNetwork({
      nodeId,
      clock: host.clock,
      hostName: host.network.hostName,
      image: this.#image,
      ownServices: this.#clients.relayedServices,
      attributes: () => this.#membership.attributes,
      dialNode,
      client,
      // Whether the client's token has expired or its user was deleted.
      hasEnded: () => client.identity !== null && this.authentication.hasEnded({ identity: client.identity }),
    });
  }

  /** Charges the quota of a client of {@link networkFor} for processor time spent outside of its requests, for example to search records.
   * @returns for how many milliseconds the client should pause */
  countWork({ identity, clientId }: RelayedClient, ms: number): number {
    return this.#clients.countWork({ principal: identity?.principal ?? null, kafkaPrincipal: identity?.kafkaPrincipal, clientId }, ms);
  }

  /** Null until the first metadata have arrived from the controllers. */
  get clusterId(): string | null {
    return this.#image.clusterId;
  }

  get health(): BrokerHealth {
    const reasons: string[] = [];
    if (this.#failed !== null) reasons.push(this.#failed.message);
    if (this.#shuttingDown !== null) reasons.push("the broker is shutting down");
    reasons.push(...this.#membership.whyUnhealthy);
    const { low, freeBytes, limitBytes } = this.#directory.freeSpace;
    const serving = this.#failed === null && this.#shuttingDown === null && this.#membership.isServing;
    if (low)
      reasons.push(`writes are refused: ${freeBytes} bytes are free at ${this.#directory.path}, log.min.free.bytes requires ${limitBytes}`);
    if (low && this.#tiering.whyDiskFills !== null) reasons.push(this.#tiering.whyDiskFills);
    const { demotion } = this.#membership;
    if (demotion) reasons.push(`demoted: ${demotion.evidence}`);
    const ready = serving && this.#catchingUp.isWaitOver() && demotion === undefined;
    const behind = this.#catchingUp.whyBehind;
    if (serving && behind !== null) reasons.push(behind);
    return { live: this.#failed === null, serving, ready, reasons };
  }

  /** For tests and checkers. These are the live objects, not copies: do not change them. */
  inspect(): BrokerInspection {
    return {
      brokerEpoch: this.#membership.controllerLink.brokerEpoch,
      image: this.#image,
      replicas: this.#partitions.all(),
      shareGroups: this.#shareGroups,
      retentionHolds: this.#retentionHolds,
      markers: this.#membership.markers,
      schemaValidation: this.#batchPreparation.schemaValidation,
    };
  }

  /** The current values of this broker's metrics. */
  samples(): Metric[] {
    return [
      ...this.#clients.samples(),
      ...this.authentication.samples(),
      ...this.#tiering.samples(),
      ...this.#membership.healthReporter.samples(),
      ...shareSamples(this.#shareGroups.all(), this.#shareGroups.lostRecords.all()),
      ...brokerSamples({
        nodeId: this.#options.nodeId,
        config: this.#options.config,
        groupLag: this.#groupLag,
        partitions: this.#partitions,
        compaction: this.#compactor.counts,
        isReady: this.#membership.isReady,
        image: this.#image,
        directory: this.#directory,
        ...this.#clients.load,
      }),
    ];
  }

  /** What this broker has of everything that grows. */
  boundUsages(): BoundUsage[] {
    const { config, host } = this.#options;
    const replicas = this.#partitions.all();
    const { producerLimit } = this.#partitions;
    return [
      { name: "replicas", used: replicas.length, limit: replicasWithinMemory(config) },
      this.#shareGroups.usage,
      ...this.#groupLag.usages(),
      { name: "producer_states", used: producerLimit.states, limit: producerLimit.maxStates },
      { name: "aborted_transactions", used: producerLimit.aborted, limit: producerLimit.maxAborted },
      stalledRetention(replicas, this.#tiering, host.clock.wallMs()),
      this.#retentionHolds.usage,
    ];
  }

  /** Call this when the broker cannot continue. All waiting requests fail, and a later {@link shutdown} does not notify the controllers. */
  fail(error: Error): void {
    if (this.#failed !== null) return;
    this.#failed = error;
    this.#partitions.fail(
      new ProtocolError("KAFKA_STORAGE_ERROR", `The node is shutting down after an error: ${error.message}`, { cause: error }),
    );
    this.#options.onFatal(error);
  }

  /**
   * Hands the leadership of all partitions to other brokers, if there are any. This is the first step of a graceful stop. Clients are still
   * served meanwhile, so that this broker can name the new leaders to them.
   * @param deadlineMs monotonic time by which the whole stop must be done
   */
  async resign(deadlineMs: number): Promise<void> {
    if (this.#failed === null && this.#membership.hasPeers) await this.#membership.announceShutdown(deadlineMs);
  }

  /**
   * Stops the broker gracefully: it accepts no new requests, answers those in flight, tells the controllers, and marks the logs as cleanly
   * closed. Idempotent.
   * @param deadlineMs monotonic time by which all of this must be done; by default `shutdown.timeout.ms` from now
   */
  shutdown(deadlineMs = this.#options.host.clock.monotonicMs() + this.#options.config.shutdownTimeoutMs): Promise<void> {
    this.#catchingUp.stop();
    this.#lagSampler.stop();
    this.#shuttingDown ??= shutDown({
      clock: this.#options.host.clock,
      logger: this.#options.logger,
      deadlineMs,
      clients: this.#clients,
      shareGroups: this.#shareGroups,
      membership: this.#membership,
      retention: this.#retention,
      retentionHolds: this.#retentionHolds,
      compactor: this.#compactor,
      remoteStorage: this.#remoteStorage,
      tiering: this.#tiering,
      replication: this.#replication,
      partitions: this.#partitions,
      directory: this.#directory,
      timeouts: this.#timeouts,
      hasFailed: () => this.#failed !== null,
    });
    return this.#shuttingDown;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.shutdown();
  }

  #openReplication(): Replication {
    const { host, nodeId, logger } = this.#options;
    return new Replication({
      nodeId,
      clock: host.clock,
      logger,
      image: this.#image,
      find: (topicId, index) => this.#partitions.get(topicId, index),
      attributes: () => this.#membership.attributes,
      dialNode: (...to) => this.#options.dialNode(...to),
      controllersLost: () => this.#membership.controllerLink.contact.lost,
      alterPartitions: (value, timeoutMs) => this.#membership.controllerLink.command("alterPartitions", value, timeoutMs),
      reportTruncations: (value, timeoutMs) => this.#membership.controllerLink.command("reportTruncations", value, timeoutMs),
    });
  }

  #openRemoteStorage(store: ObjectStore): RemoteStorage {
    const { host, config, nodeId, logger } = this.#options;
    return new RemoteStorage({
      nodeId,
      store,
      config,
      clock: host.clock,
      random: host.random,
      codecs: host.codecs,
      logger,
      image: this.#image,
      partitions: { get: (topicId, index) => this.#partitions.get(topicId, index), all: () => this.#partitions.all() },
      controllerLink: () => this.#membership.controllerLink,
    });
  }

  /** The components that request handlers use. */
  #operationComponents(disk: TimedDisk): ComponentsWithoutBudgets {
    const { host, config, loaded, nodeId, logger } = this.#options;
    const { clock, codecs, random } = host;
    const { controllerLink, lostBrokers } = this.#membership;
    return {
      nodeId,
      config,
      loaded,
      clock,
      random,
      codecs,
      logger,
      logLevel: this.#options.logLevel,
      timeouts: this.#timeouts,
      image: this.#image,
      directory: this.#directory,
      diskSpace: () => measureSpace(disk, clock, this.#directory),
      diskWaitMs: () => Math.max(disk.waitMs, disk.spaceWaitMs),
      certificateEndsMs: () => this.#options.certificateEndsMs?.() ?? null,
      nearLimits: () => this.#options.nearLimits?.() ?? [],
      partitions: this.#partitions,
      controllerLink,
      lostBrokers,
      producerIds: new ProducerIds(controllerLink),
      batchPreparation: this.#batchPreparation,
      heartbeats: new MemberHeartbeats(clock, this.#timeouts, controllerLink),
      shareGroups: this.#shareGroups,
      retentionHolds: this.#retentionHolds,
      lagSampler: this.#lagSampler,
      askBroker: this.#askBroker,
      askBrokerAs: (client) => createAskBroker(clock, () => this.networkFor(relayedClientOf(client))),
      transactionStarts: new TransactionStarts(),
      memberConnections: new MemberConnections(),
      markers: this.#membership.markers,
      authentication: this.authentication,
      access: new Access({ config, image: this.#image, clock, logger, onDenied: (denial) => this.changeReporter.onDenied(denial) }),
      changeReporter: this.changeReporter,
    };
  }
}
