import { once } from "node:events";
import type { IncomingMessage, ServerResponse } from "node:http";
import { type Clock, delay } from "@ottla/host";
import type { ConnectedClient } from "./callers.ts";
import { copyRecords, type ResponseOutput } from "./copy-records.ts";
import { EventPosition, lastEvent, parseResumePosition } from "./event-position.ts";
import { Parameters } from "./parameters.ts";
import { planRead } from "./reading.ts";
import { ReadingThread } from "./reading-thread.ts";

/** The most records that a request searches in the main thread, which takes some milliseconds. The rest is read in a worker thread. */
const MAX_RECORDS_IN_MAIN_THREAD = 2000;

const parameterNames = ["from", "until", "partition", "key", "contains", "limit", "follow", "after", "progress"];
const repeatableParameterNames = ["where"];

interface Reader {
  readonly client: ConnectedClient;
  readonly clock: Clock;
  readonly thread: ReadingThread;
}

/** Answers a request for the records of a topic: with a line of JSON for each, or with events for an EventSource. Once the response has begun, an
 * error can only be reported by closing the connection.
 * @throws UsageError, ProtocolError */
export async function readRecords(
  { client, clock, thread }: Reader,
  topic: string,
  { headers }: IncomingMessage,
  response: ServerResponse,
  query: URLSearchParams,
  signal: AbortSignal,
): Promise<void> {
  const isEvents = headers.accept?.includes("text/event-stream") === true;
  const given = new Parameters(query, parameterNames, repeatableParameterNames);
  // A client resumes an earlier request with the id of its last event. The id holds the offsets reached, and how many records are `left` of the limit.
  const resumed = parseResumePosition((isEvents ? String(headers["last-event-id"] ?? "") : "") || (given.text("after") ?? ""));
  // Status 204, unlike the end of a response, tells an EventSource not to connect again.
  if (resumed.left === 0) return void response.writeHead(204).end();
  const until = given.text("until");
  const wanted = {
    topic,
    from: given.text("from") ?? "beginning",
    until,
    follow: given.flag("follow") ?? (isEvents && until === undefined),
    partition: given.integer("partition", 0),
    filter: { key: given.text("key"), contains: given.text("contains"), where: given.texts("where") },
    limit: resumed.left ?? given.integer("limit", 1) ?? Infinity,
    progress: given.flag("progress"),
    resumed: resumed.offsets,
  };
  const reading = await planRead(client.ottla, wanted, signal);
  const type = isEvents ? "text/event-stream" : "application/x-ndjson";
  // Without `x-accel-buffering: no`, nginx holds records back until its buffer is full.
  response.writeHead(200, { "content-type": type, "cache-control": "no-store", "x-accel-buffering": "no" });
  // The client learns at once that it is connected, however long the first record takes.
  response.flushHeaders();
  // If the connection breaks before the first record, the browser resumes from here.
  if (isEvents)
    response.write(
      new EventPosition(new Map(reading.starts.map(({ partition, offset }) => [partition, offset])), reading.limit).idOnlyEvent,
    );
  const output: ResponseOutput = {
    get isFull() {
      return response.writableNeedDrain;
    },
    async write(text) {
      if (!response.write(text)) await once(response, "drain", { signal });
    },
    async chargeCpuTime(ms) {
      // The time counts against the user's quota. A user above the quota has to pause.
      const pauseMs = client.countWork(ms);
      if (pauseMs > 0) await delay(clock, pauseMs, signal);
    },
  };
  const copying = { isEvents, output, signal };
  const maxRecords = ReadingThread.isAvailable ? MAX_RECORDS_IN_MAIN_THREAD : Infinity;
  const rest = await copyRecords({ ...copying, ottla: client.ottla, reading, maxRecords });
  if (rest !== null) await thread.read({ ...copying, reading: rest, network: client.network });
  // `lastEvent` has an id that says that no records are left, because an EventSource connects again even after a complete response.
  response.end(isEvents ? lastEvent : "");
}
