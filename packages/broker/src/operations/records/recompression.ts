import {
  type Compression,
  keylessRecords,
  ProtocolError,
  readBatchHeader,
  recompress,
  type TopicSettings,
  validateBatch,
} from "@ottla/protocol";
import { isCompacted } from "../../partition/cleanup/compaction.ts";
import { missingKeyError } from "../../partition/errors.ts";
import type { Partition } from "../../partition/partition.ts";
import { Semaphore } from "../../slots.ts";
import type { BrokerParts } from "../context.ts";

/** Limit on the batches that are recompressed at the same time. Each may take 64 MiB of memory. */
const RECOMPRESSING_MAX = 2;
/** Warnings are at least this far apart. */
const WARN_EVERY_MS = 60_000;

/** The batch to append, or the error that refuses it. */
interface PreparedBatch {
  readonly records: Uint8Array;
  readonly refusal: ProtocolError | null;
}

/** Recompresses batches whose codec differs from their topic's compression.type. For compacted topics it also decompresses all compressed batches, to check
 * that each record has a key. The batches of a partition keep their order: while one is being recompressed, later ones wait. The queue needs no limit of its
 * own, because every waiting batch counts against the broker's memory budget for requests. */
export class Recompression {
  readonly #parts: Pick<BrokerParts, "clock" | "codecs" | "logger">;
  readonly #slots = new Semaphore(RECOMPRESSING_MAX);
  /** The last pending append of each partition. */
  readonly #queues = new Map<Partition, Promise<unknown>>();
  #warnedAtMs = -Infinity;

  constructor(parts: Pick<BrokerParts, "clock" | "codecs" | "logger">) {
    this.#parts = parts;
  }

  /** Recompresses or checks a batch if necessary, and appends it after the earlier ones of its partition.
   * @param append appends the batch; called when it is the batch's turn
   * @returns null if the batch needs no work and no earlier batch is pending; `append` is then not called, and the caller appends the batch itself */
  appendInOrder<T>(partition: Partition, batch: Uint8Array, append: (ready: PreparedBatch) => T): Promise<T> | null {
    const previousAppend = this.#queues.get(partition);
    const codec = codecOf(batch);
    const target = codec === null ? null : compressionFor(codec, partition.settings);
    const checksKeys = codec !== null && codec !== "none" && isCompacted(partition.settings);
    if (previousAppend === undefined && target === null && !checksKeys) return null;
    const ready =
      target === null && !checksKeys
        ? { records: batch, refusal: null }
        : this.#slots.run(() => this.#prepare(partition, batch, target, checksKeys));
    const appended = Promise.all([ready, previousAppend]).then(([prepared]) => append(prepared));
    const queueTail = appended
      .catch(() => {})
      .then(() => {
        if (this.#queues.get(partition) === queueTail) this.#queues.delete(partition);
      });
    this.#queues.set(partition, queueTail);
    return appended;
  }

  /** @param target the compression to convert the batch to; null to keep its own */
  async #prepare(partition: Partition, batch: Uint8Array, target: Compression | null, checksKeys: boolean): Promise<PreparedBatch> {
    try {
      validateBatch(batch, { maxBytes: partition.settings.maxMessageBytes });
      const keyless = checksKeys ? await keylessRecords(batch, this.#parts.codecs) : [];
      if (keyless.length > 0)
        return { records: batch, refusal: missingKeyError(`partition ${partition.index} of topic ${partition.topicName}`, keyless) };
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      return { records: batch, refusal: error };
    }
    return target === null ? { records: batch, refusal: null } : this.#recompress(partition, batch, target);
  }

  async #recompress(partition: Partition, batch: Uint8Array, target: Compression): Promise<PreparedBatch> {
    try {
      return { records: await recompress(batch, target, this.#parts.codecs), refusal: null };
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      if (error.error !== "UNSUPPORTED_COMPRESSION_TYPE") return { records: batch, refusal: error };
      // A codec's npm package is not installed on this node, although it may be on the node that accepted the topic's compression.type.
      // Storing the batch unchanged is better than rejecting it.
      this.#warn(partition, target, error);
      return { records: batch, refusal: null };
    }
  }

  #warn({ topicName }: Partition, { codec }: Compression, error: ProtocolError): void {
    const nowMs = this.#parts.clock.monotonicMs();
    if (nowMs - this.#warnedAtMs < WARN_EVERY_MS) return;
    this.#warnedAtMs = nowMs;
    this.#parts.logger.warn(
      { topic: topicName, err: error },
      `Cannot recompress batches of topic ${topicName} to ${codec} (${error.message}); storing them as the producer sent them`,
    );
  }
}

/** The codec of a batch; null if its header cannot be read. */
function codecOf(batch: Uint8Array): Compression["codec"] | null {
  try {
    return readBatchHeader(batch).codec;
  } catch (error) {
    if (error instanceof ProtocolError) return null;
    throw error;
  }
}

/** The compression to which a batch must be converted for its topic; null if the batch can stay as it is. */
function compressionFor(present: Compression["codec"], settings: TopicSettings): Compression | null {
  const { compressionType: type, compressionGzipLevel, compressionZstdLevel } = settings;
  if (type === "producer") return null;
  const codec = type === "uncompressed" ? "none" : type;
  if (present === codec) return null;
  return { codec, level: codec === "gzip" ? compressionGzipLevel : codec === "zstd" ? compressionZstdLevel : undefined };
}
