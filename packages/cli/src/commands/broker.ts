import type { Admin, DrainProgress } from "@ottla/client";
import { Command } from "commander";
import { noteHiddenTopics } from "../acls/missing-right.ts";
import { UsageError } from "../exit-codes.ts";
import { type ClusterFlags, clusterOptions, type CommandContext, requireGrpc, withClient, withClusterOptions } from "../invocation.ts";
import { parseWholeNumber } from "../option-values.ts";
import { printItems, showJson } from "../output/show.ts";
import { counted } from "../output/size.ts";
import { WaitingLine } from "../output/waiting-line.ts";
import { replicationRate } from "../records/rate.ts";

export function brokerCommand(context: CommandContext): Command {
  const command = new Command("broker");
  for (const make of [listCommand, drainCommand, removeCommand]) command.addCommand(withClusterOptions(make(context)));
  return command;
}

function listCommand(context: CommandContext): Command {
  return new Command("list").description("list the brokers with the replicas they hold and lead").action(async (options: ClusterFlags) => {
    const cluster = clusterOptions(options, context);
    await withClient(cluster, async (ottla) => {
      const admin = ottla.admin();
      const call = { signal: context.signal };
      const [{ nodes }, topics] = await Promise.all([admin.describeCluster(call), admin.describeTopics(undefined, call)]);
      // Tells the user if ACLs hide some topics, because their replicas are missing from the counts.
      await noteHiddenTopics(admin, context);
      const partitions = topics.flatMap((topic) => topic.partitions);
      const brokers = nodes
        .filter(({ broker }) => broker)
        .map((node) => ({
          ...node,
          replicas: partitions.filter(({ replicas }) => replicas.includes(node.nodeId)).length,
          leads: partitions.filter(({ leader }) => leader === node.nodeId).length,
        }));
      await printItems(context.terminal, cluster.json, brokers, {
        emptyMessage: "No broker has registered",
        columns: [
          { title: "BROKER", align: "right" },
          { title: "ADDRESS" },
          { title: "STATE" },
          { title: "RACK" },
          { title: "REPLICAS", align: "right" },
          { title: "LEADS", align: "right" },
          { title: "VERSION" },
        ],
        row: (node) => [
          node.nodeId,
          `${node.host}:${node.port}`,
          nodeState(node),
          node.rack === "" ? null : node.rack,
          node.replicas,
          node.leads,
          node.version || null,
        ],
      });
    });
  });
}

function drainCommand(context: CommandContext): Command {
  return new Command("drain")
    .description("move every replica off a broker, live or dead; run it again to see the progress")
    .argument("<id>", "the broker's node.id")
    .option("--rate <bytes>", "bytes a second that each leader sends to each new replica, such as 20MiB; default: no limit")
    .option("--wait", "wait until the broker holds no replicas", false)
    .option("--cancel", "let the broker receive replicas again; replicas that have moved are not moved back", false)
    .addHelpText(
      "after",
      "\nThe drain continues after this command exits, even if the controller leader changes. When no replicas are left:\n  stop the node, then: ottla broker remove ID",
    )
    .action(async (id: string, options: ClusterFlags & { rate?: string; wait: boolean; cancel: boolean }) => {
      const cluster = clusterOptions(options, context);
      const nodeId = parseWholeNumber("ID", id, 0);
      if (options.cancel && (options.wait || options.rate !== undefined))
        throw new UsageError("--cancel ends a drain: it cannot be combined with --wait or --rate");
      const request = { signal: context.signal, ...replicationRate(options.rate) };
      await withClient(cluster, async (ottla) => {
        await requireGrpc(ottla, "ottla broker drain");
        const admin = ottla.admin();
        const progress = options.cancel
          ? await admin.cancelDrain(nodeId, { signal: context.signal })
          : options.wait
            ? await waitUntilDrained(admin, nodeId, request, context)
            : await admin.drainBroker(nodeId, request);
        if (cluster.json) await showJson(context.terminal, { nodeId, cancelled: options.cancel, ...progress });
        else await context.terminal.write(describeProgress(nodeId, options.cancel, progress));
        // The wait ends early if none of the remaining replicas can be moved.
        if (!options.cancel && options.wait && progress.replicasLeft > 0)
          throw new Error(
            `Broker ${nodeId} keeps ${counted(progress.replicasLeft, "replica")} that no other broker can take: start or add a broker`,
          );
      });
    });
}

function removeCommand(context: CommandContext): Command {
  return new Command("remove")
    .description("remove the registration of a broker that is stopped and holds no replica")
    .argument("<id>", "the broker's node.id")
    .action(async (id: string, options: ClusterFlags) => {
      const cluster = clusterOptions(options, context);
      const nodeId = parseWholeNumber("ID", id, 0);
      await withClient(cluster, async (ottla) => {
        await ottla.admin().removeBroker(nodeId, { signal: context.signal });
        await printItems(context.terminal, cluster.json, [{ nodeId, removed: true }], {
          columns: [{ title: "BROKER", align: "right" }, { title: "" }],
          row: (one) => [one.nodeId, "removed"],
        });
      });
    });
}

async function waitUntilDrained(
  admin: Admin,
  nodeId: number,
  request: { signal: AbortSignal; rate?: number },
  { terminal }: CommandContext,
): Promise<DrainProgress> {
  using line = new WaitingLine(terminal);
  let last: DrainProgress = { replicasLeft: 0, stuck: [], hindered: [] };
  for await (const progress of admin.drainingBroker(nodeId, request)) {
    last = progress;
    // stuck: replicas that cannot move. hindered: moves in progress whose new replicas cannot catch up at present.
    const [stuck] = progress.stuck;
    const [hindered] = progress.hindered;
    const stuckText = stuck ? `; ${progress.stuck.length} cannot move: ${stuck.message}` : "";
    const hinderedText = hindered ? `; ${progress.hindered.length} held up: ${hindered.item}, ${hindered.message}` : "";
    if (progress.replicasLeft > 0)
      line.show(`Draining broker ${nodeId}: ${counted(progress.replicasLeft, "replica")} left${stuckText}${hinderedText}`);
  }
  return last;
}

function describeProgress(nodeId: number, cancelled: boolean, { replicasLeft, stuck, hindered }: DrainProgress): string {
  if (cancelled) return `Broker ${nodeId} accepts replicas again and holds ${replicasLeft}\n`;
  if (replicasLeft === 0)
    return `Broker ${nodeId} holds no replicas: it is safe to stop it for good. Then: ottla broker remove ${nodeId}\n`;
  const listed = (what: string, failures: DrainProgress["stuck"]): string =>
    failures.length === 0
      ? ""
      : [`${failures.length} of them ${what}:\n`, ...failures.map(({ item, message }) => `  ${item}: ${message}\n`)].join("");
  const summary = `Broker ${nodeId} is being drained: ${counted(replicasLeft, "replica")} left (run this again, or follow it with --wait)\n`;
  return `${summary}${listed("cannot move", stuck)}${listed("are held up", hindered)}`;
}

export function nodeState(node: { fenced: boolean; draining: boolean; shuttingDown: boolean; demoted?: string | undefined }): string {
  const state = node.fenced ? "fenced" : node.shuttingDown ? "stopping" : node.demoted === undefined ? "live" : "demoted";
  return node.draining ? `${state}, draining` : state;
}
