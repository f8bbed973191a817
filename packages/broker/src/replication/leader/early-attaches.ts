import { type pb, ProtocolError } from "@ottla/protocol";

/** Limit on the waiting requests of one follower. */
const EARLY_MAX = 50_000;

/**
 * Holds the attach requests (a follower's requests to start replicating a partition) that this broker cannot answer yet because its
 * metadata are older than the follower's: its image does not show yet that it leads the partition, or that the follower is registered.
 */
export class EarlyAttaches {
  #requests = new Map<string, pb.AttachPartition>();

  /** @returns the error when too many are waiting */
  add(key: string, request: pb.AttachPartition): ProtocolError | null {
    if (this.#requests.size >= EARLY_MAX)
      return new ProtocolError("UNKNOWN_LEADER_EPOCH", `${EARLY_MAX} attach requests already wait for newer metadata: try again`);
    // The topic id is copied, because a view would keep the whole frame in memory.
    this.#requests.set(key, { ...request, topicId: request.topicId.slice() });
    return null;
  }

  get(key: string): pb.AttachPartition | undefined {
    return this.#requests.get(key);
  }

  delete(key: string): void {
    this.#requests.delete(key);
  }

  /** Removes and returns all requests. */
  take(): Iterable<pb.AttachPartition> {
    const requests = this.#requests.values();
    if (this.#requests.size > 0) this.#requests = new Map();
    return requests;
  }
}
