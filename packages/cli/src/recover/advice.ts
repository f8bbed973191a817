// What `ottla recover` prints after its list of damaged offsets: the transactions that they affect, and the next step.
import { ottlaCommand } from "@ottla/protocol";
import { readTransactionCommand } from "../damage/read-transaction.ts";
import type { ChosenLogs } from "./chosen-logs.ts";
import type { TransactionAtGap } from "./transactions-at-gaps.ts";

export interface Findings {
  /** The flags that choose the data directory and the logs. Every printed `ottla recover` repeats them. */
  readonly flags: readonly string[];
  readonly logs: ChosenLogs;
  /** The damaged files. A replica that has only copied a gap from its leader has none. */
  readonly files: readonly string[];
  /** Whether some damage has not been compared with other replicas yet. */
  readonly mayBeRepaired: boolean;
  readonly transactions: readonly TransactionAtGap[];
}

export const startAdvice = "Next step: start this node, and run your ottla cluster status command again.";

const stateTexts = {
  committed: "was committed",
  aborted: "was aborted",
  "in doubt": "has an outcome that this node does not know",
  open: "has no known outcome yet. The partition's leader will ask the controllers for it, so you need not decide now",
} as const;

export function describeTransactions({ transactions, logs }: Pick<Findings, "transactions" | "logs">): string[] {
  if (transactions.length === 0) return [];
  return [
    "The end markers of these transactions may be among the offsets that are damaged or given up:",
    ...transactions.map((each) => `- The transaction ${placeOf(each, logs)} (producer ${each.producerId}) ${stateTexts[each.state]}.`),
    "",
  ];
}

/** The choices of an operator who has listed the damage. */
export function describeChoices(findings: Findings): string[] {
  const { flags, files, mayBeRepaired } = findings;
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
      : [
          "A. If you have an intact copy of the listed FILE, move the damaged file out of the data directory, and put the copy in its place.",
          "   Then run sync, and check the result with:",
          `     ${ottlaCommand("recover", [], flags)}`,
          "   If the check lists new offsets, the copy is too old. Keep the damaged file, because it still has the records at those offsets.",
        ];
  return [...opening, "", ...restoring, "", ...describeGivingUp(findings)];
}

function describeGivingUp(findings: Findings): string[] {
  const opening = [
    "B. Otherwise give up the offsets. Their records are then lost for good, and consumers skip them.",
    "   A transaction that had records at these offsets stays incomplete.",
  ];
  return [...opening, ...acceptLossCommands(findings).map((line) => `   ${line}`)];
}

/** The command that gives up the offsets, and how to find the outcomes that it needs. */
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

function placeOf({ log, firstOffset, lastOffset }: TransactionAtGap, logs: ChosenLogs): string {
  return `at offsets ${firstOffset} to ${lastOffset} of ${logs.labelOf(log)}`;
}
