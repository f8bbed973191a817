import type { IncomingMessage } from "node:http";
import { Readable } from "node:stream";
import type { ProduceError, RecordMetadata } from "@ottla/client";
import { type Clock, forwardAbort } from "@ottla/host";
import {
  GrowingBuffer,
  importRecords,
  InFlight,
  InputError,
  JsonSyntaxError,
  recordCheckOf,
  type SourceBytes,
  UnsentLines,
} from "@ottla/records";
import { RequestBody } from "../http/request-body.ts";
import type { BodyMemory } from "../http/body-budget.ts";
import type { ConnectedClient } from "../callers.ts";
import type { ReadingThread } from "../thread/reading-thread.ts";
import { type Failure, failureOf, urlWording } from "../http/reply.ts";
import { ExpansionGuard } from "./expansion-guard.ts";
import { beginImport, markedFailureOf, markedWording } from "./import-file.ts";
import type { ImportProgress } from "./import-progress.ts";
import type { Imports } from "./imports.ts";
import { producerForTopic } from "./same-topic.ts";
import { writeOptionsOf } from "./write-format.ts";

/** The largest CSV table that is buffered whole to detect its numeric columns. */
const MAX_WHOLE_BYTES = 16 << 20;
/** A buffered table is parsed in pieces of this size, between which other requests can run. */
const PIECE_BYTES = 64 << 10;
/** The maximum number of hints about the input in one response. */
const MAX_HINTS = 10;

/** Advice for `curl -d`, which sends the body as a form. */
const SEND_FILE_ADVICE =
  "curl -d @file joins the lines of a file: send it with --data-binary @file, and CSV or plain text with -H 'content-type: text/csv' or text/plain";

/** Advice for a table without rows. */
const SEND_TABLE_ADVICE =
  "Hint: with curl, send a file as --data-binary @file; -d @file joins its lines, and without the @ curl sends only its name";

/** Advice for `curl -F`, which wraps the file in a form. */
const SEND_WITHOUT_FORM_ADVICE = "the body must be the file itself: send it with curl --data-binary @file instead of -F";

/** Advice for JSON that a shell has changed. */
const QUOTE_JSON_ADVICE = `put single quotes around the JSON, so that the shell leaves its double quotes alone: -d '{"id":1}'`;

/** The records that were written, as the response lists them. */
interface WriteResult {
  readonly written: number;
  /** Runs of consecutive offsets. */
  readonly offsets: readonly { readonly partition: number; readonly offset: number; readonly count: number }[];
  /** With `dry-run`: how many records are valid, up to the first that is not. */
  valid?: number;
  hints?: readonly string[];
}

interface Services {
  readonly client: ConnectedClient;
  readonly thread: ReadingThread;
  readonly clock: Clock;
  readonly imports: Imports;
}

interface Upload {
  readonly topic: string;
  readonly request: IncomingMessage;
  readonly query: URLSearchParams;
  /** Null unless the console imports a file. */
  readonly progress: ImportProgress | null;
}

export interface WriteOutcome {
  readonly written: WriteResult;
  /** Why the remaining records were not written; null if all were written. */
  readonly failure: Failure | null;
}

/**
 * Writes the records in the body of a request, in the formats and with the options of `ottla produce`. The body is not read unless the user
 * may write to the topic.
 */
export async function writeRecords(
  services: Services,
  topic: string,
  request: IncomingMessage,
  query: URLSearchParams,
  signal: AbortSignal,
): Promise<WriteOutcome> {
  const id = query.get("import");
  if (id === null) return await write(services, { topic, request, query, progress: null }, signal);
  const isRepeatable = query.has("dry-run") || query.has("stored-since");
  using running = services.imports.begin(services.client.owner, id, isRepeatable ? null : (query.get("after") ?? id));
  try {
    return await write(services, { topic, request, query, progress: running.progress }, AbortSignal.any([signal, running.signal]));
  } catch (error) {
    const failure = markedFailureOf(error);
    if (failure === null) throw error;
    return { written: { written: 0, offsets: [] }, failure };
  }
}

