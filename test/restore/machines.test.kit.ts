import { restoreCluster, type RestoreOptions } from "@ottla/node";
import { SimulatedNodes } from "../rigs/simulated-nodes.ts";

export const SOURCE = "memory://source";

/** Simulated machines on which clusters are restored from their backups. */
export class Machines extends SimulatedNodes {
  restoreOptions(options: Partial<RestoreOptions> = {}): RestoreOptions {
    const { nodeId = 1 } = options;
    const address = { host: `node-${nodeId}`, port: 9095 };
    return { host: this.host(nodeId), from: SOURCE, dataDir: "/data", nodeId, address, voters: [nodeId], ...options };
  }

  restore(options: Partial<RestoreOptions> = {}): ReturnType<typeof restoreCluster> {
    return this.clock.run(restoreCluster(this.restoreOptions(options)));
  }

  /** The committed records of a topic, as "offset=value". */
  async read(topic: string, ottla = this.client()): Promise<string[]> {
    const consumer = ottla.consumer({ assign: [{ topic, offset: "beginning" }], until: "end" });
    const found: string[] = [];
    await this.clock.run(consumer.run({ eachRecord: ({ offset, value }) => void found.push(`${offset}=${String(value).trim()}`) }));
    await this.clock.run(consumer.close());
    return found;
  }
}
