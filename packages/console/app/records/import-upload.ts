// The requests of an import. The server parses the file, so it is uploaded twice: to be checked, and then to be written.
import { callAdmin, messageOf, post, request, RequestError, textOf } from "../api.ts";
import { advanced, type ImportPosition, type UploadStatus } from "./import-position.ts";
import { asSentence, inDialogWords } from "./import-wording.ts";

const POLL_MS = 250;
const POLL_SILENCE_MS = 5000;
const MAX_FAILED_POLLS = 3;
/** The longest delay of a timer. An upload may pause for long while the cluster is busy; the polls notice a server that is gone. */
const UPLOAD_SILENCE_MS = 2 ** 31 - 1;

export interface Upload {
  readonly topic: string;
  /** The topic as it was when the dialog opened. */
  readonly topicId: string;
  readonly partitions: number;
  readonly file: File;
  /** Query parameters that say how to read the file. */
  readonly options: readonly (readonly [string, string])[];
}

/** A file that was checked, and its import so far. */
export interface CheckedFile extends Upload {
  /** The id of the upload that has checked it. */
  readonly checkId: string;
  readonly total: number;
  readonly hints: readonly string[];
  readonly position: ImportPosition;
}

/** The browser cannot read a file that was saved again after it was chosen. */
export class FileChangedError extends Error {}

interface Answer {
  readonly valid?: number;
  readonly hints?: readonly string[];
}

type Ending =
  | { readonly answer: Answer }
  /** `error` is null if the user has stopped the upload. `isFinal` is false if the server has not confirmed its end. */
  | { readonly answer: null; readonly error: unknown; readonly status: UploadStatus | null; readonly isFinal: boolean };

/** Has the server read the whole file, and write nothing.
 * @throws Error with a message for the user */
export async function checkFile(upload: Upload, signal: AbortSignal, onChecked: (records: number) => void): Promise<CheckedFile> {
  const checkId = newId();
  const ending = await send(upload, checkId, [["dry-run", ""]], signal, ({ records }) => onChecked(records));
  if (ending.answer === null) throw refusal(ending.error ?? "The import was cancelled");
  const { valid: total = 0, hints = [] } = ending.answer;
  const queries = Array.from({ length: upload.partitions }, (_, partition) => ({ topic: upload.topic, partition, at: "latest" as const }));
  const ends = await callAdmin("listOffsets", queries).catch((error: unknown) => Promise.reject(refusal(error)));
  if (signal.aborted) throw refusal("The import was cancelled");
  const position = { line: 1, records: 0, stored: 0, offsets: ends.map(({ offset }) => offset), isExact: true, producerIds: [] };
  return { ...upload, checkId, total, position, hints: hints.map((hint) => asSentence(inDialogWords(hint))) };
}

function refusal(error: unknown): Error {
  const message = `${reasonOf(error)} Nothing was stored.`;
  return error instanceof FileChangedError ? new FileChangedError(message) : new Error(message);
}

function reasonOf(error: unknown): string {
  return asSentence(inDialogWords(messageOf(error)));
}

/** An import that has ended before the end of its file. */
export interface Interruption {
  readonly reason: string;
  readonly position: ImportPosition;
  /** `topic`: the topic is gone, with all its records. */
  readonly lost: "topic" | "file" | null;
  /** The id of the last upload that wrote. */
  readonly id: string;
  /** False if the server may still be writing it. */
  readonly isFinal: boolean;
}

/** Writes the records of the file that are not stored yet.
 * @returns null once all are stored */
