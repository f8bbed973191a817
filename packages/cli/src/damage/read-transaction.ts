import { ottlaCommand } from "@ottla/protocol";

interface TransactionOffsets {
  readonly topic: string;
  readonly partition: number;
  readonly firstOffset: number;
  readonly lastOffset: number;
}

/** The command that prints the records of a transaction whose outcome is unknown. */
export function readTransactionCommand(
  { topic, partition, firstOffset, lastOffset }: TransactionOffsets,
  flags: readonly string[],
): string {
  const range = ["--partition", `${partition}`, "--from", `${firstOffset}`, "--to", `${lastOffset + 1}`];
  return ottlaCommand("consume", [topic], [...range, "--isolation", "read_uncommitted", "--format", "json", ...flags]);
}
