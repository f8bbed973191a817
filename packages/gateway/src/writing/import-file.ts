// What the console's import of a file adds to a request that writes records.
import type { OutgoingRecord } from "@ottla/client";
import { findTopic, InputError, type InputRecord, recordCheckOf, UsageError, worded, type Wording } from "@ottla/records";
import type { ConnectedClient } from "../callers.ts";
import { Parameters } from "../http/parameters.ts";
import { type Failure, failureOf } from "../http/reply.ts";
import type { ImportProgress } from "./import-progress.ts";
import { StoredSince } from "./stored-since.ts";

export const importParameters = ["import", "continue-at", "stored-since"];

/** Marks each option that a message names. The console replaces the mark with the label of its field. */
export const markedWording: Wording = {
  option: (name, value) => (value === undefined ? `⟦${name}⟧` : `⟦${name}=${value}⟧`),
  invocation: "import",
};

/** Like {@link failureOf}, in the wording for the console. */
export function markedFailureOf(error: unknown): Failure | null {
  const failure = failureOf(error);
  const hasAdvice = error instanceof InputError || error instanceof UsageError;
  return failure !== null && hasAdvice ? { ...failure, message: worded(error.advice, markedWording) } : failure;
}

/** Decides for each record of the file, as it would be stored, whether to go on with it.
 * @throws InputError in a dry run, for a record that the topic would reject */
export type ImportFilter = (input: InputRecord) => boolean;

/** Sets the first checkpoint of an import, and returns the filter that leaves out what an earlier request has stored.
 * @throws UsageError, InputError, ProtocolError */
export async function beginImport(
  client: ConnectedClient,
  { topic, query, isDryRun }: { readonly topic: string; readonly query: URLSearchParams; readonly isDryRun: boolean },
  progress: ImportProgress,
  signal: AbortSignal,
): Promise<ImportFilter> {
  const given = new Parameters(new URLSearchParams([...query].filter(([name]) => importParameters.includes(name))), importParameters);
  // Unlike with `lines`, the earlier lines are parsed, because the first value of a JSON file decides how all are read.
  const firstLine = given.integer("continue-at", 1) ?? 1;
  const offsets = offsetsOf(given.text("stored-since"));
  const admin = client.ottla.admin();
  const partitions = (await findTopic(admin, topic, signal))?.partitions ?? [];
  const queries = partitions.map(({ partition }) => ({ topic, partition, at: "latest" as const }));
  const ends = (await admin.listOffsets(queries, { signal, isolation: "read_uncommitted" })).map(({ offset }) => offset);
  const stored = offsets === null || isDryRun ? null : await StoredSince.read(client, topic, { offsets, ends }, signal);
  progress.begin(firstLine, ends, stored?.size ?? 0);
  const check = isDryRun ? await recordCheckOf(admin, topic, { isCompressed: false, signal }) : null;
  const isStored = (line: number, record: OutgoingRecord): boolean => {
    if (stored?.take(record) !== true) return false;
    progress.settle(progress.add(line), "found");
    return true;
  };
  return ({ line, record }) => {
    if (line < firstLine) return false;
    if (check === null) return !isStored(line, record);
    check(line, record);
    progress.countValid();
    return true;
  };
}

function offsetsOf(text: string | undefined): number[] | null {
  if (text === undefined) return null;
  if (/^\d{1,16}(,\d{1,16})*$/.test(text)) return text.split(",").map(Number);
  throw new UsageError("stored-since must have an offset for each partition, such as 120,0,57");
}
