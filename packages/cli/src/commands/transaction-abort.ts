import type { Admin, TransactionDescription } from "@ottla/client";
import { transactionEndedError } from "@ottla/protocol";
import { Command } from "commander";
import { type ClusterFlags, clusterOptions, type CommandContext, withClient } from "../invocation.ts";
import { parseWholeNumber } from "../option-values.ts";
import { printItems } from "../output/show.ts";
import { isYes } from "../terminal.ts";
import { describeTransaction } from "./transaction-text.ts";

interface Options extends ClusterFlags {
  readonly started?: string;
  readonly execute: boolean;
}

export function abortCommand(context: CommandContext): Command {
  const { terminal, signal } = context;
  return new Command("abort")
    .description("abort an open transaction, so that read_committed consumers can continue; its producer gets an error")
    .argument("<id>")
    .option("--started <ms>", "only the transaction that began at this time, which is its startedMs in ottla transaction list --json")
    .option("--execute", "on a terminal, abort without showing the transaction and asking", false)
    .action(async (transactionalId: string, options: Options) => {
      const cluster = clusterOptions(options, context);
      const startedMs = options.started === undefined ? null : parseWholeNumber("--started", options.started, 1);
      // The producer may have begun another transaction since the user has seen the list.
      const ask = startedMs !== null || options.execute || cluster.json || terminal.showsOutput !== true ? undefined : terminal.ask;
      await withClient(cluster, async (ottla) => {
        const admin = ottla.admin();
        const only = startedMs === null && ask === undefined ? null : await findOpen(admin, transactionalId, startedMs, signal);
        if (only !== null && ask !== undefined) {
          terminal.error(describeTransaction(only));
          if (!isYes(await ask("Abort this transaction? [y/N] ", signal))) return terminal.error("Nothing was aborted\n");
        }
        await admin.abortTransaction(transactionalId, { signal, ...(only !== null && { only }) });
        await printItems(terminal, cluster.json, [{ transactionalId, aborted: true }], {
          columns: [{ title: "TRANSACTIONAL ID" }, { title: "" }],
          row: (one) => [one.transactionalId, "aborted"],
        });
      });
    });
}

async function findOpen(admin: Admin, id: string, startedMs: number | null, signal: AbortSignal): Promise<TransactionDescription> {
  const [latest] = await admin.describeTransactions([id], { signal });
  if (latest?.state !== "ongoing" || (startedMs !== null && latest.startedMs !== startedMs)) throw transactionEndedError(id);
  return latest;
}
