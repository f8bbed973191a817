import {
  BATCH_HEADER_BYTES,
  type BatchHeader,
  type Compression,
  keylessRecords,
  producedBatchError,
  ProtocolError,
  provesCorruption,
  readBatchHeader,
  recompress,
  RecordCheck,
  type RecordTimes,
  type SchemaIdScan,
  tryReadBatchHeader,
  validateBatch,
} from "@ottla/protocol";
import type { TopicSettings } from "@ottla/settings";
import { Limiter } from "@ottla/host";
import { ClientWarnings } from "../../client-warnings.ts";
import { isCompacted } from "../../partition/cleanup/compaction.ts";
import { missingKeyError } from "../../partition/errors.ts";
import type { Partition } from "../../partition/partition.ts";
import { invalidRecordsError, schemasUnavailableError, SchemaValidation } from "../../schemas/schema-validation.ts";
import type { Components } from "../components.ts";
import { BatchChecker, type CheckedRecords } from "./batch-checker.ts";

/** Limit on the batches that are checked or recompressed at the same time. Each may take 64 MiB of memory. */
const PREPARING_MAX = 2;
/** The warnings about one topic are at least this far apart. */
const WARN_EVERY_MS = 60_000;

/** The batch to append, or the error that rejects it. */
export interface PreparedBatch {
  readonly records: Uint8Array;
  readonly refusal: ProtocolError | null;
  /** What the check of its records has found; null if they were not checked. */
  readonly checked: RecordTimes | null;
  /** Rejects the batch unless it is a duplicate: what is in the log is acknowledged, even if its schema has been deleted since. */
  readonly schemaError?: ProtocolError | null;
}

/** The batch has a schema id that this broker may not have heard of yet. */
const NEEDS_CATCH_UP = "needs-catch-up";
type Preparation = PreparedBatch | typeof NEEDS_CATCH_UP;

/**
 * Prepares produced batches for the log: checks the records of compressed ones, validates schema ids, and recompresses batches whose codec
 * differs from their topic's compression.type. The batches of a partition keep their order: while one is being prepared, later ones wait.
 * So partitions also take turns. The queues need no limit of their own, because every waiting batch counts against the broker's memory
 * budget for requests.
 */
export class BatchPreparation {
  readonly #components: Components<"codecs">;
  readonly #checker: BatchChecker;
  readonly #schemas: SchemaValidation;
  readonly #warnings: ClientWarnings;
  readonly #slots = new Limiter(PREPARING_MAX);
  /** The last pending append of each partition. */
  readonly #queues = new Map<Partition, Promise<unknown>>();

  constructor(components: Components<"clock" | "codecs" | "controllerLink" | "image" | "logger">, maxCheckedBytes: number) {
    this.#components = components;
    this.#checker = new BatchChecker(components.clock, components.codecs, maxCheckedBytes);
    this.#schemas = new SchemaValidation(components.clock, components.image, components.controllerLink);
    this.#warnings = new ClientWarnings(components.clock, components.logger, WARN_EVERY_MS);
  }

  get schemaValidation(): SchemaValidation {
    return this.#schemas;
  }

  /** Prepares a batch, and appends it after the earlier ones of its partition.
   * @param append appends the batch; called immediately if the batch need not wait. If it returns a promise, later batches wait for it */
  appendInOrder<T>(partition: Partition, batch: Uint8Array, append: (ready: PreparedBatch) => T | Promise<T>): T | Promise<T> {
    const previousAppend = this.#queues.get(partition);
    const ready = previousAppend === undefined ? this.#tryPrepareInline(partition, batch, this.#schemas.arrival) : null;
    const appended =
      ready !== null && ready !== NEEDS_CATCH_UP ? append(ready) : this.#appendAfter(previousAppend, partition, batch, ready, append);
    return appended instanceof Promise ? this.#enqueue(partition, appended) : appended;
  }

