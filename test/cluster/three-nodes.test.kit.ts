import { Ottla } from "@ottla/client";
import { memoryHost, type MemoryHost, silentLogger } from "@ottla/host";
import { Node } from "@ottla/node";
import { clientAddress, listenersOf } from "./protocol.test.kit.ts";

export const IDS = [1, 2, 3] as const;
const VOTERS = IDS.map((id) => `${id}@node-${id}:9095`).join(",");
/** About as long as it takes grpc-js to give up a connection. */
const PINGS_UNANSWERED_MS = 2300;
export const BOOTSTRAP = IDS.map(clientAddress);

type Settings = Readonly<Record<string, string | number>>;

/** Three machines on one simulated network, a fourth for programs, and a node started on each of the three.
 * @param settings further settings of every node
 * @param settingsOf those of one node */
export async function cluster(settings: Settings = {}, settingsOf: (nodeId: number) => Settings = () => ({})) {
  const program = memoryHost({ seed: 9, hostName: "program" });
  const { clock } = program;
  const hosts = new Map(IDS.map((id) => [id as number, memoryHost({ seed: id, beside: program, hostName: `node-${id}` })]));
  const nodes = new Map<number, Node>();
  const start = async (nodeId: number): Promise<void> => {
    const host = hosts.get(nodeId) as MemoryHost;
    const config = {
      "node.id": nodeId,
      "data.dir": "/data",
      "controller.quorum.voters": VOTERS,
      ...listenersOf(nodeId),
      // The default, for three nodes in each test, makes V8 collect the whole heap every few tests.
      "log.cache.bytes": 1 << 20,
      ...settings,
      ...settingsOf(nodeId),
    };
    nodes.set(nodeId, await Node.start({ host, config, logger: silentLogger }));
  };
  await clock.run(Promise.all(IDS.map(start)));
  const ottla = new Ottla({ bootstrap: BOOTSTRAP, host: program });
  return {
    clock,
    ottla,
    program,
    start,
    stop: async (nodeId: number) => nodes.get(nodeId)?.close(),
    kill(nodeId: number): void {
      const host = hosts.get(nodeId) as MemoryHost;
      host.kill();
      nodes.delete(nodeId);
      hosts.set(nodeId, host.restart());
    },
    /** The next start of this node, which must have ended, finds an empty disk. */
    replaceDisk(nodeId: number): void {
      hosts.set(nodeId, memoryHost({ seed: nodeId + 100, beside: program, hostName: `node-${nodeId}` }));
    },
    /**
     * Nothing passes to or from it any more. The connections that there are break when their pings have stayed unanswered for long enough.
     */
    cutOff(nodeId: number): void {
      const host = hosts.get(nodeId) as MemoryHost;
      host.network.setFault({ stalled: true });
      for (const other of [program, ...hosts.values()]) if (other !== host) other.network.setFault({ stalled: true }, `node-${nodeId}`);
      clock.after(PINGS_UNANSWERED_MS, () => host.network.reset());
    },
    /** Nothing passes between it and the other nodes any more. Programs still reach it. */
    separate(nodeId: number): void {
      for (const [otherId, other] of hosts) {
        if (otherId === nodeId) continue;
        other.network.setFault({ stalled: true }, `node-${nodeId}`);
        hosts.get(nodeId)?.network.setFault({ stalled: true }, `node-${otherId}`);
      }
    },
    heal(nodeId: number): void {
      hosts.get(nodeId)?.network.setFault({});
      for (const other of [program, ...hosts.values()]) other.network.setFault({}, `node-${nodeId}`);
    },
    /** Each sync takes so long from now on, and each message a millisecond. */
    slow(syncMs: number): void {
      for (const { disk, network } of hosts.values()) {
        disk.latencyMs = (operation) => (operation === "sync" ? syncMs : 0);
        network.setFault({ delayMs: 1 });
      }
    },
    health: () => [...nodes.values()].map(({ health }) => health.ready),
    node: (nodeId: number) => nodes.get(nodeId) as Node,
    isReady: (nodeId: number) => nodes.get(nodeId)?.health.ready === true,
    async [Symbol.asyncDispose]() {
      await clock.run(ottla.close());
      await clock.run(Promise.all([...nodes.values()].map((node) => node.close())));
    },
  };
}
