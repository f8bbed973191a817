import { join, resolve } from "node:path";
import { nodeHost } from "@ottla/host";
import { type DamagedOffsets, type Log, LogDamagedError } from "@ottla/log";
import type { BatchHeader } from "@ottla/protocol";
import { loadNodeConfig } from "@ottla/settings";
import { rangeInList } from "../damage/damaged-partitions.ts";
import { UsageError } from "../exit-codes.ts";
import type { CommandContext } from "../invocation.ts";
import { ProgressLine } from "../output/progress.ts";
import { printItems } from "../output/show.ts";
import { acceptLossCommands, describeChoices, describeTransactions, type Findings, startAdvice } from "./advice.ts";
import { ChosenLogs } from "./chosen-logs.ts";
import { lockDataDirectory, withLogs } from "./data-directory.ts";
import { type GivenOutcomes, parseOutcomes, type TransactionAtGap, TransactionsAtGaps } from "./transactions-at-gaps.ts";
import { nodeEnvironment } from "../security-flags.ts";
import { readValueFile } from "../text-files.ts";

interface DamagedLog extends DamagedOffsets {
  readonly log: string;
  /** False if this replica never stored the records, because its leader lacked them too. Then there is no damaged file to restore. */
  readonly hasFile: boolean;
}

export interface RecoverOptions extends GivenOutcomes {
  dataDir?: string;
  log: string[];
  acceptLoss: boolean;
  json: boolean;
}

export async function recoverLogs(options: RecoverOptions, context: CommandContext): Promise<void> {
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
    const chosen = new ChosenLogs(options.log);
    const flags = ["--data-dir", dataDir, ...options.log.flatMap((value) => ["--log", value])];
    let found: DamagedLog[] = [];
    let transactions: TransactionAtGap[] = [];
    let mayBeRepaired = false;
    let hasTransactions = false;
    await withLogs(host, config, join(dataDir, "log"), async (all) => {
      const logs = chosen.among(all, dataDir);
      ({ found, hasTransactions } = await damageIn(logs, dataDir, context));
      mayBeRepaired = logs.some((log) => log.isDamaged);
      const atGaps = await TransactionsAtGaps.find(logs, host.disk);
      if (options.acceptLoss && !(await atGaps.acceptLoss(outcomes, host.clock.wallMs())))
        throw missingOutcomesError({ flags, logs: chosen, transactions: atGaps.list(new Map()) });
      transactions = atGaps.list(outcomes);
      // If anything is damaged, `withLogs` does not mark the directory as cleanly shut down, so the next start recovers the logs.
      return found.length > 0;
    });
    const items = found.map((range) => ({ ...range, transactions: transactions.filter(({ log }) => log === range.log) }));
    const isWholeDirectory = options.log.length === 0;
    await printItems(terminal, options.json, items, {
      emptyMessage: `Nothing is damaged in ${isWholeDirectory ? dataDir : `the given logs of ${dataDir}`}`,
      columns: [{ title: "PARTITION" }, { title: "OFFSETS" }, { title: "STATE" }, { title: "FILE" }],
      row: ({ log, from, until, file, hasFile }) => [
        chosen.labelOf(log),
        rangeInList({ from, until }),
        options.acceptLoss ? "given up" : "damaged",
        hasFile ? file : null,
      ],
    });
    const files = found.filter(({ hasFile }) => hasFile).map(({ file }) => file);
    const keptFilePrefix = join(dataDir, `damaged-${Math.floor(host.clock.wallMs() / 1000)}`);
    const findings = { flags, logs: chosen, files, keptFilePrefix, hasTransactions, mayBeRepaired, transactions };
    const advice = describeTransactions(findings);
    if (found.length > 0 && options.acceptLoss) advice.push(startAdvice);
    else if (found.length > 0) advice.push(...describeChoices(findings));
    else if (transactions.some(({ state }) => state === "in doubt")) advice.push(...acceptLossCommands(findings));
    else if (!isWholeDirectory) advice.push(startAdvice);
    if (advice.length > 0) terminal.error(`\n${advice.join("\n")}\n`);
  } finally {
    await lock.release();
  }
}

function missingOutcomesError(findings: Pick<Findings, "flags" | "logs" | "transactions">): Error {
  const advice = [...describeTransactions(findings), ...acceptLossCommands(findings)];
  return new Error(`Nothing was given up, because the outcome of a transaction is missing.\n${advice.join("\n")}`);
}

async function damageIn(
  logs: readonly Log[],
  dataDir: string,
  { terminal, signal }: CommandContext,
): Promise<{ found: DamagedLog[]; hasTransactions: boolean }> {
  const found: DamagedLog[] = [];
  let hasTransactions = false;
  using progress = new ProgressLine(
    terminal,
    `Reading ${dataDir}`,
    logs.reduce((sum, { endOffset, startOffset }) => sum + endOffset - startOffset, 0),
    "offsets",
  );
  for (const log of logs) {
    let isTransactional = false;
    const ranges = await scan(log, signal, (header) => {
      isTransactional ||= header.isTransactional;
      progress.add(header.lastOffset + 1 - header.baseOffset, header.sizeBytes);
    });
    hasTransactions ||= isTransactional && ranges.length > 0;
    found.push(...ranges.map((range) => ({ log: log.name, ...range, hasFile: log.damageAt(range.from)?.bytes !== 0 })));
  }
  progress.end();
  return { found, hasTransactions };
}

/** Reads a whole log, including old segments that recovery does not verify again, because any file can become damaged on disk.
 * @param onRead called for each batch
 * @returns the damaged ranges, except those whose loss was accepted earlier (--accept-loss) */
async function scan(log: Log, signal: AbortSignal, onRead: (header: BatchHeader) => void): Promise<readonly DamagedOffsets[]> {
  for (let from = log.startOffset; from < log.endOffset;) {
    try {
      for await (const header of log.headers(from)) {
        signal.throwIfAborted();
        onRead(header);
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
