import { CONSOLE_CLIENT_ID } from "@ottla/protocol";
import { request, RequestError } from "../api.ts";
import { parseEventId, withOffsets } from "./event-id.ts";
import { type Sample, samplesOf } from "./record-samples.ts";
import { parseLine, type DisplayRecord } from "./record-store.ts";

const RECONNECT_MS = 3000;
/** A node sends an event at least every 15 s. A frozen one leaves its connections open, so only its silence tells. */
const SILENCE_MS = 35_000;
/** What a proxy, or the node, responds while the node is down or busy. */
const TEMPORARY_STATUSES: readonly number[] = [502, 503, 504];

/** The callbacks of a live view of a topic. */
interface LiveView {
  /** Called once, with the offset in each partition at which the records begin. */
  began(starts: ReadonlyMap<number, number>): void;
  receive(record: DisplayRecord): void;
  /** Called instead of `receive` while records arrive too fast and the topic is only sampled. */
  sampled(sample: Sample): void;
  /** Called with true when the connection breaks or falls silent, and with false when it is open again. */
  disconnected(isDisconnected: boolean): void;
  /** Called when the node refuses the request. No more records arrive then. */
  refused(reason: string): void;
}

/**
 * Follows a topic with an EventSource. While the page is hidden the EventSource is closed, because a browser opens only six connections to
 * one host; it resumes after the last record when the page is visible again.
 * @param path the URL path of the topic's records
 * @param selection the parameters that select and decode records, besides `from`
 * @returns a function that switches to sampling (polling only the newest records); the EventSource resumes once a sample skips no record
 */
export function followTopic(path: string, from: string, selection: URLSearchParams, view: LiveView, signal: AbortSignal): () => void {
  const query = new URLSearchParams([["from", from], ...selection]).toString();
  let source: EventSource | null = null;
  let isSampling = false;
  /** The id of the last event. It encodes the next offset of each partition, so the stream can resume from it. */
  let lastId = "";
  let silenceTimer: number | undefined;
  const close = (): void => {
    window.clearTimeout(silenceTimer);
    source?.close();
  };
  const restartSilenceTimer = (): void => {
    window.clearTimeout(silenceTimer);
    silenceTimer = window.setTimeout(() => {
      view.disconnected(true);
      open();
    }, SILENCE_MS);
  };
  const open = (): void => {
    close();
    const address = `${path}?${query}&${CONSOLE_CLIENT_ID}${lastId === "" ? "" : `&after=${encodeURIComponent(lastId)}`}`;
    const opened = new EventSource(address);
    source = opened;
    restartSilenceTimer();
    for (const type of ["position", "progress", "message"]) opened.addEventListener(type, restartSilenceTimer);
    opened.addEventListener("error", () => {
      view.disconnected(true);
      // An EventSource reconnects by itself after a network error, but closes for good at an error status.
      if (opened.readyState === EventSource.CLOSED) void reopenUnlessRejected(opened, address);
    });
    // Every stream begins with this event. `open` says less: a node that is starting responds with an empty stream.
    opened.addEventListener("position", ({ lastEventId }: MessageEvent<string>) => {
      if (lastId === "") view.began(parseEventId(lastEventId));
      lastId = lastEventId;
      view.disconnected(false);
    });
    opened.addEventListener("message", ({ data, lastEventId }: MessageEvent<string>) => {
      lastId = lastEventId;
      view.receive(parseLine(data));
    });
  };
  const reopenUnlessRejected = async (closed: EventSource, address: string): Promise<void> => {
    close();
    const reason = await fetchRejection(address, signal);
    if (reason !== null) return view.refused(reason);
    await new Promise((resolve) => setTimeout(resolve, RECONNECT_MS));
    if (source === closed && !signal.aborted && !isSampling && !document.hidden) open();
  };
  const sample = async (): Promise<void> => {
    isSampling = true;
    close();
    const positions = parseEventId(lastId);
    try {
      // `samplesOf` advances `positions`, the next offset of each partition.
      for await (const each of samplesOf(path, selection, positions, signal)) view.sampled(each);
    } catch {
      // The EventSource, which is opened again below, retries and reports when the node is back.
      if (!signal.aborted) view.disconnected(true);
    }
    if (signal.aborted) return;
    lastId = withOffsets(lastId, positions);
    isSampling = false;
    if (!document.hidden) open();
  };
  const visibilityChanged = (): void => {
    close();
    if (!document.hidden && !isSampling) open();
  };
  document.addEventListener("visibilitychange", visibilityChanged, { signal });
  signal.addEventListener("abort", close);
  open();
  return () => void (isSampling || sample());
}

/** Repeats a failed request with `fetch` to get the node's error message, which an EventSource does not expose.
 * @returns null if the failure is temporary */
async function fetchRejection(address: string, signal: AbortSignal): Promise<string | null> {
  try {
    const response = await request(`${address}&follow`, { signal });
    await response.body?.cancel();
    return null;
  } catch (error) {
    return error instanceof RequestError && error.status !== null && !TEMPORARY_STATUSES.includes(error.status) ? error.message : null;
  }
}
