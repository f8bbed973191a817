import type { BrokerAction, BrokerActions } from "@ottla/testbed";
import type { BrokersThread } from "./brokers-thread.ts";

/** `Cluster.reset` has to wait for a sync that has begun. */
const MAX_SYNC_MS = 2000;
const MAX_ROUND_TRIP_MS = 2000;
const MIN_BYTES_PER_SECOND = 1000;

export interface LinkOptions {
  /** In each direction, for all clients of the broker together. At least 1000; unlimited by default. */
  readonly bytesPerSecond?: number;
  /** At most 2000; 0 by default. */
  readonly roundTripMs?: number;
}

/** One broker of a test cluster, with the faults that a test can cause in it. `Cluster.reset` ends all of them. */
export class TestBroker {
  readonly #thread: () => BrokersThread;
  readonly #find: () => Promise<number>;
  #nodeId: Promise<number> | null = null;

  /** @param find returns the node id. It is called with the first action, so that the broker stays the same from then on */
  constructor(thread: () => BrokersThread, find: () => Promise<number>) {
    this.#thread = thread;
    this.#find = find;
  }

  /** The broker's node id. */
  get id(): Promise<number> {
    this.#nodeId ??= this.#find();
    return this.#nodeId;
  }

  /** Kills the broker, as SIGKILL does. Its stored data is still there after {@link start}. */
  kill(): Promise<void> {
    return this.#act("kill");
  }

  /** Stops the broker gracefully, as SIGTERM does: it first hands its partitions to other leaders. */
  stop(): Promise<void> {
    return this.#act("stop");
  }

  /** Restarts the broker, with the data on its disk. */
  start(): Promise<void> {
    return this.#act("start");
  }

  /** Suspends the broker, as SIGSTOP does: its connections stay open, and it does not answer. */
  freeze(): Promise<void> {
    return this.#act("freeze");
  }

  /** Resumes the broker after {@link freeze}. */
  thaw(): Promise<void> {
    return this.#act("thaw");
  }

  /** Cuts the broker's network to the other brokers, to clients, or to both. */
  cutOff(from: "brokers" | "clients" | "everybody" = "everybody"): Promise<void> {
    return this.#act("cutOff", from);
  }

  /**
   * Keeps the other brokers from reaching this one, as a wrong firewall rule does, until {@link reconnect}. Its own connections to them
   * work, and so do those of clients.
   */
  makeUnreachable(): Promise<void> {
    return this.#act("makeUnreachable");
  }

  /** Restores the broker's network. Messages sent in the meantime arrive now. */
  reconnect(): Promise<void> {
    return this.#act("reconnect");
  }

  /** Delays each message between this broker and its clients; 0 removes the delay. */
  slowDown(delayMs: number): Promise<void> {
    return this.#act("slowDown", delayMs);
  }

  /**
   * Limits the bytes between this broker and its clients, as a distant or narrow link does. The first call breaks the open connections,
   * so clients connect again.
   * @param link null removes the limits
   */
  async slowLink(link: LinkOptions | null): Promise<void> {
    if (link === null) return await this.#act("slowLink", null);
    const { bytesPerSecond = Number.POSITIVE_INFINITY, roundTripMs = 0 } = link ?? {};
    if (bytesPerSecond === Number.POSITIVE_INFINITY && roundTripMs === 0)
      throw new RangeError("slowLink needs a limit, such as { bytesPerSecond: 100_000, roundTripMs: 80 }, or null to remove the limits");
    if (!(bytesPerSecond >= MIN_BYTES_PER_SECOND))
      throw new RangeError(`bytesPerSecond is ${bytesPerSecond}, but must be at least ${MIN_BYTES_PER_SECOND}; cutOff() stops all bytes`);
    if (!(roundTripMs >= 0 && roundTripMs <= MAX_ROUND_TRIP_MS))
      throw new RangeError(`roundTripMs is ${roundTripMs}, but must be from 0 to ${MAX_ROUND_TRIP_MS}; cutOff() stops all bytes`);
    await this.#act("slowLink", { bytesPerSecond, roundTripMs });
  }

  /** Makes each sync of the broker's disk take this long, as on a throttled cloud volume.
   * @param syncMs at most 2000; 0 removes the delay */
  async slowDisk(syncMs: number): Promise<void> {
    if (!(syncMs >= 0 && syncMs <= MAX_SYNC_MS))
      throw new RangeError(`slowDisk got ${syncMs}, but needs from 0 to ${MAX_SYNC_MS} milliseconds; hangDisk() stops all syncs`);
    await this.#act("slowDisk", syncMs);
  }

  /** Keeps every sync of the broker's disk from finishing, while its process and network work. */
  hangDisk(): Promise<void> {
    return this.#act("hangDisk");
  }

  /** Makes the records that the broker has stored so far unreadable, as bad sectors do. */
  damageDisk(): Promise<void> {
    return this.#act("damageDisk");
  }

  /** Ends {@link slowDisk}, {@link hangDisk} and {@link damageDisk}. */
  healDisk(): Promise<void> {
    return this.#act("healDisk");
  }

  /** Fills the broker's disk, so that no free space is left. */
  fillDisk(): Promise<void> {
    return this.#act("fillDisk");
  }

  /** Frees the space that {@link fillDisk} has taken. */
  freeDisk(): Promise<void> {
    return this.#act("freeDisk");
  }

  async #act<A extends BrokerAction>(action: A, argument?: BrokerActions[A]): Promise<void> {
    await this.#thread().call("broker", await this.id, action, argument);
  }
}