export async function writeFile(
  checked: CheckedFile,
  earlier: Interruption | null,
  signal: AbortSignal,
  onStored: (records: number) => void,
): Promise<Interruption | null> {
  try {
    if (earlier !== null && !earlier.isFinal) await stop(earlier.id);
  } catch (error) {
    return earlier && { ...earlier, reason: reasonOf(error) };
  }
  const before = earlier?.position ?? checked.position;
  const from: [string, string][] = [["continue-at", String(before.line)]];
  if (before.isExact) from.push(["after", earlier?.id ?? checked.checkId]);
  else from.push(["stored-since", before.offsets.join()]);
  if (!before.isExact && before.producerIds.length > 0) from.push(["stored-by", before.producerIds.join()]);
  if (earlier !== null && !before.isExact) {
    // Only at the end of the file does the server know whether it can rely on the comparison.
    const compared = await send(checked, newId(), [...from, ["dry-run", ""]], signal, () => {});
    if (compared.answer === null) return { ...earlier, ...causeOf(compared.error) };
  }
  const id = newId();
  const ending = await send(checked, id, from, signal, (status) => onStored(advanced(before, status, { isFinal: false }).stored));
  if (ending.answer !== null) return null;
  const { error, status, isFinal } = ending;
  return { ...causeOf(error), position: advanced(before, status, { isFinal }), id, isFinal };
}

function causeOf(error: unknown): Pick<Interruption, "reason" | "lost"> {
  const isTopicGone = error instanceof RequestError && error.error === "UNKNOWN_TOPIC_OR_PARTITION";
  return {
    reason: error === null ? "The import was cancelled." : reasonOf(error),
    lost: isTopicGone ? "topic" : error instanceof FileChangedError ? "file" : null,
  };
}

/** Uploads the file until its end, an error or the signal. */
async function send(
  { topic, topicId, file, options }: Upload,
  id: string,
  more: Upload["options"],
  signal: AbortSignal,
  onStatus: (status: UploadStatus) => void,
): Promise<Ending> {
  const query = new URLSearchParams([...options, ...more, ["topic-id", topicId], ["import", id]].map((pair) => [...pair]));
  const uploading = new AbortController();
  const answered = request(`api/topics/${encodeURIComponent(topic)}/records?${query.toString()}`, {
    method: "POST",
    // The server refuses text/plain from a browser, because the forms of other sites can send that. `format` names the format instead.
    headers: { "content-type": "application/octet-stream" },
    body: file,
    signal: uploading.signal,
    silenceMs: UPLOAD_SILENCE_MS,
  })
    .then(async (response) => ({ answer: JSON.parse(await textOf(response)) as Answer }))
    .catch((error: unknown) => ({ error }));
  const cancelled = new Promise<void>((resolve) => signal.addEventListener("abort", () => resolve()));
  let status: UploadStatus | null = null;
  let error: unknown = null;
  for (let failedPolls = 0; error === null;) {
    const tick = new Promise<void>((resolve) => setTimeout(resolve, POLL_MS));
    // Only a server that has seen the upload can say exactly what it has stored, so an early cancellation waits for one poll.
    const outcome = await Promise.race([answered, tick, ...(status === null ? [] : [cancelled])]);
    if (outcome !== undefined && "answer" in outcome) return outcome;
    error = outcome?.error ?? null;
    if (error !== null || signal.aborted) break;
    try {
      status = (await statusIn(await request(`api/imports/${id}`, { silenceMs: POLL_SILENCE_MS }))) ?? status;
      if (status !== null) onStatus(status);
      failedPolls = 0;
    } catch (cause) {
      if (++failedPolls === MAX_FAILED_POLLS) error = cause;
    }
  }
  uploading.abort();
  const final = await stop(id).catch(() => null);
  if (error !== null && !(await isReadable(file))) error = new FileChangedError("The file has changed since you chose it. Choose it again");
  return { answer: null, error, status: final ?? status, isFinal: final !== null };
}

/** Resolves once the server writes no more of the upload; with null if it does not know the upload, as after a restart. */
async function stop(id: string): Promise<UploadStatus | null> {
  return statusIn(await post(`api/imports/${id}`, "{}"));
}

async function statusIn(response: Response): Promise<UploadStatus | null> {
  return (JSON.parse(await textOf(response)) as { status: UploadStatus | null }).status;
}

function isReadable(file: File): Promise<boolean> {
  return file
    .slice(0, 1)
    .arrayBuffer()
    .then(
      () => true,
      () => false,
    );
}

/** `crypto.randomUUID` is missing on pages without HTTPS. */
function newId(): string {
  return crypto.getRandomValues(new Uint32Array(4)).join("-");
}
