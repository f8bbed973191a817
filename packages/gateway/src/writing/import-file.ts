// What the console's import of a file adds to a request that writes records.
import { findTopic, InputError, type InputRecord, UsageError, worded, type Wording } from "@ottla/records";
import type { ConnectedClient } from "../callers.ts";
import { Parameters } from "../http/parameters.ts";
import { type Failure, failureOf } from "../http/reply.ts";
import type { ImportProgress } from "./import-progress.ts";
import { StoredSince } from "./stored-since.ts";

export const importParameters = ["import", "after", "continue-at", "stored-since", "stored-by"];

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
 * @throws InputError in a dry run, if the comparison with the topic is not reliable */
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
  const firstLine = given.integer("continue-at", 1) ?? 1;
  const offsets = numbersOf(given.text("stored-since"), "stored-since must have an offset for each partition, such as 120,0,57");
  const producerIds = numbersOf(given.text("stored-by"), "stored-by must have producer ids, such as 4,9") ?? [];
  const admin = client.ottla.admin();
  const partitions = (await findTopic(admin, topic, signal))?.partitions ?? [];
  const queries = partitions.map(({ partition }) => ({ topic, partition, at: "latest" as const }));
  const ends = (await admin.listOffsets(queries, { signal, isolation: "read_uncommitted" })).map(({ offset }) => offset);
  const stored = offsets === null ? null : await StoredSince.read(client, topic, { offsets, ends, producerIds }, signal);
  if (stored?.hasGaps === true)
    throw unsureError(firstLine, "the topic has lost records to compaction or retention, or has had transactions");
  progress.begin(firstLine, ends, stored?.own.size ?? 0);
  return ({ line, record }) => {
    if (line < firstLine) return false;
    const isStored = stored?.own.take(record) === true;
    // A record with an unknown producer id may still be the import's own, if the node crashed before the console learned that id. Only a
    // dry run refuses, because the console makes one before it continues.
    if (isDryRun && !isStored && stored?.others.take(record) === true)
      throw unsureError(firstLine, `the topic has a record like that of line ${line}, which may be from another producer`);
    if (isDryRun) progress.countValid();
    else if (isStored) progress.settle(progress.add(line), "found");
    return !isStored;
  };
}

function unsureError(line: number, reason: string): InputError {
  return new InputError(
    (wording) =>
      `It is not certain which records from line ${line} on are stored, because ${reason}. To miss none, load the file again with ${wording.option("lines", `${line}-`)}, which may store some twice`,
  );
}

function numbersOf(text: string | undefined, complaint: string): number[] | null {
  if (text === undefined) return null;
  if (/^\d{1,16}(,\d{1,16})*$/.test(text)) return text.split(",").map(Number);
  throw new UsageError(complaint);
}
