import { rm } from "node:fs/promises";
import { join } from "node:path";
import { ClusterProcesses, type Site } from "../cluster-processes.ts";
import { freePort } from "../ports.ts";
import type { Edit } from "../../support/edited-source.ts";
import type { Need } from "../../fault/faults/fault.ts";
import { Builds } from "./builds.ts";
import { Disks } from "./disks.ts";
import { Memory } from "./memory.ts";
import { Network, nodePort } from "./network.ts";
import { Shim } from "./shim.ts";

/** Nodes 1 to so many, who are there from the beginning. */
export const founders = 3;
/** A further broker, and a further broker that can be a controller too. */
export const newBroker = 4;
export const newVoter = 5;

/** What a node may hold for its clients and its logs. */
export const memoryBudgets = { "queued.max.request.bytes": 16 << 20, "log.cache.bytes": 12 << 20 } as const;

export interface FaultyClusterOptions {
  readonly directory: string;
  /** Why this process does not live apart from others; null: it does. */
  readonly whyTogether: string | null;
  readonly env?: Readonly<Record<string, string>>;
  /** What the nodes' build lacks. */
  readonly sabotage: readonly Edit[];
  /** Told what this machine cannot do. */
  print(line: string): void;
}

const offers: Readonly<Record<Need, string>> = {
  network: "A network for each node",
  disks: "An ext4 image for each node",
  shim: "Shim",
  memory: "Memory cgroups",
};
/** What can be taken from nobody else only by who lives apart. */
const livingApart: ReadonlySet<Need> = new Set(["network", "disks"]);

interface Parts {
  readonly builds: Builds;
  readonly network: Network | null;
  readonly disks: Disks | null;
  readonly shim: Shim | null;
  readonly memory: Memory | null;
  readonly lacks: ReadonlyMap<Need, string>;
}

/** Where faults happen: three node processes, and, where the machine allows it, a network and a disk for each that can be made to fail. */
export class FaultyCluster implements AsyncDisposable {
  readonly cluster: ClusterProcesses;
  readonly builds: Builds;
  /** null: this machine gives none. */
  readonly network: Network | null;
  readonly disks: Disks | null;
  readonly shim: Shim | null;
  readonly memory: Memory | null;
  /** Why those that are null are not there. */
  readonly lacks: ReadonlyMap<Need, string>;

  private constructor(cluster: ClusterProcesses, parts: Parts) {
    this.cluster = cluster;
    this.builds = parts.builds;
    this.network = parts.network;
    this.disks = parts.disks;
    this.shim = parts.shim;
    this.memory = parts.memory;
    this.lacks = parts.lacks;
  }

  static async make({ directory, whyTogether, env, sabotage, print }: FaultyClusterOptions): Promise<FaultyCluster> {
    const builds = await Builds.make(sabotage);
    const lacks = new Map<Need, string>();
    const orNull = async <T>(need: Need, make: () => Promise<T>): Promise<T | null> => {
      try {
        if (whyTogether !== null && livingApart.has(need)) throw new Error(whyTogether);
        return await make();
      } catch (error) {
        const [why = ""] = (error instanceof Error ? error.message : String(error)).split("\n");
        lacks.set(need, why);
        print(`SKIPPED: ${offers[need]}: ${why}`);
        return null;
      }
    };
    const network = await orNull("network", () => Network.make());
    const disks = await orNull("disks", () => Disks.of(directory));
    const shim = await orNull("shim", () => Shim.make(join(directory, "shim")));
    const memory = await orNull("memory", () => Memory.make());
    // A node that joins, leaves and joins again lives where it lived before.
    const sites = new Map<number, Promise<Site>>();
    const makeSite = async (nodeId: number): Promise<Site> => ({
      ...(network ? { host: network.host(nodeId), kafka: 9092, grpc: 9093, http: 9094, node: nodePort } : await local()),
      through: [
        ...((await memory?.leg(nodeId)) ?? []),
        ...((await network?.leg(nodeId)) ?? []),
        ...((await shim?.through(nodeId)) ?? []),
        ...(nodeId === newVoter ? ["env", "OTTLA_PROCESS_ROLES=controller,broker"] : []),
      ],
      ...(disks ? { dataDir: await disks.make(nodeId) } : {}),
    });
    const cluster = await ClusterProcesses.plan({
      directory,
      nodes: founders,
      settings: {
        "log.segment.bytes": String(1 << 20),
        "log.retention.ms": "-1",
        "log.level": "info",
        "controller.log.checkpoint.records": "500",
        ...Object.fromEntries(Object.entries(memoryBudgets).map(([name, bytes]) => [name, String(bytes)])),
      },
      ...(env ? { env } : {}),
      launcher: (nodeId) => builds.launcher(nodeId),
      site: (nodeId) => {
        const site = sites.get(nodeId) ?? makeSite(nodeId);
        sites.set(nodeId, site);
        return site;
      },
    });
    const rig = new FaultyCluster(cluster, { builds, network, disks, shim, memory, lacks });
    try {
      await Promise.all(cluster.nodeIds.map((nodeId) => cluster.startNode(nodeId)));
      return rig;
    } catch (error) {
      await rig[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** Ends a node that was removed from the cluster; whoever joins in its place begins with an empty disk. */
  async leave(nodeId: number): Promise<void> {
    const dataDir = this.cluster.dataDir(nodeId);
    await this.cluster.stopNode(nodeId);
    await rm(dataDir, { recursive: true, force: true });
    this.cluster.forget(nodeId);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.cluster[Symbol.asyncDispose]();
    await this.disks?.[Symbol.asyncDispose]();
    await this.memory?.[Symbol.asyncDispose]();
    await this.builds[Symbol.asyncDispose]();
  }
}

async function local(): Promise<Site> {
  return { host: "127.0.0.1", kafka: await freePort(), grpc: await freePort(), http: await freePort(), node: await freePort() };
}
