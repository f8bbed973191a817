import { setTimeout as sleep } from "node:timers/promises";
import type { Admin, BalanceMove, BalanceProgress } from "@ottla/client";
import { Command } from "commander";
import { UsageError } from "../exit-codes.ts";
import { type ClusterFlags, clusterOptions, type CommandContext, requireGrpc, withClient } from "../invocation.ts";
import { printItems, showJson } from "../output/show.ts";
import { counted, formatBytes, formatCount } from "../output/size.ts";
import { WaitingLine } from "../output/waiting-line.ts";
import { replicationRate } from "../records/rate.ts";

const POLL_MS = 1000;

export function clusterBalanceCommand(context: CommandContext): Command {
  return new Command("balance")
    .description("spread replicas and leaders evenly over the racks and brokers, and relieve disks that are running out")
    .option("--dry-run", "show the moves and their bytes, and change nothing", false)
    .option("--rate <bytes>", "bytes a second that each leader sends to each broker, on top of new records; default: 10MiB")
    .option("--wait", "show the progress until the balance has ended", false)
    .option(
      "--cancel",
      "stop the balance, and the moves off disks that are running out; replicas that have moved are not moved back",
      false,
    )
    .addHelpText("after", "\nThe balance continues after this command exits. It leaves partitions alone that were assigned by hand.")
    .action(async (options: ClusterFlags & { dryRun: boolean; rate?: string; wait: boolean; cancel: boolean }) => {
      const cluster = clusterOptions(options, context);
      const { signal, terminal } = context;
      if ([options.dryRun, options.cancel, options.wait || options.rate !== undefined].filter(Boolean).length > 1)
        throw new UsageError("--dry-run and --cancel start no balance: they cannot be combined with each other, --wait or --rate");
      const rate = replicationRate(options.rate);
      await withClient(cluster, async (ottla) => {
        await requireGrpc(ottla, "ottla cluster balance");
        const admin = ottla.admin();
        if (options.dryRun) return await showPlan(await admin.planBalance({ signal }), cluster.json, context);
        if (options.cancel) await admin.cancelBalance({ signal });
        else await admin.startBalance({ signal, ...rate });
        const progress = options.wait ? await waitUntilEnded(admin, context) : await admin.describeBalance({ signal });
        if (options.wait && progress?.phase === "cancelled") throw new Error(balanceText(progress));
        if (cluster.json) await showJson(terminal, progress);
        else if (options.cancel && progress?.phase !== "cancelled")
          await terminal.write("No balance is running. Any moves off a disk that is running out were cancelled\n");
        else if (options.wait && progress !== null) await terminal.write(`${await outcomeText(admin, progress, signal)}\n`);
        else await terminal.write(`${progress === null ? "No balance is running" : balanceText(progress)}\n`);
      });
    });
}

async function showPlan(moves: readonly BalanceMove[], json: boolean, { terminal }: CommandContext): Promise<void> {
  await printItems(terminal, json, moves, {
    emptyMessage:
      "Nothing would move: the cluster is balanced, apart from any partitions that were assigned by hand or fit on no other disk",
    columns: [{ title: "PARTITION" }, { title: "FROM" }, { title: "TO" }, { title: "COPIES", align: "right" }],
    row: ({ topic, partition, from, to, bytes }) => [
      `${topic}-${partition}`,
      from.join(),
      to.join(),
      bytes === null ? null : formatBytes(bytes),
    ],
  });
  if (!json && moves.length > 0) await terminal.write(`${counted(moves.length, "move")} would copy ${totalOf(moves, "bytes")}\n`);
}

async function waitUntilEnded(admin: Admin, { signal, terminal }: CommandContext): Promise<BalanceProgress | null> {
  using line = new WaitingLine(terminal);
  for (;;) {
    const progress = await admin.describeBalance({ signal });
    if (progress?.phase !== "running") return progress;
    line.show(balanceText(progress));
    await sleep(POLL_MS, undefined, { signal });
  }
}

/** Only the event of a finished balance names the brokers that got less than their share. */
async function outcomeText(admin: Admin, progress: BalanceProgress, signal: AbortSignal): Promise<string> {
  const summary = balanceText(progress);
  const event = (await admin.describeEvents({ limit: 0, signal })).findLast(({ kind }) => kind === "balance");
  return event?.text.startsWith(summary) ? event.text : summary;
}

/** Describes a balance in one line. */
function balanceText({ phase, movesDone, movesLeft, moving, waiting }: BalanceProgress): string {
  if (phase === "finished") return `The balance has finished after ${counted(movesDone, "move")}`;
  if (phase === "cancelled") return `The balance was cancelled after ${counted(movesDone, "move")}`;
  const total = movesDone + movesLeft;
  const parts = [total === 0 ? "The balance has started" : `Balancing: ${formatCount(movesDone)} of ${counted(total, "move")} done`];
  if (moving.length > 0)
    parts.push(`copying ${counted(moving.length, "partition")}, ${totalOf(moving, "copiedBytes")} of ${totalOf(moving, "bytes")}`);
  if (waiting !== null) parts.push(`waiting because ${waiting}`);
  return parts.join("; ");
}

function totalOf(moves: readonly BalanceMove[], field: "bytes" | "copiedBytes"): string {
  return formatBytes(moves.reduce((sum, move) => sum + (move[field] ?? 0), 0));
}
