import { delay } from "@ottla/host";
import type { Fault, FaultContext } from "./fault.ts";

/** Faults of the links between machines. */
export const networkFaults = {
  /** Cuts the node off from all other nodes, and in half of the cases from the clients too. */
  async isolate({ node, forMs }, { cluster, clock, clients, random }) {
    const { hostName } = cluster.machine(node);
    const others = cluster.machines.map((machine) => machine.hostName).filter((name) => name !== hostName);
    const peers = random.below(2) === 0 ? [...others, ...clients] : others;
    await cutFor(
      cluster,
      clock,
      forMs,
      peers.flatMap(
        (peer) =>
          [
            [hostName, peer],
            [peer, hostName],
          ] as const,
      ),
    );
  },
  /** The node receives nothing from the other nodes, but can still send. */
  async "cut towards"({ node, forMs }, { cluster, clock }) {
    const { hostName } = cluster.machine(node);
    const others = cluster.machines.filter((machine) => machine.nodeId !== node);
    await cutFor(
      cluster,
      clock,
      forMs,
      others.map((other) => [other.hostName, hostName] as const),
    );
  },
  /** The other nodes receive nothing from the node, but can still send to it. */
  async "cut from"({ node, forMs }, { cluster, clock }) {
    const { hostName } = cluster.machine(node);
    const others = cluster.machines.filter((machine) => machine.nodeId !== node);
    await cutFor(
      cluster,
      clock,
      forMs,
      others.map((other) => [hostName, other.hostName] as const),
    );
  },
  async "cut between"({ node, other, forMs }, { cluster, clock }) {
    if (node === other) return;
    const [one, two] = [cluster.machine(node).hostName, cluster.machine(other).hostName];
    await cutFor(cluster, clock, forMs, [
      [one, two],
      [two, one],
    ]);
  },
  /** The link between two nodes goes down and comes back repeatedly. */
  async flap({ node, other, forMs }, { cluster, clock, random }) {
    if (node === other) return;
    const [one, two] = [cluster.machine(node).hostName, cluster.machine(other).hostName];
    for (let spentMs = 0; spentMs < forMs;) {
      const [downMs, upMs] = [100 + random.below(1500), 100 + random.below(1500)];
      await cutFor(cluster, clock, downMs, [
        [one, two],
        [two, one],
      ]);
      await delay(clock, upMs);
      spentMs += downMs + upMs;
    }
  },
  /** Breaks all connections between the node and one peer: the other node or a client. */
  async reset({ node, other }, { cluster, random, clients }) {
    // The other node is listed twice, so that it is drawn twice as often as each client.
    const peers = [...clients, cluster.machine(other).hostName, cluster.machine(other).hostName];
    const peer = peers[random.below(peers.length)];
    const { hostName } = cluster.machine(node);
    if (peer !== undefined && peer !== hostName) cluster.links.reset(hostName, peer);
  },
  async delay({ node, forMs }, { cluster, clock, random }) {
    const { hostName } = cluster.machine(node);
    const slowMs = [5, 50, 200, 600][random.below(4)] ?? 5;
    const others = cluster.machines.filter((machine) => machine.nodeId !== node);
    const set = (ms: number): void => {
      for (const other of others) {
        cluster.links.slow(hostName, other.hostName, ms);
        cluster.links.slow(other.hostName, hostName, ms);
      }
    };
    set(slowMs);
    await delay(clock, forMs);
    set(0);
    // The fault is over only when the frames that were sent over the slow links have arrived.
    await delay(clock, slowMs);
  },
} satisfies Record<string, (fault: Fault, context: FaultContext) => Promise<void>>;

/** Cuts the links in the given directions for a time. */
async function cutFor(
  { links }: FaultContext["cluster"],
  clock: FaultContext["clock"],
  forMs: number,
  directions: readonly (readonly [from: string, to: string])[],
): Promise<void> {
  for (const [from, to] of directions) links.cut(from, to);
  await delay(clock, forMs);
  for (const [from, to] of directions) links.restore(from, to);
}
