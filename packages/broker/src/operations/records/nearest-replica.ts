import { RACK_AWARE_SELECTOR } from "@ottla/settings";
import type { Leader } from "../../partition/leader/leader.ts";
import { addressOf } from "../cluster/addresses.ts";
import type { Components } from "../components.ts";
import type { RequestContext } from "../context.ts";

/**
 * The follower from which a consumer in `rack` should read instead of from this leader. As with Kafka's RackAwareReplicaSelector, that is
 * the in-sync replica in that rack with the most records. -1 if the leader is in the same rack, or if no such replica has the offset.
 * @see KIP-392
 */
export function nearestReplica(
  components: Components<"config" | "image" | "nodeId">,
  context: RequestContext,
  leader: Leader,
  rack: string,
  offset: number,
): number {
  const { config, image } = components;
  if (rack === "" || rack === config.brokerRack || config.replicaSelectorClass !== RACK_AWARE_SELECTOR) return -1;
  let nearest = -1;
  let highestEndOffset = -1;
  for (const { nodeId, endOffset } of leader.inSync.followersServing(offset)) {
    const broker = image.brokers.get(nodeId);
    if (broker === undefined || broker.rack !== rack || broker.fenced || broker.shuttingDown || endOffset <= highestEndOffset) continue;
    // Skip a broker that lacks the listener through which this client is connected.
    if (addressOf(components, context, broker) === null) continue;
    nearest = nodeId;
    highestEndOffset = endOffset;
  }
  return nearest;
}