  /** Runs other work that reads or decompresses batches. It waits for its turn like a batch of the partition, so the same limits apply. */
  runInOrder<T>(partition: Partition, work: (checker: BatchChecker) => Promise<T>): Promise<T> {
    const previous = this.#queues.get(partition) ?? Promise.resolve();
    const result = previous.then(() => this.#slots.run(() => work(this.#checker)));
    return this.#enqueue(partition, result);
  }

  /** Makes the partition's later batches wait for this work. */
  #enqueue<T>(partition: Partition, work: Promise<T>): Promise<T> {
    const queueTail = work
      .catch(() => {})
      .then(() => {
        if (this.#queues.get(partition) === queueTail) this.#queues.delete(partition);
      });
    this.#queues.set(partition, queueTail);
    return work;
  }

  async #appendAfter<T>(
    previousAppend: Promise<unknown> | undefined,
    partition: Partition,
    batch: Uint8Array,
    tried: typeof NEEDS_CATCH_UP | null,
    append: (ready: PreparedBatch) => T | Promise<T>,
  ): Promise<T> {
    // The producer's transaction was verified for this leadership. If this broker loses it and leads again later, the transaction may have
    // ended between.
    const { leader } = partition;
    const { arrival } = this.#schemas;
    const prepare = async (): Promise<Preparation | null> =>
      partition.leader === leader ? this.#prepare(partition, batch, arrival) : null;
    let ready: Preparation | null = tried;
    if (previousAppend !== undefined) {
      await previousAppend;
      ready = this.#tryPrepareInline(partition, batch, arrival);
    }
    ready ??= await this.#slots.run(prepare);
    // The batch is prepared again from the start, so that it holds neither a slot nor decompressed records while it waits.
    while (ready === NEEDS_CATCH_UP)
      ready = (await this.#schemas.catchUp(arrival))
        ? (this.#tryPrepareInline(partition, batch, arrival) ?? (await this.#slots.run(prepare)))
        : { records: batch, refusal: null, checked: null, schemaError: schemasUnavailableError(partition) };
    return append(ready !== null && partition.leader === leader ? ready : rejected(batch, leadershipEnded(partition)));
  }

  /** @returns null if the batch needs `#prepare` */
  #tryPrepareInline(partition: Partition, batch: Uint8Array, arrival: number): Preparation | null {
    const { settings } = partition;
    const header = tryReadBatchHeader(batch);
    if (header !== null && compressionFor(header.codec, settings) !== null) return null;
    const scan = this.#schemas.newScan(partition);
    const isCaughtUp = this.#schemas.isCaughtUp(arrival);
    const isChecked = scan !== null || (header?.codec !== "none" && (settings.compressionValidationEnable || isCompacted(settings)));
    // The append itself checks uncompressed records, and rejects a batch without a valid header.
    if (header === null || !isChecked) return { records: batch, refusal: null, checked: null };
    try {
      if (header.codec === "none") {
        const check = new RecordCheck(header, batch, BATCH_HEADER_BYTES, scan);
        check.advance(batch.length);
        return withSchemasChecked(partition, { records: batch, refusal: null, checked: check.times }, scan, isCaughtUp);
      }
      const records = this.#checker.tryCheckInline(batch, header, scan);
      if (records === null) return null;
      const prepared = withKeysChecked(partition, batch, header, records);
      if (prepared.refusal !== null) return rejected(batch, frameError(batch, settings) ?? prepared.refusal);
      return withSchemasChecked(partition, prepared, scan, isCaughtUp);
    } catch (error) {
      return rejected(batch, frameError(batch, settings) ?? withoutStack(producedBatchError(error)));
    }
  }

  async #prepare(partition: Partition, batch: Uint8Array, arrival: number): Promise<Preparation> {
    const { settings } = partition;
    const header = readBatchHeader(batch);
    const target = compressionFor(header.codec, settings);
    const refusal = frameError(batch, settings);
    if (refusal !== null) return rejected(batch, refusal);
    const scan = this.#schemas.newScan(partition);
    const isCaughtUp = this.#schemas.isCaughtUp(arrival);
    let records: CheckedRecords;
    try {
      records = await this.#checker.check(batch, header, scan);
    } catch (error) {
      const refusal = withoutStack(producedBatchError(error));
      if (provesCorruption(error)) return rejected(batch, refusal);
      // The batch may be valid. But some topics need keys or schema ids checked, and a batch that is too large to recompress cannot get
      // the topic's codec.
      const isCodecMissing = refusal.error === "UNSUPPORTED_COMPRESSION_TYPE";
      if (isCompacted(settings) || scan !== null || (target !== null && !isCodecMissing)) return rejected(batch, refusal);
      this.#warn(partition, "check compressed batches", refusal);
      return { records: batch, refusal: null, checked: null };
    }
    const prepared = withKeysChecked(partition, batch, header, records);
    if (prepared.refusal === null && scan !== null && scan.found.length > 0)
      return withSchemasChecked(partition, prepared, scan, isCaughtUp);
    if (target === null || prepared.refusal !== null) return prepared;
    try {
      return { records: await recompress(batch, records.bytes, target, this.#components.codecs), refusal: null, checked: records.times };
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      // The codec is unavailable on this node, although it may work on the node that accepted the topic's compression.type.
      this.#warn(partition, `recompress batches to ${target.codec}`, error);
      return prepared;
    }
  }

  #warn({ topicName: topic }: Partition, action: string, error: ProtocolError): void {
    const text = `Cannot ${action} for topic ${topic} (${error.message}); storing them as the producer sent them`;
    this.#warnings.warn(`${action} ${topic}`, { topic, err: error }, text);
  }
}

function rejected(batch: Uint8Array, refusal: ProtocolError): PreparedBatch {
  return { records: batch, refusal, checked: null };
}

/**
 * Copies an error without its stack and cause. V8's stack frames keep their `this` alive, here the decompressed records or the memory of a
 * codec, and the error lives until all batches of the request are done.
 */
function withoutStack({ error, message, notAppended, records, details }: ProtocolError): ProtocolError {
  return new ProtocolError(error, message, { notAppended, records, ...(details && { details }) });
}

function withKeysChecked(partition: Partition, batch: Uint8Array, header: BatchHeader, { bytes, times }: CheckedRecords): PreparedBatch {
  if (!times.keyless || !isCompacted(partition.settings)) return { records: batch, refusal: null, checked: times };
  return rejected(batch, missingKeyError(`partition ${partition.index} of topic ${partition.topicName}`, keylessRecords(header, bytes)));
}

/** @param isCaughtUp as it was before the scan began */
function withSchemasChecked(partition: Partition, prepared: PreparedBatch, scan: SchemaIdScan | null, isCaughtUp: boolean): Preparation {
  if (scan === null) return prepared;
  const { found } = scan;
  if (!isCaughtUp && found.some(({ id }) => id !== null)) return NEEDS_CATCH_UP;
  const error = invalidRecordsError(partition, found);
  return error === null ? prepared : { ...prepared, schemaError: withoutStack(error) };
}

export function leadershipEnded({ index, topicName }: Partition): ProtocolError {
  const text = `Cannot append to partition ${index} of topic ${topicName}: its leader changed while the batch was being checked; send it again`;
  return new ProtocolError("NOT_LEADER_OR_FOLLOWER", text, { notAppended: true });
}

/**
 * What is wrong with the size, CRC or header of a batch; null if nothing is. A batch that was damaged in transit must not be taken for a
 * corrupt one, which the producer would not send again.
 */
function frameError(batch: Uint8Array, { maxMessageBytes }: TopicSettings): ProtocolError | null {
  try {
    validateBatch(batch, { maxBytes: maxMessageBytes });
    return null;
  } catch (error) {
    if (error instanceof ProtocolError) return error;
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
