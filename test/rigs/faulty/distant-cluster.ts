import { type ClusterOptions, ClusterProcesses, type Site } from "../cluster-processes.ts";
import { freePort } from "../ports.ts";
import { type LinkName, SlowLink } from "@ottla/testbed";

/**
 * Node processes that reach each other over slow links, while clients are near every node. Each node has one link, which carries all
 * connections that other nodes open to it. So the followers of a leader share the bandwidth of that leader's link.
 *
 * A link accepts connections for a dead node too, as a proxy does, so a killed node is noticed only by its silence.
 */
export class DistantCluster implements AsyncDisposable {
  readonly cluster: ClusterProcesses;
  /** By node id. */
  readonly links: ReadonlyMap<number, SlowLink>;

  private constructor(cluster: ClusterProcesses, links: ReadonlyMap<number, SlowLink>) {
    this.cluster = cluster;
    this.links = links;
  }

  /** Resolves once all nodes are ready. */
  static async start(name: LinkName, options: Omit<ClusterOptions, "site">): Promise<DistantCluster> {
    const links = new Map<number, SlowLink>();
    const site = async (nodeId: number): Promise<Site> => {
      const link = new SlowLink(name);
      links.set(nodeId, link);
      const node = await freePort();
      const advertisedNode = await link.relay({ to: node, port: await freePort() });
      return { host: "127.0.0.1", kafka: await freePort(), grpc: await freePort(), http: await freePort(), node, advertisedNode };
    };
    const rig = new DistantCluster(await ClusterProcesses.plan({ ...options, site }), links);
    // A node that is still starting could not be killed, so all starts are awaited even after one has failed.
    const starts = await Promise.allSettled(rig.cluster.nodeIds.map((nodeId) => rig.cluster.startNode(nodeId)));
    const failed = starts.find((start) => start.status === "rejected");
    if (failed === undefined) return rig;
    await rig[Symbol.asyncDispose]();
    throw failed.reason;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.cluster[Symbol.asyncDispose]();
    for (const link of this.links.values()) await link[Symbol.asyncDispose]();
  }
}
