/** A transaction as its producer saw it. */
export interface ProducedTransaction {
  readonly values: string[];
  outcome: "committed" | "aborted" | "unknown";
}

/**
 * Finds transactions of which readers get only a part, or the opposite of what their producer was told (T4).
 * @param mayLoseRecords whether committed records may be lost, so that only aborted ones can be judged
 */
export function tornTransactions(
  transactions: readonly ProducedTransaction[],
  read: ReadonlySet<string>,
  mayLoseRecords: boolean,
): string[] {
  return transactions.flatMap(({ values, outcome }) => {
    const found = values.filter((value) => read.has(value));
    const isWhole = mayLoseRecords || found.length === values.length;
    const isRight = { committed: isWhole, aborted: found.length === 0, unknown: isWhole || found.length === 0 }[outcome];
    return isRight ? [] : [`the transaction of ${values.join(", ")} is ${outcome}, and readers get ${found.join(", ") || "nothing"}`];
  });
}
