import type { Uuid } from "@ottla/protocol";
import type { Logger } from "@ottla/runtime";
import type { BrokerConnection } from "../connection/broker-connection.ts";
import type { TopicInfo } from "../connection/topics.ts";

/** How long after a batch was written the end of the connection may mean that it is lost. */
const DOUBT_MS = 30_000;

const byConnection = new WeakMap<BrokerConnection, UnacknowledgedBatches>();

/**
 * What the producers of a client know of the batches that they send to one broker with `acks: 0`. A broker rejects such a batch by closing
 * the connection, which they share.
 */
export class UnacknowledgedBatches {
  readonly #connection: BrokerConnection;
  /** The size of the largest batch of each topic that the broker has accepted since the connection was opened. */
  readonly #acceptedBytes = new Map<Uuid, number>();
  /** The monotonic time of each topic's last batch, while it is in doubt. */
  readonly #writtenMs = new Map<string, number>();
  #trustsMetadata = true;

  private constructor(connection: BrokerConnection) {
    this.#connection = connection;
  }

  static of(connection: BrokerConnection): UnacknowledgedBatches {
    const batches = byConnection.get(connection) ?? new UnacknowledgedBatches(connection);
    byConnection.set(connection, batches);
    return batches;
  }

  get areInDoubt(): boolean {
    return this.#writtenMs.size > 0;
  }

  /** Never for the first batch of a topic, whose response also shows whether the user may write to it. */
  isKnownToFit({ id, maxBatchBytes }: TopicInfo, bytes: number): boolean {
    const acceptedBytes = this.#acceptedBytes.get(id);
    if (acceptedBytes === undefined) return false;
    return bytes <= (this.#trustsMetadata && Number.isFinite(maxBatchBytes) ? maxBatchBytes : acceptedBytes);
  }

  onAccepted({ id }: TopicInfo, bytes: number): void {
    this.#acceptedBytes.set(id, Math.max(this.#acceptedBytes.get(id) ?? 0, bytes));
  }

  onWritten({ name }: TopicInfo, nowMs: number): void {
    this.#writtenMs.set(name, nowMs);
  }

  /** Reports the batches in doubt if the connection has ended. Must be called before it is opened again. */
  check(logger: Logger, nowMs: number): void {
    const { produce, label } = this.#connection;
    for (const [name, writtenMs] of this.#writtenMs) if (nowMs - writtenMs > DOUBT_MS) this.#writtenMs.delete(name);
    if (produce.isOpen) return;
    this.#acceptedBytes.clear();
    if (!this.areInDoubt) return;
    const topics = Array.from(this.#writtenMs.keys(), (name) => `"${name}"`).join(", ");
    this.#writtenMs.clear();
    this.#trustsMetadata = false;
    logger.error(
      { broker: label },
      `the last records sent to ${topics} with acks: 0 may be lost: the connection to ${label} has ended, which is also how a broker rejects them, as after max.message.bytes was lowered, a permission was removed or a leader has moved. Use acks: 1 or "all" to have such records retried or rejected`,
    );
  }
}
