import type { ObjectStore } from "@ottla/host";
import { metadataVersions } from "@ottla/metadata";
import { assert, type Uuid } from "@ottla/protocol";
import { openObjectStore } from "@ottla/remote";
import type { ControllerOptions } from "./controller-options.ts";
import { directoryIdOf } from "./controller-directory.ts";
import type { ReplicaListener } from "./replica-options.ts";
import { Replica } from "./replica.ts";
import { Server } from "./server/server.ts";
import type { DigestMismatch } from "./state/digest.ts";
import { VoterReplacement } from "./cluster/voter-replacement.ts";

/** The components of a running controller. They are closed and opened again when the controller has to restart from its directory. */
export interface ControllerComponents {
  readonly directoryId: Uuid;
  /** The Raft node with its replicated state. */
  readonly replica: Replica;
  /** Serves the sessions of brokers. */
  readonly server: Server;
  /** Replaces the voter of a controller that has lost its directory. */
  readonly voterReplacement: VoterReplacement;
  readonly store: ObjectStore | null;
}

/**
 * The replica events that the controller handles, as in {@link ReplicaListener}. After `onOutdatedDirectory`, `onSnapshotReceived` and
 * `onDigestMismatch` the replica has stopped, and the components must be closed and reopened.
 * - `onOutdatedDirectory`: this controller lacks entries that it had acknowledged, because an old copy of its directory was restored.
 * - `onDigestMismatch`: the hash of the state differs from the hash that the leader has put into the log.
 */
export interface ComponentsListener extends Pick<ReplicaListener, "onCommitted" | "onOutdatedDirectory" | "onSnapshotReceived"> {
  /** All entries that were committed together have been passed to `onCommitted`. */
  onBatchCommitted(replica: Replica): void;
  /**
   * @param restoredFrom the directory of the checkpoint that the wrong state was restored from; null if the state was built from the log
   *   alone
   */
  onDigestMismatch(error: DigestMismatch, restoredFrom: string | null): void;
}

/**
 * Opens the components. They do nothing until the replica is started.
 * @param startup.badCheckpoint the directory of a checkpoint that led to a wrong state and must not be used (a controller keeps two), or
 *   null
 */
export async function openComponents(
  options: ControllerOptions,
  startup: { readonly clusterId: string | null; readonly badCheckpoint: string | null },
  listener: ComponentsListener,
): Promise<ControllerComponents> {
  const { host, config, nodeId, directory, logger } = options;
  const versions = options.metadataVersions ?? metadataVersions;
  const directoryId = await directoryIdOf(host, directory);
  let opened: ControllerComponents | null = null;
  const components = (): ControllerComponents => {
    assert(opened !== null, "the replica reported an event before it was opened");
    return opened;
  };
  const store = openObjectStore(host, config.remoteStorageUrl);
  const replica = await Replica.open(
    {
      host,
      config,
      nodeId,
      directory,
      logger,
      directoryId,
      ...startup,
      metadataVersions: versions,
      onFatal: (error) => options.onFatal(error),
      nodeAddress: () => options.nodeAddress(),
      whyNotFound: options.whyNotFound,
      dial: (...parameters) => options.dial(...parameters),
    },
    {
      onCommitted: (index, term, records, changes) => {
        listener.onCommitted(index, term, records, changes);
        components().server.onCommitted(index, records, changes);
      },
      onBatchCommitted: () => {
        components().server.onBatchCommitted();
        listener.onBatchCommitted(components().replica);
      },
      onLeadershipGained: () => components().server.onLeadershipGained(),
      onLeadershipLost: () => components().server.onLeadershipLost(),
      onOtherLeader: () => components().server.onOtherLeader(),
      onDigestMismatch: (error) => listener.onDigestMismatch(error, components().replica.restoredFrom),
      onOutdatedDirectory: (suspension) => listener.onOutdatedDirectory(suspension),
      onSnapshotReceived: (index) => listener.onSnapshotReceived(index),
    },
  ).catch((error: unknown) => {
    store?.close();
    throw error;
  });
  const server = new Server({ host, logger, config, nodeId, metadataVersions: versions, store }, replica);
  opened = { directoryId, replica, server, store, voterReplacement: new VoterReplacement(host.clock, logger, replica) };
  return opened;
}

export async function closeComponents({ replica, server, voterReplacement, store }: ControllerComponents): Promise<void> {
  voterReplacement.close();
  server.close();
  store?.close();
  await replica.close();
}

/** Whether the configuration names other controllers, from which this one could recover lost state. */
export function hasOtherControllers({ config, nodeId }: ControllerOptions): boolean {
  return config.controllerQuorumBootstrapServers.length > 0 || config.controllerQuorumVoters.some((voter) => voter.nodeId !== nodeId);
}

/** Checks the controller against the cluster id in the node's data directory (`options.clusterId`), if that has one:
 * - If the controller's log is empty, its state is lost, so there must be other controllers to copy the state from.
 * - If the controller's state has a cluster id, it must be the same one.
 * @returns the error, or null if both checks pass */
export function clusterMismatch(options: ControllerOptions, { clusterId, isEmpty }: Replica): Error | null {
  const { clusterId: expected, directory } = options;
  const expectedId = typeof expected === "string" ? expected : null;
  if (expectedId !== null && isEmpty && !hasOtherControllers(options))
    return new Error(
      `Cannot start the controller: the data directory belongs to a cluster, ${expectedId}, but the controller's log in ${directory} is empty; if other nodes are controllers of that cluster, name them in controller.quorum.bootstrap.servers, else restore the controller's directory from a copy`,
    );
  if (clusterId === null) return null;
  if (expectedId !== null && expectedId !== clusterId)
    return new Error(
      `Cannot run the controller in ${directory}: it belongs to cluster ${clusterId}, but the data directory belongs to cluster ${expectedId}; restore the matching directory from a copy`,
    );
  return null;
}
