import { delay } from "@ottla/host";
import type { Fault, FaultContext } from "./fault.ts";

/** Faults of the links between machines. */
export const networkFaults = {
  /** Cuts the node off from all other nodes, and in half of the cases from the clients too. */
  async isolate({ node, forMs }, context) {
    const { hostName, others } = hostNames(context, node);
    const peers = context.random.below(2) === 0 ? [...others, ...context.clients] : others;
    const directions = peers.flatMap((peer) => bothWays(hostName, peer));
    await cutFor(context, forMs, directions);
  },
  /** The node receives nothing from the other nodes, but can still send. */
  async "cut towards"({ node, forMs }, context) {
    const { hostName, others } = hostNames(context, node);
    const directions = others.map((other): Direction => [other, hostName]);
    await cutFor(context, forMs, directions);
  },
  /** The other nodes receive nothing from the node, but can still send to it. */
  async "cut from"({ node, forMs }, context) {
    const { hostName, others } = hostNames(context, node);
    const directions = others.map((other): Direction => [hostName, other]);
    await cutFor(context, forMs, directions);
  },
  async "cut between"({ node, other, forMs }, context) {
    if (node === other) return;
    const { cluster } = context;
    await cutFor(context, forMs, bothWays(cluster.machine(node).hostName, cluster.machine(other).hostName));
  },
  /** The link between two nodes goes down and comes back repeatedly. */
  async flap({ node, other, forMs }, context) {
    if (node === other) return;
    const { cluster, clock, random } = context;
    const directions = bothWays(cluster.machine(node).hostName, cluster.machine(other).hostName);
    for (let spentMs = 0; spentMs < forMs;) {
      const [downMs, upMs] = [100 + random.below(1500), 100 + random.below(1500)];
      await cutFor(context, downMs, directions);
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

type Direction = readonly [from: string, to: string];

function bothWays(one: string, other: string): Direction[] {
  return [
    [one, other],
    [other, one],
  ];
}

function hostNames({ cluster }: FaultContext, node: number): { hostName: string; others: string[] } {
  const { hostName } = cluster.machine(node);
  return { hostName, others: cluster.machines.map((machine) => machine.hostName).filter((name) => name !== hostName) };
}

/** Cuts the links in the given directions for a time. */
async function cutFor({ cluster: { links }, clock }: FaultContext, forMs: number, directions: readonly Direction[]): Promise<void> {
  for (const [from, to] of directions) links.cut(from, to);
  await delay(clock, forMs);
  for (const [from, to] of directions) links.restore(from, to);
}
