import type { Admin, CallOptions } from "@ottla/client";
import { CLUSTER_RESOURCE } from "@ottla/protocol";
import { resolveMinFreeBytes } from "@ottla/settings";
import { Command } from "commander";
import { missingRight, MissingRightError } from "../acls/missing-right.ts";
import { clusterOptions, type CommandContext, withClient } from "../invocation.ts";
import { showJson } from "../output/show.ts";
import { type BrokerDisk, type ClusterView, summarizeCluster } from "./cluster-summary.ts";
import { statusColumns, statusText } from "./cluster-status-text.ts";

/** A node or controller that does not answer in time is left out, because the status matters most while something is down. */
const PART_TIMEOUT_MS = 3_000;

const theCluster = { resourceType: "cluster", resource: CLUSTER_RESOURCE } as const;

export function clusterStatusCommand(context: CommandContext): Command {
  return new Command("status")
    .description("health in one line, then what is wrong, nodes, controllers, disks")
    .option("--exit-code", "exit with 1 if the cluster is unhealthy, or this user lacks the rights to check it; for scripts", false)
    .addHelpText("after", `\n${statusColumns}`)
    .action(async (options: { bootstrap?: string; timeout: string; json: boolean; exitCode: boolean }) => {
      const cluster = clusterOptions(options, context);
      await withClient(cluster, async (ottla) => {
        const view = await fetchClusterView(ottla.admin(), context.signal);
        const status = summarizeCluster(view);
        if (cluster.json)
          await showJson(context.terminal, { ...status, ...view.cluster, quorum: view.quorum, directories: view.directories });
        else await context.terminal.write(statusText(status, view));
        if (options.exitCode && status.healthy === false) throw new Error("The cluster is not healthy");
        if (options.exitCode && status.healthy === null) throw healthUnknownError(view);
      });
    });
}

/** Describes nodes, topics, controllers and disks, with all requests at the same time. */
export async function fetchClusterView(admin: Admin, signal: AbortSignal): Promise<ClusterView> {
  const [cluster, topics] = await Promise.all([admin.describeCluster({ signal }), admin.describeTopics(undefined, { signal })]);
  const callOptions = { signal, timeoutMs: PART_TIMEOUT_MS };
  const orNull = <T>(answer: Promise<T>): Promise<T | null> =>
    answer.catch((error: unknown) => {
      signal.throwIfAborted();
      if (!(error instanceof Error)) throw error;
      return null;
    });
  const live = cluster.nodes.filter(({ broker, fenced }) => broker && !fenced);
  const [quorum, transactions, missingRights, directories] = await Promise.all([
    orNull(admin.describeQuorum(callOptions)),
    orNull(admin.listTransactions({ ...callOptions, unfinished: true })),
    Promise.all([
      missingRight(admin, theCluster, signal),
      missingRight(admin, { ...theCluster, operation: "describeConfigs" }, signal),
      missingRight(admin, { resourceType: "topic", resource: "*" }, signal),
    ]),
    Promise.all(live.map(({ nodeId }) => orNull(diskOf(admin, nodeId, callOptions)))),
  ]);
  return {
    cluster,
    topics,
    quorum,
    directories: directories.filter((one) => one !== null),
    // The brokers that are registered as live, but did not answer or refused the user.
    silent: live.filter((_, at) => directories[at] === null).map(({ nodeId }) => nodeId),
    transactions: transactions ?? [],
    missingRights: [...new Set(missingRights.flatMap((missing) => missing?.reason ?? []))],
    principal: missingRights.find((missing) => missing !== null)?.principal,
    // The user may describe nodes with the first two rights: describe and describeConfigs on the cluster.
    mayDescribeNodes: missingRights[0] === null && missingRights[1] === null,
  };
}

export function healthUnknownError({ missingRights, principal }: ClusterView): Error {
  return new MissingRightError(`Cannot determine whether the cluster is healthy: ${missingRights.join("; ")}`, principal);
}

async function diskOf(admin: Admin, nodeId: number, callOptions: CallOptions): Promise<BrokerDisk> {
  const [[directory], [described]] = await Promise.all([
    admin.describeLogDirs({ ...callOptions, nodes: [nodeId] }),
    admin.describeConfigs([{ broker: nodeId }], { ...callOptions, names: ["log.min.free.bytes"] }),
  ]);
  const setting = described?.configs[0]?.value;
  if (!directory || !setting) throw new Error(`Broker ${nodeId} reported neither its log directory nor log.min.free.bytes`);
  return { ...directory, leastFreeBytes: resolveMinFreeBytes(Number(setting), directory.totalBytes) };
}
