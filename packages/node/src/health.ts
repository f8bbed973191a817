import type { Broker } from "@ottla/broker";
import type { Controller } from "@ottla/controller";
import type { Health } from "./http/http-listener.ts";

/**
 * The health of a node. A node is ready when its broker is; a node without a broker is ready when its controller belongs to a cluster that
 * has a leader. Until all listeners and roles have started no node is ready. `serving` means that the node answers requests; `ready` also
 * means that the replicas with which it started are in sync, and that its broker is not demoted.
 * @param broker null for a node without a broker, and while the broker starts
 */
export function healthOf(starting: boolean, controller: Controller | null, broker: Broker | null): Health {
  const problems = controller ? problemsOf(controller) : [];
  if (starting) return { live: true, serving: false, ready: false, reasons: ["This node is starting", ...problems] };
  // Differences between this node's settings and its cluster are only reported, and never affect readiness.
  const concerns = controller?.inspect() ? controller.status.concerns : [];
  const isHealthy = problems.length === 0;
  if (!broker) return { live: true, serving: isHealthy, ready: isHealthy, reasons: [...problems, ...concerns] };
  const { reasons, ...health } = broker.health;
  // A broker continues to serve its partitions while the controllers have no leader.
  return { ...health, reasons: [...reasons, ...problems, ...concerns] };
}

function problemsOf(controller: Controller): string[] {
  if (controller.inspect() === null) return ["the controller is rebuilding its state, or shutting down"];
  const { clusterId, leader, waitingFor } = controller.status;
  if (waitingFor.length > 0) return [...waitingFor];
  // A missing cluster id does not mean that the data directory is empty: a restarted controller may learn the id only from a leader.
  if (clusterId === null)
    return [
      leader === -1
        ? "the controllers have no leader yet; a majority of them must run and reach each other, so start those that are down"
        : "the controller has not received the cluster's metadata yet",
    ];
  return leader === -1 ? ["the controllers have no leader"] : [];
}
