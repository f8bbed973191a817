import { PreferredReadReplica } from "./preferred-read-replica.ts";

/** The state of the fetches of one partition: the one in flight, the replica that answers, and the delay after errors. */
export class FetchState {
  readonly readReplica = new PreferredReadReplica();
  /** The node to which a fetch is in flight; null if there is none. */
  node: number | null = null;
  /** Identifies the fetch in flight: answers to earlier ones are ignored. */
  token = 0;
  /** The next fetch waits until this monotonic time. */
  retryAtMs = Number.NEGATIVE_INFINITY;
  /** How many fetches have failed in a row. */
  failures = 0;
  /** The leader and its epoch at the last failure: a new leader is tried without waiting. */
  leadershipAtFailure: string | null = null;
  /** The monotonic time at which the current series of storage errors began. */
  storageErrorsSinceMs: number | null = null;

  /** Called when a fetch is sent.
   * @returns its token */
  begin(node: number): number {
    this.node = node;
    return ++this.token;
  }

  succeeded(): void {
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
