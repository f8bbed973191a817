import { PreferredReadReplica } from "./preferred-read-replica.ts";

/** The state of the fetches of one partition: the one in flight, the replica that answers, and the delay after errors. */
export class FetchState {
  readonly readReplica = new PreferredReadReplica();
  /** The node to which a fetch is in flight; null if there is none. */
  node: number | null = null;
  /** Identifies the fetch in flight: answers to earlier ones are ignored. */
  token = 0;
  /** The partition's size limit in its last fetch. */
  limitBytes = Number.POSITIVE_INFINITY;
  /** Whether the last response had no records, neither for this partition nor for any other. */
  wasLastResponseEmpty = false;
  /** The next fetch waits until this monotonic time. */
  retryAtMs = Number.NEGATIVE_INFINITY;
  /** How many fetches have failed in a row. */
  failures = 0;
  /** The leader and its epoch at the last failure: a new leader is tried without waiting. */
  leadershipAtFailure: string | null = null;
  /** The monotonic time at which the current series of storage errors began. */
  storageErrorsSinceMs: number | null = null;
  /** Why the last fetch failed or was not sent; null after a success. */
  lastError: string | null = null;
  successes = 0;
  /** The high watermark in the last response, also if an open transaction hides the records before it. */
  logEndOffset = -1;
  /** Since when the reader has not been able to take from the buffer, and the batch that has been first in it. */
  waiting: { batch: object | undefined; readonly sinceMs: number } | null = null;

  /** Called when a fetch is sent.
   * @returns its token */
  begin(node: number, limitBytes: number): number {
    this.limitBytes = limitBytes;
    this.node = node;
    return ++this.token;
  }

  succeeded(logEndOffset: number): void {
    this.successes++;
    this.lastError = null;
    this.logEndOffset = logEndOffset;
    this.failures = 0;
    this.storageErrorsSinceMs = null;
  }

  /** Abandons the fetch in flight, so that its response is ignored. */
  drop(): void {
    this.token++;
    this.node = null;
    this.storageErrorsSinceMs = null;
  }
}
