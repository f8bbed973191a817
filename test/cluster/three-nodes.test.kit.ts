import type { Node, Settings } from "@ottla/node";
import { SimulatedNodes } from "../rigs/simulated-nodes.ts";
import { clientAddress } from "./protocol.test.kit.ts";

export const IDS = [1, 2, 3] as const;
/** About as long as it takes grpc-js to close a connection that does not respond. */
const PINGS_UNANSWERED_MS = 2300;
export const BOOTSTRAP = IDS.map(clientAddress);

/** Three machines on one simulated network, a fourth for programs, and a node started on each of the three.
 * @param settings further settings of every node
 * @param settingsOf those of one node */
export async function cluster(settings: Settings = {}, settingsOf: (nodeId: number) => Settings = () => ({})) {
  const nodes = new SimulatedNodes(1);
  const { clock, program, running } = nodes;
  const hosts = () => IDS.map((id) => nodes.host(id));
  const start = (nodeId: number): Promise<void> => nodes.starting([nodeId], IDS, { ...settings, ...settingsOf(nodeId) });
  await clock.run(Promise.all(IDS.map(start)));
  const ottla = nodes.client(BOOTSTRAP);
  return {
    clock,
    ottla,
    program,
    start,
    stop: async (nodeId: number) => running.get(nodeId)?.close(),
    kill: (nodeId: number) => nodes.kill(nodeId),
    /** The next start of this node, which must have ended, finds an empty disk. */
    replaceDisk: (nodeId: number) => nodes.lose(nodeId),
    /**
     * Nothing passes to or from it any more. The connections that there are break when their pings have stayed unanswered for long enough.
     */
    cutOff(nodeId: number): void {
      const host = nodes.host(nodeId);
      host.network.setFault({ stalled: true });
      for (const other of [program, ...hosts()]) if (other !== host) other.network.setFault({ stalled: true }, `node-${nodeId}`);
      clock.after(PINGS_UNANSWERED_MS, () => host.network.reset());
    },
    /** Nothing passes between it and the other nodes any more. Programs still reach it. */
    separate(nodeId: number): void {
      for (const otherId of IDS) {
        if (otherId === nodeId) continue;
        nodes.host(otherId).network.setFault({ stalled: true }, `node-${nodeId}`);
        nodes.host(nodeId).network.setFault({ stalled: true }, `node-${otherId}`);
      }
    },
    heal(nodeId: number): void {
      nodes.host(nodeId).network.setFault({});
      for (const other of [program, ...hosts()]) other.network.setFault({}, `node-${nodeId}`);
    },
    /** Each sync takes so long from now on, and each message a millisecond. */
    slow(syncMs: number): void {
      for (const { disk, network } of hosts()) {
        disk.latencyMs = (operation) => (operation === "sync" ? syncMs : 0);
        network.setFault({ delayMs: 1 });
      }
    },
    health: () => [...running.values()].map(({ health }) => health.ready),
    host: (nodeId: number) => nodes.host(nodeId),
    node: (nodeId: number) => running.get(nodeId) as Node,
    isReady: (nodeId: number) => running.get(nodeId)?.health.ready === true,
    [Symbol.asyncDispose]: () => nodes[Symbol.asyncDispose](),
  };
}
