import type { TransactionDescription, TransactionListing } from "@ottla/client";
import { Command, Option } from "commander";
import { throwIfListIsHidden } from "../acls/missing-right.ts";
import { type ClusterFlags, clusterOptions, type CommandContext, withClient, withClusterOptions } from "../invocation.ts";
import { printItems, showJson } from "../output/show.ts";
import { formatAge } from "../output/size.ts";
import { partitionList } from "./group-describe.ts";
import { abortCommand } from "./transaction-abort.ts";
import { listInDoubt, resolveCommand } from "./transaction-in-doubt.ts";
import { describeTransaction, openFor } from "./transaction-text.ts";

const listColumns = `Columns:
  STATE     none: no transaction yet; ongoing: open; committing, aborting: decided, some partitions have no marker yet;
            committed, aborted: how the last one ended
  OPEN FOR  how long the transaction has been open; consumers with read_committed wait for it
  TIMEOUT   the cluster aborts a transaction that is open for longer`;

export function transactionCommand(context: CommandContext): Command {
  const command = new Command("transaction");
  for (const make of [listCommand, describeCommand, abortCommand, resolveCommand]) command.addCommand(withClusterOptions(make(context)));
  return command;
}

function listCommand(context: CommandContext): Command {
  return new Command("list")
    .description("the transactional ids of the cluster, and the state of the last transaction of each")
    .option("--open", "only those with an open transaction, with its partitions, the oldest first", false)
    .addOption(
      new Option("--in-doubt", "instead, the transactions that wait for ottla transaction resolve").default(false).conflicts("open"),
    )
    .addHelpText("after", `\n${listColumns}`)
    .action(async (options: ClusterFlags & { open: boolean; inDoubt: boolean }) => {
      const cluster = clusterOptions(options, context);
      await withClient(cluster, async (ottla) => {
        const admin = ottla.admin();
        if (options.inDoubt) return await listInDoubt(ottla, context, cluster.json);
        const all = await admin.listTransactions({ signal: context.signal, unfinished: options.open });
        // Throws an error that names the missing right, if the list is empty because this user may not see any transactional id.
        if (all.length === 0) await throwIfListIsHidden(admin, "transactionalId", context.signal);
        // `unfinished` also lists decided transactions whose markers are still being written. Only open ones have a `startedMs`.
        const ids = options.open ? all.map(({ transactionalId }) => transactionalId) : [];
        const open = (await admin.describeTransactions(ids, { signal: context.signal }))
          .filter(({ startedMs }) => startedMs !== null)
          .toSorted((one, other) => (one.startedMs ?? 0) - (other.startedMs ?? 0));
        const rows: (TransactionListing & Partial<TransactionDescription>)[] = options.open
          ? open
          : all.toSorted((one, other) => (one.transactionalId < other.transactionalId ? -1 : 1));
        await printItems(context.terminal, cluster.json, rows, {
          emptyMessage: options.open ? "No transaction is open" : "There are no transactional ids",
          columns: [
            { title: "TRANSACTIONAL ID" },
            { title: "STATE" },
            { title: "OPEN FOR", align: "right" },
            { title: "TIMEOUT", align: "right" },
            { title: "PRODUCER", align: "right" },
            { title: "EPOCH", align: "right" },
            { title: "CLIENT" },
            { title: "HOST" },
            ...(options.open ? [{ title: "PARTITIONS" }] : []),
          ],
          row: (one) => [
            one.transactionalId,
            one.state,
            openFor(one),
            formatAge(one.timeoutMs),
            one.producerId,
            one.producerEpoch,
            one.clientId || null,
            one.clientHost || null,
            ...(one.partitions === undefined ? [] : [partitionList(one.partitions) || null]),
          ],
        });
      });
    });
}

function describeCommand(context: CommandContext): Command {
  return new Command("describe")
    .description("the partitions that transactions have written to, and the groups whose offsets they commit")
    .argument("[ids...]", "default: all with an open transaction")
    .action(async (named: string[], options: ClusterFlags) => {
      const cluster = clusterOptions(options, context);
      await withClient(cluster, async (ottla) => {
        const admin = ottla.admin();
        const { signal } = context;
        const open = async (): Promise<string[]> =>
          (await admin.listTransactions({ signal, unfinished: true }))
            .filter(({ startedMs }) => startedMs !== null)
            .map(({ transactionalId }) => transactionalId);
        const described = await admin.describeTransactions(named.length > 0 ? named : await open(), { signal });
        if (described.length === 0) await throwIfListIsHidden(admin, "transactionalId", signal);
        if (cluster.json) return showJson(context.terminal, described);
        if (described.length === 0) context.terminal.error("No transaction is open\n");
        for (const one of described) await context.terminal.write(describeTransaction(one));
      });
    });
}
