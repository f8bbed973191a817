import { join, resolve } from "node:path";
import { recoverController } from "@ottla/controller";
import { type Disk, nodeHost } from "@ottla/host";
import { readMetaProperties } from "@ottla/node";
import { formatAddress } from "@ottla/protocol";
import { loadNodeConfig, type NodeConfig } from "@ottla/settings";
import type { CommandContext } from "../invocation.ts";
import { createLogger } from "../log-lines.ts";
import { showJson } from "../output/show.ts";
import { lockDataDirectory } from "./data-directory.ts";
import { readValueFile } from "../text-files.ts";
import { parseSettingFlags } from "../setting-flags.ts";
import { nodeEnvironment } from "../security-flags.ts";

export interface QuorumRecoveryOptions {
  readonly dataDir?: string;
  readonly acceptLoss: boolean;
  readonly json: boolean;
}

export async function recoverQuorum(
  settings: readonly string[],
  options: QuorumRecoveryOptions,
  { terminal, env }: CommandContext,
): Promise<void> {
  const nodeEnv = nodeEnvironment(env);
  const given = { ...parseSettingFlags(settings), ...(options.dataDir === undefined ? {} : { "data.dir": options.dataDir }) };
  const initial = loadNodeConfig({ readFile: readValueFile, env: nodeEnv, flags: given });
  const dataDir = resolve(initial.config.dataDir);
  const host = nodeHost();
  const lock = await lockDataDirectory(host.disk, dataDir);
  try {
    const nodeId = await nodeIdOf(host.disk, dataDir);
    // Load the settings again, now with the node id that the data directory contains.
    const { config } = loadNodeConfig({ readFile: readValueFile, env: nodeEnv, flags: { ...given, "node.id": String(nodeId) } });
    const address = addressOf(config);
    const found = await recoverController({
      host,
      nodeId,
      directory: join(dataDir, "controller"),
      address,
      acceptLoss: options.acceptLoss,
      logger: createLogger(config, terminal),
    });
    if (options.json) return await showJson(terminal, { nodeId, address: formatAddress(address), ...found });
    const others = found.formerVoters.filter((voter) => voter !== nodeId);
    const lines = [
      `Node ${nodeId} is the only controller of cluster ${found.clusterId} now. Other nodes reach it at ${formatAddress(address)}.`,
      `It has kept the controllers' log up to entry ${found.keptIndex}; the last entry on its disk was ${found.lastIndex}.`,
      `Its previous controller directory is saved in ${found.aside}`,
      ...(others.length === 0
        ? []
        : [
            "Next steps:",
            `  1. Start node ${nodeId}.`,
            `  2. On each other controller node (${others.join(", ")}) that still has a data directory, remove <data.dir>/controller and nothing else, so that its records stay.`,
            `  3. Start the other nodes, and make them voters again: ottla controller add ${others.join(", then ottla controller add ")}`,
          ]),
    ];
    await terminal.write(`${lines.join("\n")}\n`);
  } finally {
    await lock.release();
  }
}

async function nodeIdOf(disk: Disk, dataDir: string): Promise<number> {
  const found = await readMetaProperties(disk, dataDir);
  if (!found) throw new Error(`Cannot tell to which node ${dataDir} belongs: it has no meta.properties`);
  return found.meta.nodeId;
}

/** The address at which other nodes reach this one: its advertised listener, or else its entry among the voters, or else its listener. */
function addressOf(config: NodeConfig): { host: string; port: number } {
  const own = config.controllerQuorumVoters.find((voter) => voter.nodeId === config.nodeId);
  const address = config.nodeAdvertisedListeners[0] ?? own?.address ?? config.nodeListeners[0];
  if (!address || address.port === 0)
    throw new Error(
      `Cannot tell at which address other nodes reach node ${config.nodeId}; give the settings with which it is started, such as --controller-quorum-voters ${config.nodeId}@host:9095`,
    );
  return address;
}
