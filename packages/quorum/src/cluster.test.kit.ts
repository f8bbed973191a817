import { memoryHost, type LinkProfile, type MemoryHost, type NetworkFault, type Session } from "@ottla/host";
import { services, type Uuid } from "@ottla/protocol";
import { expect } from "vitest";
import type { Quorum } from "./index.ts";
import { Follower } from "./listener.test.kit.ts";
import type { QuorumOptions } from "./options.ts";
import { openQuorum } from "./quorum.test.kit.ts";

export const fiveVoters = [1, 2, 3, 4, 5].map((nodeId) => ({
  nodeId,
  directoryId: `0${nodeId}`.repeat(16) as Uuid,
  address: { host: `node${nodeId}`, port: 9095 },
}));
export const voters = fiveVoters.slice(0, 3);

export interface Node {
  host: MemoryHost;
  quorum: Quorum;
  state: Follower;
  /** All sessions that the node has dialled. */
  sessions: Session[];
}

export async function begin(host: MemoryHost, nodeId: number, options: Partial<QuorumOptions> = {}): Promise<Node> {
  const own = fiveVoters.find((voter) => voter.nodeId === nodeId);
  if (own === undefined) throw new Error(`no voter ${nodeId}`);
  const { directoryId } = own;
  const state = new Follower(options.restored?.applied.index ?? 0);
  const sessions: Session[] = [];
  const quorum = await host.clock.run(
    openQuorum(host, state, {
      nodeId,
      directoryId,
      address: own.address,
      listed: voters,
      onFatal: (error) => {
        throw error;
      },
      dial: async ({ address }, service, attributes, signal, onProgress) => {
        const session = await host.network.dial(address, service, { attributes, maxFrameBytes: 64 << 20, signal, onProgress });
        sessions.push(session);
        return session;
      },
      ...options,
    }),
  );
  await host.network.listen(own.address, [{ name: services.raft, accept: (session) => quorum.accept(session) }], {
    maxFrameBytes: 64 << 20,
    maxSessions: 10,
  });
  quorum.start();
  return { host, quorum, state, sessions };
}

interface ClusterOptions {
  readonly seed?: number;
  /** The link between each two nodes. */
  readonly link?: LinkProfile;
  readonly options?: Partial<QuorumOptions>;
}

export const faultOf = ({ roundTripMs, bytesPerSecond }: LinkProfile): NetworkFault => ({ delayMs: roundTripMs / 2, bytesPerSecond });

export async function cluster(listed = voters, { seed = 7, link, options }: ClusterOptions = {}): Promise<Node[]> {
  const first = memoryHost({ seed, hostName: "node1" });
  const hosts = [
    first,
    ...listed.slice(1).map(({ address }, i) => memoryHost({ seed: seed + 1 + i, hostName: address.host, beside: first })),
  ];
  const nodes: Node[] = [];
  for (const [i, host] of hosts.entries()) {
    if (link !== undefined) host.network.setFault(faultOf(link));
    await host.disk.makeDirectory("/data");
    await host.disk.syncDirectory("/");
    nodes.push(await begin(host, i + 1, { listed, ...options }));
  }
  return nodes;
}

export const alive = (nodes: Node[]): Node[] => nodes.filter(({ host }) => !host.crashed);

export async function leaderOf(nodes: Node[]): Promise<Node> {
  const clock = alive(nodes)[0]?.host.clock;
  if (clock === undefined) throw new Error("nobody is alive");
  const leading = (): Node | undefined => alive(nodes).find(({ state }) => state.term !== null);
  await clock.runUntil(() => leading() !== undefined, 20_000);
  const leader = leading();
  if (leader === undefined) throw new Error("nobody leads");
  return leader;
}

export async function everywhere(nodes: Node[], texts: string[]): Promise<void> {
  const clock = alive(nodes)[0]?.host.clock;
  await clock?.runUntil(() => alive(nodes).every(({ state }) => state.texts.length >= texts.length), 20_000);
  for (const { state } of alive(nodes)) expect(state.texts).toEqual(texts);
}

export const propose = ({ quorum }: Node, text: string): number => quorum.propose(new TextEncoder().encode(text));
