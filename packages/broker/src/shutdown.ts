import type { Clock, Logger } from "@ottla/host";
import type { LogDirectory } from "@ottla/log";
import { ProtocolError } from "@ottla/protocol";
import type { Membership } from "./membership/membership.ts";
import type { ClientConnections } from "./clients/client-connections.ts";
import { doneWithin } from "./done-within.ts";
import type { Compactor } from "./partition/cleanup/compactor.ts";
import type { Partitions } from "./partition/partitions.ts";
import type { Retention } from "./partition/cleanup/retention.ts";
import type { RemoteStorage } from "./remote/remote-storage.ts";
import type { Replication } from "./replication/replication.ts";
import type { RetentionHolds } from "./share-groups/retention/retention-holds.ts";
import type { ShareGroups } from "./share-groups/share-groups.ts";
import type { Tiering } from "./tiered/tiering.ts";
import type { Timeouts } from "./timeouts.ts";

/**
 * Requests in flight may not use all of the time until the deadline. This fraction of the time, but no more than {@link CLOSING_MAX_MS}, is
 * reserved for telling the controllers and closing the logs.
 */
const CLOSING_FRACTION = 0.1;
const CLOSING_MAX_MS = 2000;

export interface ShutdownComponents {
  readonly clock: Clock;
  readonly logger: Logger;
  /** The monotonic time by which the broker has to stop. */
  readonly deadlineMs: number;
  readonly clients: ClientConnections;
  readonly shareGroups: ShareGroups;
  /** Registers the broker with the controllers and follows the cluster metadata. */
  readonly membership: Membership;
  readonly retention: Retention;
  readonly retentionHolds: RetentionHolds;
  readonly compactor: Compactor;
  readonly remoteStorage: RemoteStorage | null;
  readonly tiering: Tiering;
  readonly replication: Replication;
  readonly partitions: Partitions;
  readonly directory: LogDirectory;
  /** The timers of requests. */
  readonly timeouts: Timeouts;
  /** Whether the broker has had a fatal error. */
  hasFailed(): boolean;
}

/**
 * Stops a broker gracefully: answers the requests in flight, tells the controllers, then closes the logs. After a fatal error it only
 * closes the logs.
 */
export async function shutDown(components: ShutdownComponents): Promise<void> {
  const {
    clock,
    logger,
    deadlineMs,
    clients,
    shareGroups,
    membership,
    retention,
    retentionHolds,
    compactor,
    remoteStorage,
    tiering,
    replication,
    partitions,
    directory,
    timeouts,
    hasFailed,
  } = components;
  const { controllerLink } = membership;
  if (!hasFailed()) {
    const leftMs = Math.max(0, deadlineMs - clock.monotonicMs());
    const answeringMs = leftMs - Math.min(CLOSING_MAX_MS, leftMs * CLOSING_FRACTION);
    if (!(await doneWithin(clock, answeringMs, clients.drain())))
      logger.warn(
        { answeringMs },
        "Some requests were not answered before the broker stopped; raise shutdown.timeout.ms to give them longer",
      );
    await membership.announceShutdown(deadlineMs);
  } else {
    // End the session with the controllers first, so that other brokers take over at once. A broken disk may delay the steps below.
    await controllerLink.close();
  }
  clients.close();
  shareGroups.close();
  retentionHolds.close();
  await Promise.all([
    retention.stop(),
    compactor.stop(),
    tiering.stop(),
    remoteStorage?.close(),
    membership.stopFollowing(),
    replication.close(),
  ]);
  await partitions.close(
    new ProtocolError("NOT_LEADER_OR_FOLLOWER", "This broker is shutting down: refresh the metadata and ask the new leader"),
  );
  // A process that never registered keeps the broker epoch of the previous clean shutdown, if there was one.
  const brokerEpoch = controllerLink.brokerEpoch ?? directory.cleanShutdown?.brokerEpoch;
  await controllerLink.close();
  timeouts.close();
  // After a failure the logs may be incomplete. The clean-shutdown marker is then not written, so that the next start checks them.
  if (hasFailed() || brokerEpoch === undefined) await directory.close();
  else await directory.close({ brokerEpoch });
}
