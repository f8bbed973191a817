// What `ottla recover` prints after its list of damaged offsets: the transactions that they affect, and the next step.
import { basename, dirname } from "node:path";
import { formatRange, ottlaCommand, shellQuote } from "@ottla/protocol";
import { readTransactionCommand } from "../damage/read-transaction.ts";
import type { ChosenLogs } from "./chosen-logs.ts";
import type { TransactionAtGap } from "./transactions-at-gaps.ts";

export interface Findings {
  /** The flags that choose the data directory and the logs. Every printed `ottla recover` repeats them. */
  readonly flags: readonly string[];
  readonly logs: ChosenLogs;
  /** The paths of the damaged files. A follower has no such file if it lacks the records only because its leader lacked them too. */
  readonly files: readonly string[];
  /** The path prefix to which the printed commands move damaged files. It is outside the logs' directories, and differs for each run. */
  readonly keptFilePrefix: string;
  /** Whether the readable part of a damaged log has any transaction. */
  readonly hasTransactions: boolean;
  /** Whether other replicas may still supply some of the damaged records, because this node has not asked them yet. */
  readonly mayBeRepaired: boolean;
  readonly transactions: readonly TransactionAtGap[];
}

export const startAdvice = "Next step: start this node, and run your ottla cluster status command again.";

export function describeTransactions({ transactions, logs }: Pick<Findings, "transactions" | "logs">): string[] {
  if (transactions.length === 0) return [];
  return [
    "Each transaction ends with a marker, which takes one offset and says only whether it was committed or aborted.",
    "The markers of these transactions may be among the offsets that are damaged or given up:",
    ...transactions.map((each) => `- The transaction ${placeOf(each, logs)} (producer ${each.producerId}) ${fateOf(each)}.`),
    "",
  ];
}

function fateOf(transaction: TransactionAtGap): string {
  const records = `its records at ${offsetsOf(transaction)}`;
  switch (transaction.state) {
    case "committed":
      return `was committed. It stays committed, and consumers will get ${records}`;
    case "aborted":
      return `was aborted. It stays aborted, and read_committed consumers will skip ${records}`;
    case "in doubt":
      return `has an outcome that this node does not know. read_committed consumers will get ${records} only if it was committed`;
    case "open":
      return `has no known outcome yet. The partition's leader will ask the controllers for it, so you need not decide now. read_committed consumers will get ${records} only if it is committed`;
  }
}

/** The operator's two choices after a run without --accept-loss: restore the damaged files from a copy, or give up the damaged offsets. */
export function describeChoices(findings: Findings): string[] {
  const { files, mayBeRepaired, transactions } = findings;
  const opening = mayBeRepaired
    ? [
        "Next step: if the partition has other replicas, they may still repair this damage. Start this node, and run ottla cluster status.",
        "Only if this node has the partition's only replica, choose A or B.",
      ]
    : ["Next step: choose A or B."];
  const restoring =
    files.length === 0
      ? [
          "A. Restoring a copy is not possible here, because this node does not have the damaged file.",
          "   If you have an intact copy, start this node, and run ottla cluster status to find the node that has the file.",
        ]
      : describeRestoring(findings);
  const blocked =
    transactions.length === 0
      ? []
      : [
          "While offsets are damaged, a read_committed consumer may fail at the start of a listed transaction, even if its records are intact.",
          "",
        ];
  return [...blocked, ...opening, "", ...restoring, "", ...describeGivingUp(findings)];
}

function describeRestoring({ flags, files, keptFilePrefix }: Findings): string[] {
  return [
    "A. If you have an intact copy of a listed FILE, from any replica, move the damaged file aside, and put the copy in its place.",
    "   Replace YOUR_COPY with the path of the copy, and run both commands for that file:",
    ...[...new Set(files)].flatMap((file) => [
      // With -n, an operator who repeats the commands for another copy does not overwrite the damaged file.
      `     mv -n ${shellQuote(file)} ${shellQuote(`${keptFilePrefix}-${basename(dirname(file))}-${basename(file)}`)}`,
      `     cp YOUR_COPY ${shellQuote(file)}`,
    ]),
    "   Then run sync, and check the result with:",
    `     ${ottlaCommand("recover", [], flags)}`,
    "   If the check lists new offsets, the copy is too old. Keep the file that you moved, because it still has the records at those offsets.",
    "   Leave any file that ends in .log.damaged where it is. The node made that copy when it found damage, and never reads it.",
    "   When the cluster is healthy, you can delete that file and the one that you moved.",
  ];
}

function describeGivingUp(findings: Findings): string[] {
  const aboutTransactions = [
    "A damaged offset might be just the marker that ends a transaction. Giving up such an offset loses none of your records.",
    "If a committed transaction had records at the damaged offsets, consumers get only its other records.",
  ];
  return [
    "B. Otherwise give up the damaged offsets. Any records at those offsets are then lost for good, and consumers skip them.",
    ...[...(findings.hasTransactions ? aboutTransactions : []), ...acceptLossCommands(findings)].map((line) => `   ${line}`),
  ];
}

/**
 * The lines with the `ottla recover --accept-loss` command. If transactions are in doubt, that command needs --commit or --abort for each
 * of them, so the lines first say how to find out how each transaction ended.
 */
export function acceptLossCommands({ flags, logs, transactions }: Pick<Findings, "flags" | "logs" | "transactions">): string[] {
  const acceptLoss = (...outcome: string[]): string => `  ${ottlaCommand("recover", [], [...flags, "--accept-loss", ...outcome])}`;
  const unknown = transactions.filter(({ state }) => state === "in doubt");
  const [only] = unknown;
  if (only === undefined) return [acceptLoss()];
  const finding = [
    "First find out how each transaction with an unknown outcome ended. If you have given it an outcome on another replica, use the same.",
    "Otherwise read its records with read_uncommitted, and compare them with your application's results.",
    "Reading needs a running replica: if this node has the only one, start the node, read, and stop it again.",
    "Use the address and the login that you use for ottla cluster status.",
    ...unknown.flatMap((each) => {
      const partition = logs.partitionOf(each.log);
      return partition === null ? [] : `  ${readTransactionCommand({ ...partition, ...each }, ["--bootstrap", "HOST:PORT"])}`;
    }),
  ];
  if (unknown.length === 1)
    return [...finding, "If it was committed:", acceptLoss("--commit", only.name), "If it was aborted:", acceptLoss("--abort", only.name)];
  return [
    ...finding,
    "Then run this command, with one of the flags below for each transaction:",
    acceptLoss(),
    ...unknown.map((each) => `- For the transaction ${placeOf(each, logs)}: --commit ${each.name} or --abort ${each.name}`),
  ];
}

function placeOf(transaction: TransactionAtGap, logs: ChosenLogs): string {
  return `at ${offsetsOf(transaction)} of ${logs.labelOf(transaction.log)}`;
}

function offsetsOf({ firstOffset, lastOffset }: TransactionAtGap): string {
  return formatRange({ from: firstOffset, until: lastOffset + 1 });
}
