import { resolve } from "node:path";
import { silentLogger } from "@ottla/host";
import type { RestoredCluster } from "@ottla/node";
import { shellQuote } from "@ottla/protocol";
import type { PointChoice } from "@ottla/remote";
import type { NodeConfig } from "@ottla/settings";
import { missingLines } from "./missing.ts";
import { UsageError } from "../exit-codes.ts";
import type { CommandContext } from "../invocation.ts";
import { nodeConfig } from "../node-config.ts";
import { parseWholeNumber } from "../option-values.ts";
import { showJson } from "../output/show.ts";
import { counted, formatBytes, isoTime } from "../output/size.ts";
import { parseSettingFlags } from "../setting-flags.ts";
import { RestoreProgressLine } from "./progress.ts";

export interface ClusterRestoreOptions {
  readonly from: string;
  readonly choice: PointChoice;
  readonly acceptLoss: boolean;
  readonly dataDir?: string;
  readonly config?: string;
  readonly brokers?: string;
  readonly remoteStorageUrl?: string;
  readonly json: boolean;
}

/** @param settings the flags with which the node will be started */
export async function restoreIntoDirectory(
  settings: readonly string[],
  options: ClusterRestoreOptions,
  context: CommandContext,
): Promise<void> {
  const { terminal, env, signal } = context;
  const { from, choice, acceptLoss, remoteStorageUrl } = options;
  const flags = { ...(options.dataDir !== undefined && { "data.dir": options.dataDir }), ...parseSettingFlags(settings) };
  const { config, entries } = await nodeConfig(flags, options.config, env);
  const { nodeId, processRoles, controllerQuorumVoters } = config;
  if (entries.get("data.dir")?.source === "default")
    throw new UsageError("Give the directory to restore into, such as --data-dir ./restored");
  const own = controllerQuorumVoters.find((voter) => voter.nodeId === nodeId);
  if (own === undefined || !processRoles.includes("controller") || !processRoles.includes("broker"))
    throw new UsageError(
      `Cannot restore onto node ${nodeId}: it must be among controller.quorum.voters and have process.roles=controller,broker; the other nodes copy from it`,
    );
  const voters = controllerQuorumVoters.map((voter) => voter.nodeId);
  const brokers = options.brokers?.split(",").map((id) => parseWholeNumber("--brokers", id.trim(), 0, 2 ** 31 - 1)) ?? voters;
  if (!brokers.includes(nodeId)) throw new UsageError(`--brokers is "${options.brokers}"; it must include this node, ${nodeId}`);
  const { restoreCluster } = await import("@ottla/node");
  let restored: RestoredCluster;
  {
    using progress = new RestoreProgressLine(terminal);
    const warn = (_: object, text: string): void => progress.note(`Warning: ${text}`);
    restored = await restoreCluster({
      from,
      untilMs: choice.untilMs,
      point: choice.number,
      acceptLoss,
      remoteStorageUrl,
      config,
      nodeId,
      voters,
      brokers,
      signal,
      dataDir: config.dataDir,
      address: config.nodeAdvertisedListeners[0] ?? own.address,
      logger: { ...silentLogger, warn, error: warn },
      onProgress: (now) => progress.update(now),
    }).catch((error: unknown) => {
      if (progress.hasBegun) progress.note("The restore is not finished. The same command continues it.");
      throw error;
    });
  }
  if (options.json) return await showJson(terminal, { nodeId, dataDir: resolve(config.dataDir), ...restored });
  for (const warning of restored.warnings) terminal.error(`Warning: ${warning}\n`);
  const others = [...new Set([...voters, ...brokers])].filter((id) => id !== nodeId);
  await terminal.write([...summary(restored, config, options), "", ...nextSteps(flags, others, config, options), ""].join("\n"));
}

function summary(restored: RestoredCluster, { nodeId, dataDir }: NodeConfig, { remoteStorageUrl }: ClusterRestoreOptions): string[] {
  const { topics, partitions, bytes, tieredBytes, point, clusterId, sourceClusterId } = restored;
  return [
    `Restored ${counted(topics, "topic")} with ${counted(partitions, "partition")} as of ${isoTime(point.timeMs)}`,
    `  data       ${formatBytes(bytes)} in ${resolve(dataDir)}, for node ${nodeId}`,
    ...(tieredBytes === 0 ? [] : [`  tiered     ${formatBytes(tieredBytes)} in ${remoteStorageUrl}`]),
    `  cluster    ${clusterId} (the source was ${sourceClusterId})`,
    ...missingLines(restored.missing),
  ];
}

function nextSteps(
  flags: Readonly<Record<string, string>>,
  others: readonly number[],
  config: NodeConfig,
  options: ClusterRestoreOptions,
): string[] {
  const { from, remoteStorageUrl = "" } = options;
  const namesSource = config.remoteStorageUrl.replace(/\/+$/, "") === from.replace(/\/+$/, "");
  const store = remoteStorageUrl !== "" || namesSource ? { "remote.storage.url": remoteStorageUrl } : {};
  const start = (settings: Readonly<Record<string, string>>): string => {
    const words = Object.entries({ ...settings, ...store }).flatMap(([name, value]) => [`--${name.replaceAll(".", "-")}`, value]);
    return `  ottla start ${[...(options.config === undefined ? [] : ["--config", options.config]), ...words].map((word) => shellQuote(word)).join(" ")}`.trimEnd();
  };
  const voters = flags["controller.quorum.voters"];
  return [
    "Start the node:",
    start(flags),
    ...(others.length === 0
      ? []
      : [
          "Start the other nodes with their usual settings and empty data directories. They copy the data from this node:",
          ...others.map((id) =>
            start({
              "node.id": String(id),
              "data.dir": "EMPTY_DIRECTORY",
              ...(voters !== undefined && { "controller.quorum.voters": voters }),
            }),
          ),
        ]),
    remoteStorageUrl === ""
      ? `This is a new cluster, and it has no backup yet. Set remote.storage.url to a new, empty prefix; it cannot use ${from}.`
      : `This is a new cluster. Every node needs remote.storage.url=${remoteStorageUrl} from its first start on.`,
    "Restart your applications: running consumers may remember offsets that are beyond the end of the restored partitions.",
  ];
}
