import { once } from "node:events";
import type { IncomingMessage, ServerResponse } from "node:http";
import { type Clock, delay } from "@ottla/host";
import { type RecordPart, UsageError } from "@ottla/records";
import type { ConnectedClient } from "../callers.ts";
import { copyRecords, type ResponseOutput } from "./copy-records.ts";
import { endEvent, EventPosition, missedTombstonesEvent, parseResumePosition } from "./event-position.ts";
import { copyPage } from "../paging/copy-page.ts";
import { planPage } from "../paging/page-plan.ts";
import { Parameters } from "../http/parameters.ts";
import { planRead, type ReadPlan } from "./reading.ts";
import type { ReadingTask } from "../thread/reading-task.ts";
import { ReadingThread } from "../thread/reading-thread.ts";
import { acceptsEvents, prepareStream } from "../http/streamed-response.ts";

/**
 * The records that any request may search in the main thread, which takes some milliseconds. The rest is read in a worker thread, unless
 * that would have to be started for little work.
 */
const MAX_RECORDS_IN_MAIN_THREAD = 2000;

const parameterNames = [
  "from",
  "until",
  "partition",
  "key",
  "contains",
  "limit",
  "follow",
  "after",
  "progress",
  "decode",
  "as-stored",
  "sent-back",
  "page",
  "cursor",
];
const repeatableParameterNames = ["where"];

interface Reader {
  readonly client: ConnectedClient;
  readonly clock: Clock;
  readonly thread: ReadingThread;
}

/**
 * Answers a request for the records of a topic: with a line of JSON for each, or with events for an EventSource. Once the response has
 * begun, an error can only be reported by closing the connection.
 * @throws UsageError, ProtocolError
 */
export async function readRecords(
  { client, clock, thread }: Reader,
  topic: string,
  request: IncomingMessage,
  response: ServerResponse,
  query: URLSearchParams,
  signal: AbortSignal,
): Promise<void> {
  const isEvents = acceptsEvents(request);
  const given = new Parameters(query, parameterNames, repeatableParameterNames);
  // A client resumes an earlier request with the id of its last event. The id holds the offsets reached, and how many records are `left` of
  // the limit.
  const resumed = parseResumePosition((isEvents ? String(request.headers["last-event-id"] ?? "") : "") || (given.text("after") ?? ""));
  // Status 204, unlike the end of a response, tells an EventSource not to connect again.
  if (resumed.left === 0) return void response.writeHead(204).end();
  const until = given.text("until");
  const [direction, cursor] = [given.text("page"), given.text("cursor")];
  if (direction === undefined && cursor !== undefined) throw new UsageError("cursor needs a direction; add page=newer or page=older");
  if (direction !== undefined && (isEvents || until !== undefined || given.flag("follow") === true || given.text("after") !== undefined))
    throw new UsageError("page cannot be combined with until, follow, after or server-sent events; leave one of them out");
  if (direction !== undefined && given.flag("as-stored") === true)
    throw new UsageError("page cannot be combined with as-stored; leave one of them out");
  const wanted = {
    owner: client.owner,
    topic,
    from: given.text("from") ?? (direction === "older" ? "end" : "beginning"),
    until,
    follow: given.flag("follow") ?? (isEvents && until === undefined),
    partition: given.integer("partition", 0),
    filter: { key: given.text("key"), contains: given.text("contains"), where: given.texts("where") },
    decode: partsToDecode(given.text("decode")),
    returnsStored: given.flag("as-stored"),
    limit: resumed.left ?? given.integer("limit", 1) ?? Infinity,
    progress: given.flag("progress"),
    includesSentBack: given.flag("sent-back"),
    resumed,
  };
  const output: ResponseOutput = {
    get isFull() {
      return response.writableNeedDrain;
    },
    async write(text) {
      // Text that was under way when the request failed comes too late.
      if (response.writableEnded) return;
      if (!response.write(text)) await once(response, "drain", { signal });
    },
    async chargeCpuTime(ms) {
      // The time counts against the user's quota. A user above the quota has to pause.
      const pauseMs = client.countWork(ms);
      if (pauseMs > 0) await delay(clock, pauseMs, signal);
    },
  };
  const readInThread = (reading: ReadingTask["reading"]): Promise<void> =>
    thread.read({ reading, isEvents, isRegistryOptional: given.text("decode") === "try" }, { ...client, signal }, (text) =>
      output.write(text),
    );
  if (direction !== undefined) {
    const plan = await planPage(client.ottla, wanted, { direction, cursor }, signal);
    prepareStream(request, response, plan);
    // Nothing tells beforehand how many records a page has to scan.
    if (ReadingThread.isAvailable || plan.decode.length > 0) await readInThread(plan);
    else await copyPage({ ottla: client.ottla, plan, decoder: null, output, signal });
    return void response.end();
  }
  const reading = await planRead(client.ottla, wanted, signal);
  prepareStream(request, response, reading);
  if (isEvents && reading.missedTombstones !== null) response.write(missedTombstonesEvent(reading.missedTombstones));
  // If the connection breaks before the first record, the browser resumes from here.
  if (isEvents) response.write(new EventPosition(reading).positionEvent);
  // The client learns at once that it is connected, however long the first record takes.
  else if (wanted.follow) response.flushHeaders();
  const maxRecords = ReadingThread.isAvailable ? MAX_RECORDS_IN_MAIN_THREAD : Infinity;
  // A request that follows the topic has no end, so it is worth a thread.
  const mayContinue = reading.ends === null ? undefined : (workMs: number): boolean => thread.postponeStart(workMs);
  // Schemas are users' input, and one record can take long to decode. So this thread decodes none. Nor does it begin a read that it is
  // going to hand over, because the worker would fetch the same records again.
  const rest =
    reading.decode.length > 0 || (thread.isRunning && isLarge(reading))
      ? reading
      : await copyRecords({ ottla: client.ottla, reading, decoder: null, isEvents, output, signal, maxRecords, mayContinue });
  if (rest !== null) await readInThread(rest);
  response.end(isEvents ? endEvent(reading.openTransaction) : "");
}

function isLarge({ starts, ends, limit }: ReadPlan): boolean {
  if (ends === null || limit < Infinity) return false;
  return ends.reduce((sum, { offset }, at) => sum + offset - (starts[at]?.offset ?? 0), 0) > MAX_RECORDS_IN_MAIN_THREAD;
}

function partsToDecode(text = "false"): RecordPart[] {
  if (text === "key" || text === "value") return [text];
  if (text === "" || text === "true" || text === "try") return ["key", "value"];
  if (text === "false") return [];
  throw new UsageError(`decode is ${JSON.stringify(text)}; it must be true, false, try, key or value`);
}
