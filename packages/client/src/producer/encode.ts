import type { Codecs } from "@ottla/runtime";
import { compressBatch, type BatchOptions } from "@ottla/protocol";
import type { Batch } from "./batch.ts";
import type { ProducerId } from "./partition-queue.ts";
import type { ProducerSettings } from "./settings.ts";

/** Encodes the batch with its producer id and sequence number, and stores the bytes in `batch.encoded`.
 * @returns null without compression; otherwise a promise that resolves when the compression, which runs in the background, has finished
 * @throws ProtocolError (also as a rejection) when the codec is unavailable */
export function encodeForSending(
  batch: Batch,
  producerId: ProducerId | null,
  compression: ProducerSettings["compression"],
  codecs: Codecs,
): Promise<void> | null {
  const options: BatchOptions =
    producerId === null
      ? {}
      : {
          producerId: producerId.producerId,
          producerEpoch: producerId.epoch,
          baseSequence: batch.sequence,
          isTransactional: producerId.isTransactional,
        };
  if (compression === "none") {
    batch.encoded = batch.encode(options);
    return null;
  }
  const { attempt } = batch;
  batch.isCompressing = true;
  return compressBatch(batch.encode(options), compression, codecs)
    .then((encoded) => {
      if (batch.attempt === attempt) batch.encoded = encoded; // otherwise the batch has got another sequence meanwhile
    })
    .finally(() => {
      batch.isCompressing = false;
    });
}
