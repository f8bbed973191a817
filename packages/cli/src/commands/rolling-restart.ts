import { spawn } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import type { Admin, ClusterNode } from "@ottla/client";
import { Command } from "commander";
import { fetchClusterView, summarizeCluster } from "@ottla/client/internal";
import { type ClusterFlags, clusterOptions, type CommandContext, requireGrpc, withClient } from "../invocation.ts";
import { parseAmount } from "../option-values.ts";
import { missingRightsError } from "./cluster-status.ts";

const POLL_INTERVAL_MS = 500;

interface Options extends ClusterFlags {
  readonly within: string;
}

export function rollingRestartCommand(context: CommandContext): Command {
  return new Command("rolling-restart")
    .description("restart nodes one after the other, each once the cluster is healthy again: no send fails meanwhile")
    .argument("<command>", "the shell command that restarts one node; {} in it stands for the node")
    .argument("<nodes...>", "ids of nodes, or the names that the command uses for them")
    .option("--within <seconds>", "how long to wait for each node and for the cluster's health", "600")
    .addHelpText(
      "after",
      [
        "",
        "Examples:",
        "  ottla cluster rolling-restart 'ssh node-{}.example sudo systemctl restart ottla' 1 2 3",
        "  ottla cluster rolling-restart 'docker-compose up -d --no-deps --force-recreate ottla-{}' 1 2 3",
        "  ottla cluster rolling-restart 'ottla cluster restart {}' 1 2 3",
      ].join("\n"),
    )
    .action(async (command: string, nodes: string[], options: Options) => {
      const cluster = clusterOptions(options, context);
      const withinMs = parseAmount("--within", options.within, "seconds", 1, 86_400) * 1000;
      const { terminal, signal } = context;
      const report = (event: string, node: string | null, text: string): Promise<void> =>
        terminal.write(cluster.json ? `${JSON.stringify({ event, node })}\n` : `${text}\n`);
      await withClient(cluster, async (ottla) => {
        // Kafka does not tell whether a broker has restarted.
        await requireGrpc(ottla, "ottla cluster rolling-restart");
        const admin = ottla.admin();
        await report("waiting", null, "Waiting until the cluster is healthy before anything is restarted");
        let clusterNodes = await waitUntilHealthy(admin, () => null, withinMs, signal);
        for (const node of nodes) {
          await report("restarting", node, `Restarting node ${node}`);
          await runRestartCommand(node, command, cluster.json, signal);
          const before = clusterNodes;
          clusterNodes = await waitUntilHealthy(admin, (now) => whyNotRestarted(node, before, now), withinMs, signal);
          await report("restarted", node, `Node ${node} is back, the cluster is healthy`);
        }
      });
    });
}

/** Waits until the cluster is healthy.
 * @param whyNot an extra check, called once the cluster is healthy; returns a reason to keep waiting, or null
 * @returns the nodes of the healthy cluster
 * @throws Error with what is still wrong after `withinMs` */
async function waitUntilHealthy(
  admin: Admin,
  whyNot: (nodes: readonly ClusterNode[]) => string | null,
  withinMs: number,
  signal: AbortSignal,
): Promise<readonly ClusterNode[]> {
  const untilMs = performance.now() + withinMs;
  for (;;) {
    const { nodes, trouble } = await healthOf(admin, signal);
    const wrong = trouble ?? whyNot(nodes);
    if (wrong === null) return nodes;
    if (performance.now() >= untilMs)
      throw new Error(`The rolling restart is aborted: after ${withinMs / 1000} s ${wrong}. No further node is restarted`);
    await sleep(POLL_INTERVAL_MS, undefined, { signal });
  }
}

async function healthOf(admin: Admin, signal: AbortSignal): Promise<{ nodes: readonly ClusterNode[]; trouble: string | null }> {
  try {
    const view = await fetchClusterView(admin, { signal });
    const { healthy, troubles, unchecked } = summarizeCluster(view, Date.now());
    // Waiting does not help a user who lacks a permission, but a request that has failed may succeed next time.
    if (healthy === null && view.missingRights.length > 0) throw missingRightsError(view);
    if (healthy === null) return { nodes: view.cluster.nodes, trouble: `the cluster's health is unknown: ${unchecked.join(", ")}` };
    return { nodes: view.cluster.nodes, trouble: healthy ? null : `the cluster is not healthy: ${troubles.join(", ")}` };
  } catch (error) {
    signal.throwIfAborted();
    if (!(error instanceof Error && "retriable" in error && error.retriable === true)) throw error;
    return { nodes: [], trouble: `the cluster does not answer: ${error.message}` };
  }
}

/**
 * Checks that a node has restarted, by its broker epoch, which rises whenever its process starts.
 * @param node a node id, or a name that only the user's restart command knows. A name matches no node here, so the restart of any broker is
 *   accepted
 * @returns why the node does not count as restarted, or null
 */
export function whyNotRestarted(node: string, before: readonly ClusterNode[], now: readonly ClusterNode[]): string | null {
  const named = now.filter(({ nodeId }) => String(nodeId) === node);
  // A node that is only a controller has no broker epoch to compare, so it counts as restarted.
  if (named.some(({ broker }) => !broker)) return null;
  const hasRestarted = ({ nodeId, brokerEpoch }: ClusterNode): boolean =>
    brokerEpoch > (before.find((each) => each.nodeId === nodeId)?.brokerEpoch ?? -1);
  if ((named.length > 0 ? named : now).some(hasRestarted)) return null;
  return `node ${node} has not restarted, because its broker epoch is unchanged: check that the command restarts it`;
}

async function runRestartCommand(node: string, command: string, quiet: boolean, signal: AbortSignal): Promise<void> {
  const child = spawn(command.replaceAll("{}", node), { shell: true, stdio: ["inherit", quiet ? "ignore" : "inherit", "inherit"], signal });
  const failure = await new Promise<string | null>((resolve, reject) => {
    child.once("error", reject);
    child.once("close", (code, killedBy) => resolve(code === 0 ? null : killedBy === null ? `exit code ${code}` : killedBy));
  });
  if (failure !== null)
    throw new Error(`The rolling restart is aborted: the command for node ${node} ended with ${failure}. No further node is restarted`);
}
