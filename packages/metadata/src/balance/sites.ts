// What the placement of new replicas and the plan of a balance have in common.
import type { pb } from "@ottla/protocol";

/** Where a broker runs. An empty rack or machine is unknown, and counts as different from all others. */
export interface Site {
  readonly nodeId: number;
  readonly rack: string;
  /** The host that the broker advertises to gRPC clients. For a listener on all interfaces, that is the name of the machine. */
  readonly machine: string;
}

/** The first of the items with the least weights. Each weight breaks the ties of the one before. */
export function leastOf<Item>(items: readonly Item[], weigh: (item: Item) => readonly number[]): Item | undefined {
  let least: { readonly item: Item; readonly weights: readonly number[] } | undefined;
  for (const item of items) {
    const weights = weigh(item);
    const at = weights.findIndex((weight, index) => weight !== least?.weights[index]);
    if (!least || (weights[at] ?? 0) < (least.weights[at] ?? 0)) least = { item, weights };
  }
  return least?.item;
}

export function siteOf({ nodeId, rack, endpoints }: pb.BrokerRecord): Site {
  return { nodeId, rack, machine: endpoints.find(({ listener }) => listener === "GRPC")?.host ?? "" };
}

/** The brokers that may have replicas, ordered by node id. */
export function sitesOf(brokers: Iterable<pb.BrokerRecord>): Site[] {
  return [...brokers]
    .filter(({ draining }) => !draining)
    .map(siteOf)
    .sort((a, b) => a.nodeId - b.nodeId);
}

/** How bad a site is for a replica, from 0 to 3. To share a rack with another replica weighs more than to share a machine.
 * @param except one of `replicas` that does not count */
export function crowding({ rack, machine }: Site, replicas: readonly Site[], except?: Site): number {
  let sharesRack = false;
  let sharesMachine = false;
  for (const other of replicas) {
    if (other === except) continue;
    sharesRack ||= rack !== "" && other.rack === rack;
    sharesMachine ||= machine !== "" && other.machine === machine;
  }
  return (sharesRack ? 2 : 0) + (sharesMachine ? 1 : 0);
}
