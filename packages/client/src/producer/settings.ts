import { OptionError } from "../errors.ts";
import { enumOption, rejectUnknownOptions, describeValue, wholeNumberOption } from "../options.ts";
import type { Partitioner, ProducerOptions } from "./api.ts";

const KIB = 1024;
const MIB = KIB * KIB;

/** A batch must fit into one gRPC message, which may have 8 MiB, together with the other fields of the request. */
export const MAX_RECORD_BYTES = 8 * MIB - 64 * KIB;

/** The longest transactional id that the cluster accepts, in characters. */
const MAX_ID_LENGTH = 1_000;

/** The options of a producer after validation, with the defaults filled in. */
export interface ProducerSettings {
  readonly acks: -1 | 0 | 1;
  /** null if batches wait only while a request is in flight. */
  readonly lingerMs: number | null;
  readonly batchBytes: number;
  readonly compression: "none" | "gzip" | "snappy" | "lz4" | "zstd";
  readonly maxBufferedBytes: number;
  readonly deliveryTimeoutMs: number;
  readonly idempotent: boolean;
  readonly partitioner: Partitioner | null;
  /** null without transactions. */
  readonly transactionalId: string | null;
  readonly transactionTimeoutMs: number;
}

/** @throws OptionError for an unknown option, an invalid value, or options that contradict each other */
export function producerSettings(options: ProducerOptions): ProducerSettings {
  rejectUnknownOptions("the producer", options, [
    "acks",
    "lingerMs",
    "batchBytes",
    "compression",
    "maxBufferedBytes",
    "deliveryTimeoutMs",
    "idempotent",
    "partitioner",
    "transactionalId",
    "transactionTimeoutMs",
  ]);
  const acks = enumOption<"all" | 1 | 0>("acks", options.acks, "all", ["all", 1, 0]);
  const idempotent = enumOption("idempotent", options.idempotent, acks === "all", [true, false]);
  if (idempotent && acks !== "all")
    throw new OptionError(
      "idempotent",
      `Cannot use idempotent: true with acks: ${acks}: idempotence requires acks: "all"; remove one of the two options`,
    );
  const { partitioner = null } = options;
  if (partitioner !== null && typeof partitioner !== "function")
    throw new OptionError("partitioner", `Cannot use partitioner: ${describeValue(partitioner)}: it must be a function`);
  const { transactionalId = null } = options;
  if (transactionalId !== null && (typeof transactionalId !== "string" || transactionalId === "" || transactionalId.length > MAX_ID_LENGTH))
    throw new OptionError(
      "transactionalId",
      `Cannot use transactionalId: ${describeValue(transactionalId)}: it must be a name with at most ${MAX_ID_LENGTH} characters`,
    );
  if (transactionalId !== null && !idempotent)
    throw new OptionError(
      acks === "all" ? "idempotent" : "acks",
      `Cannot use transactionalId with ${acks === "all" ? "idempotent: false" : `acks: ${acks}`}: transactions need acks: "all" and idempotence, which are the defaults`,
    );
  if (transactionalId === null && options.transactionTimeoutMs !== undefined)
    throw new OptionError(
      "transactionTimeoutMs",
      "Cannot use transactionTimeoutMs without transactionalId: only a transactional producer has this timeout",
    );
  return {
    acks: acks === "all" ? -1 : acks,
    lingerMs:
      options.lingerMs === undefined ? null : wholeNumberOption("lingerMs", options.lingerMs, 0, { min: 0, max: 60_000, unit: "ms" }),
    batchBytes: wholeNumberOption("batchBytes", options.batchBytes, 1_000_000, { min: 1, max: MAX_RECORD_BYTES, unit: "bytes" }),
    compression: enumOption("compression", options.compression, "none", ["none", "gzip", "snappy", "lz4", "zstd"]),
    maxBufferedBytes: wholeNumberOption("maxBufferedBytes", options.maxBufferedBytes, 32 * MIB, {
      min: KIB,
      max: 1024 * MIB * 8,
      unit: "bytes",
    }),
    deliveryTimeoutMs: wholeNumberOption("deliveryTimeoutMs", options.deliveryTimeoutMs, 120_000, { min: 10, max: 86_400_000, unit: "ms" }),
    idempotent,
    partitioner,
    transactionalId,
    transactionTimeoutMs: wholeNumberOption("transactionTimeoutMs", options.transactionTimeoutMs, 60_000, {
      min: 100,
      max: 86_400_000,
      unit: "ms",
    }),
  };
}