async function write(
  { client, thread, clock }: Services,
  { topic, request, query, progress }: Upload,
  signal: AbortSignal,
): Promise<WriteOutcome> {
  const { bodyMemory } = client;
  try {
    client.requirePermission("write", topic);
  } catch (error) {
    const failure = failureOf(error);
    if (failure === null) throw error;
    return { written: { written: 0, offsets: [] }, failure };
  }
  const type = (request.headers["content-type"] ?? "").toLowerCase();
  const { format: chosen, encoding, isDryRun, topicId } = writeOptionsOf(query, type);
  await using ownProducer = topicId === undefined ? null : await producerForTopic(client, topic, topicId, signal);
  const producer = ownProducer ?? client.producerFor(topic);
  if (progress !== null) ownProducer?.watchProducerIds((producerId) => progress.addProducerId(producerId));
  const filter = progress && (await beginImport(client, { topic, query, isDryRun }, progress, signal));
  const check = isDryRun ? await recordCheckOf(client.ottla.admin(), topic, { isCompressed: false, signal }) : null;
  using encoder = encoding && thread.encoder({ topic, encoding }, client, signal);
  const body = new RequestBody(request, signal);
  const guard = new ExpansionGuard(request, client);
  const format = { ...chosen, guard };
  const name = progress === null ? "the request" : "the file";
  const source = format.format === "csv" && format.csv.numbers === true ? await wholeTable(name, body, bodyMemory) : { name, bytes: body };
  const hints: string[] = [];
  const addHint = (text: string): void => {
    if (hints.length < MAX_HINTS) hints.push(text.trim());
  };
  const written = new WrittenOffsets();
  // Tracks which input lines were not stored, so that an error can say how to resume.
  const unsent = new UnsentLines(format.lines);
  const inFlight = new InFlight(clock);
  // Aborts with the first error, whether from the input, a send or the end of the request. That stops the reading; records that are in
  // flight are still awaited.
  const failed = new AbortController();
  let valid = 0;
  try {
    using _ = forwardAbort(signal, failed);
    const inputs = importRecords([source], format, {
      admin: client.ottla.admin(),
      topic,
      mayCreateTopic: !isDryRun && topicId === undefined,
      connectionFlags: [],
      clock,
      signal: failed.signal,
      onWarning: addHint,
      wording: progress === null ? urlWording : markedWording,
      imports: bodyMemory.parts,
    });
    const countRecord = guard.recordCounter();
    for await (const input of encoder?.encodeAll(guard.counted(inputs)) ?? inputs) {
      const { line, record } = input;
      countRecord(record);
      if (filter?.(input) === false) continue;
      check?.(line, record);
      valid++;
      if (isDryRun) continue;
      await inFlight.waitForRoom(bodyMemory.parts);
      if (failed.signal.aborted) break;
      const transfer = inFlight.add(record);
      unsent.sent(input);
      const sent = progress?.add(line);
      void producer
        .send(topic, record, { signal, alwaysWaits: true })
        .then(
          (metadata) => {
            written.add(metadata);
            if (sent !== undefined) progress?.settle(sent, metadata);
          },
          (error: Error | ProduceError) => {
            const outcome = "outcome" in error ? error.outcome : "not-appended";
            unsent.failed(line, outcome);
            if (sent !== undefined) progress?.settle(sent, outcome);
            failed.abort(error);
          },
        )
        .finally(() => inFlight.settle(transfer));
    }
    // The loop also ends without an error when the request is aborted, which must not count as success.
    signal.throwIfAborted();
  } catch (error) {
    failed.abort(error);
  }
  await inFlight.waitUntilEmpty();
  // A table that yields only a hint is most likely one line: curl has joined the rows, or has sent the file's name.
  if (progress === null && format.format === "csv" && !failed.signal.aborted && valid === 0 && hints.length > 0)
    hints.push(SEND_TABLE_ADVICE);
  const { result } = written;
  if (isDryRun) result.valid = valid;
  if (hints.length > 0) result.hints = hints;
  if (!failed.signal.aborted) return { written: result, failure: null };
  const failure = (progress === null ? failureOf : markedFailureOf)(failed.signal.reason);
  // An unexpected error has no `Failure`, and is rethrown.
  if (failure === null) throw failed.signal.reason;
  return { written: result, failure: { ...failure, message: `${failure.message}${adviceOn(failed.signal.reason)}` } };

  function adviceOn(reason: unknown): string {
    // The console gives its own advice.
    if (progress !== null) return "";
    // Some records are stored, and retrying the whole request would duplicate them.
    if (result.written > 0) return `. ${unsent.resumeAdvice(urlWording)}`;
    if (!(reason instanceof JsonSyntaxError) || reason.kind === "depth") return "";
    if (type.startsWith("multipart/")) return `. ${SEND_WITHOUT_FORM_ADVICE}`;
    if (!type.startsWith("application/x-www-form-urlencoded")) return "";
    // Invalid JSON in a form has most likely come from `curl -d`. A shell turns an unquoted {"id":1} into {id:1}, and the Windows shell
    // leaves single quotes in the body. Otherwise curl may have joined lines.
    return `. ${reason.kind === "quoting" ? QUOTE_JSON_ADVICE : SEND_FILE_ADVICE}`;
  }
}

/** Buffers a body that has to be read twice. */
async function wholeTable(name: string, body: RequestBody, memory: BodyMemory): Promise<SourceBytes> {
  const table = new GrowingBuffer();
  for await (const chunk of body) {
    if (table.length + chunk.length > MAX_WHOLE_BYTES)
      throw new InputError(
        (wording) =>
          `With ${wording.option("numbers", undefined)}, the whole table is read first to find the numeric columns, so it may have at most ${MAX_WHOLE_BYTES} bytes; name the columns instead, such as ${wording.option("numbers", "price,count")}`,
      );
    memory.reserve(table.length + chunk.length);
    table.append(chunk);
  }
  // The table is read twice: first to find the numeric columns, then for its records.
  const reopen = (): Readable => Readable.from(piecesOf(table.bytes));
  return { name, bytes: reopen(), reopen };
}

function* piecesOf(bytes: Buffer): Generator<Buffer, void> {
  for (let at = 0; at < bytes.length; at += PIECE_BYTES) yield bytes.subarray(at, at + PIECE_BYTES);
}

/** The partitions and offsets of written records. Consecutive offsets are kept as one run, so that a long input takes little memory. */
class WrittenOffsets {
  readonly #runs = new Map<number, { partition: number; offset: number; count: number }[]>();
  #written = 0;

  add({ partition, offset }: RecordMetadata): void {
    const runs = this.#runs.get(partition) ?? [];
    this.#runs.set(partition, runs);
    const last = runs.at(-1);
    if (last !== undefined && last.offset + last.count === offset) last.count++;
    else runs.push({ partition, offset, count: 1 });
    this.#written++;
  }

  get result(): WriteResult {
    const offsets = [...this.#runs.values()].flat().sort((a, b) => a.partition - b.partition || a.offset - b.offset);
    return { written: this.#written, offsets };
  }
}
