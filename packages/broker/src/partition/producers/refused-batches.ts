import type { Clock } from "@ottla/host";
import { BATCH_HEADER_BYTES, type BatchHeader, ProtocolError, readBatchHeader } from "@ottla/protocol";
import { isRecent } from "./dropped-producers.ts";

/** Limit on the remembered pairs of producer and partition. Beyond it, the topic whose first refusal is the oldest is forgotten. */
const REMEMBERED_MAX = 10_000;
const SEQUENCE_MODULUS = 2 ** 31;

type BatchSequence = Pick<BatchHeader, "producerId" | "producerEpoch" | "baseSequence">;

interface Refusal {
  readonly batch: BatchSequence;
  /** The monotonic time at which this batch was last refused. */
  readonly refusedMs: number;
}

/** Finds a refused batch of the same producer that must be appended before this one, if there is any. */
export type RefusedBatchLookup = (batch: BatchSequence) => BatchSequence | null;

/**
 * Remembers, for each idempotent producer and partition, the earliest batch that this broker has refused for any reason.
 *
 * A producer has several batches in flight. The first may be refused for a temporary reason, such as unreachable controllers, and the
 * second may arrive when that reason is gone. A partition that has no state for the producer would accept the second batch. Every retry of
 * the first would then be out of order.
 *
 * A refusal no longer counts once the batch has not been retried within the retry window. Another leader may have accepted that batch, and
 * the partition may have dropped the producer's state since.
 */
export class RefusedBatches {
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #limit: number;
  /** The earliest refused batch, by topic and then by {@link keyOf}. */
  readonly #topics = new Map<string, Map<string, Refusal>>();
  #size = 0;

  constructor(clock: Pick<Clock, "monotonicMs">, limit = REMEMBERED_MAX) {
    this.#clock = clock;
    this.#limit = limit;
  }

  /** Records a refused batch.
   * @param topic the topic's name or id, as in the request; a producer always uses the same one of the two */
  add(topic: string, partition: number, batch: Uint8Array): void {
    const refused = readSequence(batch);
    if (refused === null) return;
    const topicRefusals = this.#topics.get(topic);
    const key = keyOf(partition, refused.producerId);
    const first = topicRefusals?.get(key);
    if (first !== undefined && this.#holdsBack(first, refused)) return;
    const refusal = { batch: refused, refusedMs: this.#clock.monotonicMs() };
    if (topicRefusals === undefined) this.#topics.set(topic, new Map([[key, refusal]]));
    else topicRefusals.set(key, refusal);
    if (first !== undefined || ++this.#size <= this.#limit) return;
    const oldest = this.#topics.keys().next();
    if (!oldest.done) this.forgetTopic(oldest.value);
  }

  /** Returns the lookup of refused batches for one partition. */
  lookupFor(topic: string, partition: number): RefusedBatchLookup {
    return (batch) => {
      const first = this.#topics.get(topic)?.get(keyOf(partition, batch.producerId));
      return first !== undefined && this.#holdsBack(first, batch) ? first.batch : null;
    };
  }

  #holdsBack({ batch, refusedMs }: Refusal, later: BatchSequence): boolean {
    return precedes(batch, later) && isRecent(refusedMs, this.#clock.monotonicMs());
  }

  /**
   * Call this when the partition has accepted a batch of this producer. From then on the partition checks the sequence by its own state.
   */
  onAccepted(topic: string, partition: number, batch: Uint8Array): void {
    const topicRefusals = this.#topics.get(topic);
    const producerId = topicRefusals && readSequence(batch)?.producerId;
    if (topicRefusals === undefined || producerId === undefined || !topicRefusals.delete(keyOf(partition, producerId))) return;
    this.#size--;
    if (topicRefusals.size === 0) this.#topics.delete(topic);
  }

  /** Call this when a topic is deleted. If it is created again, running producers continue in the middle of their sequences. */
  forgetTopic(topic: string): void {
    this.#size -= this.#topics.get(topic)?.size ?? 0;
    this.#topics.delete(topic);
  }
}

function keyOf(partition: number, producerId: number): string {
  return `${partition}/${producerId}`;
}

/**
 * Whether batch `one` must be appended before batch `other`. A newer epoch comes first: it fences the older one, whose batches are refused
 * from then on. Sequence numbers wrap around to 0.
 */
function precedes(one: BatchSequence, other: BatchSequence): boolean {
  if (one.producerEpoch !== other.producerEpoch) return one.producerEpoch > other.producerEpoch;
  const distance = (other.baseSequence - one.baseSequence + SEQUENCE_MODULUS) % SEQUENCE_MODULUS;
  return distance > 0 && distance < SEQUENCE_MODULUS / 2;
}

/** The producer and sequence of a batch; null if it has no producer id or cannot be read. */
function readSequence(batch: Uint8Array): BatchSequence | null {
  if (batch.length < BATCH_HEADER_BYTES) return null;
  try {
    const { producerId, producerEpoch, baseSequence } = readBatchHeader(batch);
    return producerId < 0 ? null : { producerId, producerEpoch, baseSequence };
  } catch (error) {
    if (error instanceof ProtocolError) return null;
    throw error;
  }
}
