import { join, resolve } from "node:path";
import { nodeHost } from "@ottla/host";
import { type DamagedOffsets, type Log, LogDamagedError } from "@ottla/log";
import { loadNodeConfig } from "@ottla/settings";
import { Command } from "commander";
import { UsageError } from "../exit-codes.ts";
import type { CommandContext } from "../invocation.ts";
import { collectRepeated } from "../option-values.ts";
import { ProgressLine } from "../output/progress.ts";
import { printItems } from "../output/show.ts";
import { lockDataDirectory, withLogs } from "../recover/data-directory.ts";
import {
  describeTransactions,
  type GivenOutcomes,
  parseOutcomes,
  type TransactionAtGap,
  TransactionsAtGaps,
} from "../recover/transactions-at-gaps.ts";
import { nodeEnvironment } from "../security-flags.ts";
import { readValueFile } from "../text-files.ts";

interface DamagedLog extends DamagedOffsets {
  readonly log: string;
}

interface Options extends GivenOutcomes {
  dataDir?: string;
  acceptLoss: boolean;
  json: boolean;
}

export function recoverCommand(context: CommandContext): Command {
  return new Command("recover")
    .description("read everything in the data directory of a stopped node, list the damaged offsets, and give them up with --accept-loss")
    .option("--data-dir <path>", "default: data.dir")
    .option("--accept-loss", "give up the damaged offsets: a copy of each file is kept beside it, readers skip the gap", false)
    .option("--commit <log:offset>", "with --accept-loss: this listed transaction was committed; may be repeated", collectRepeated, [])
    .option("--abort <log:offset>", "with --accept-loss: this listed transaction was aborted; may be repeated", collectRepeated, [])
    .option("--json", "print JSON, for programs", false)
    .action((options: Options) => recover(options, context));
}

async function recover(options: Options, context: CommandContext): Promise<void> {
  const { terminal, env } = context;
  const outcomes = parseOutcomes(options);
  if (outcomes.size > 0 && !options.acceptLoss) throw new UsageError("--commit and --abort need --accept-loss");
  const nodeEnv = nodeEnvironment(env);
  const { config } = loadNodeConfig({
    readFile: readValueFile,
    env: nodeEnv,
    flags: options.dataDir === undefined ? {} : { "data.dir": options.dataDir },
  });
  const dataDir = resolve(config.dataDir);
  const host = nodeHost();
  const lock = await lockDataDirectory(host.disk, dataDir);
  try {
    let found: DamagedLog[] = [];
    let transactions: TransactionAtGap[] = [];
    await withLogs(host, config, join(dataDir, "log"), async (logs) => {
      found = await damageIn(logs, dataDir, context);
      const atGaps = await TransactionsAtGaps.find(logs, host.disk);
      if (options.acceptLoss) await atGaps.acceptLoss(outcomes, host.clock.wallMs());
      transactions = atGaps.list(outcomes);
      // If anything is damaged, `withLogs` does not mark the directory as cleanly shut down, so the next start recovers the logs.
      return found.length > 0;
    });
    const items = found.map((range) => ({ ...range, transactions: transactions.filter(({ log }) => log === range.log) }));
    await printItems(terminal, options.json, items, {
      emptyMessage: `Nothing is damaged in ${dataDir}`,
      columns: [{ title: "LOG" }, { title: "FROM", align: "right" }, { title: "UNTIL", align: "right" }, { title: "FILE" }, { title: "" }],
      row: ({ log, from, until, file }) => [log, from, until, file, options.acceptLoss ? "given up" : "damaged"],
    });
    if (transactions.length > 0) terminal.error(`${describeTransactions(transactions)}\n`);
    if (found.length === 0) return;
    terminal.error("A transaction with records at these offsets is incomplete without them\n");
    if (!options.acceptLoss)
      terminal.error(
        "Reading these offsets is an error until they are restored from a copy, or given up with --accept-loss. If the partition has other replicas, start all nodes first: they repair what they have, but may drop what is given up here\n",
      );
  } finally {
    await lock.release();
  }
}

async function damageIn(logs: readonly Log[], dataDir: string, { terminal, signal }: CommandContext): Promise<DamagedLog[]> {
  const found: DamagedLog[] = [];
  using progress = new ProgressLine(
    terminal,
    `Reading ${dataDir}`,
    logs.reduce((sum, { endOffset, startOffset }) => sum + endOffset - startOffset, 0),
  );
  for (const log of logs) {
    const ranges = await scan(log, signal, (records, bytes) => progress.add(records, bytes));
    found.push(...ranges.map((range) => ({ log: log.name, ...range })));
  }
  progress.end();
  return found;
}

/** Reads a whole log, including old segments that recovery does not verify again, because any file can become damaged on disk.
 * @param onRead called for each batch
 * @returns the damaged ranges, except those whose loss was accepted earlier (--accept-loss) */
async function scan(log: Log, signal: AbortSignal, onRead: (records: number, bytes: number) => void): Promise<readonly DamagedOffsets[]> {
  for (let from = log.startOffset; from < log.endOffset;) {
    try {
      for await (const header of log.headers(from)) {
        signal.throwIfAborted();
        onRead(header.lastOffset + 1 - header.baseOffset, header.sizeBytes);
        from = header.lastOffset + 1;
      }
      break;
    } catch (error) {
      if (!(error instanceof LogDamagedError)) throw error;
      // The log has recorded the damaged range in `log.unreadableRanges`. Continue after that range.
      from = error.until;
    }
  }
  return log.unreadableRanges;
}
