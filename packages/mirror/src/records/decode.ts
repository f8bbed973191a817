import { type DecodedRecord, openBatch, ProtocolError, type RecordCursor, view } from "@ottla/protocol";
import { type Codecs, deadline } from "@ottla/runtime";
import { type Range, type ReadBatch, readRange } from "./read.ts";
import type { Side } from "../side.ts";

/**
 * The records of a batch within a range. Each record is decoded only when the iteration reaches it, because a small compressed batch may
 * hold millions of records.
 * @throws ProtocolError if the batch cannot be decoded, also during the iteration
 */
export async function recordsOf(
  batch: ReadBatch,
  { from, until }: Pick<Range, "from" | "until">,
  codecs: Codecs,
): Promise<Generator<DecodedRecord, undefined>> {
  const cursor = batch.hasRecords ? await open(batch, codecs) : null;
  function* records(): Generator<DecodedRecord, undefined> {
    while (cursor?.next() === true && cursor.offset < until) {
      const { bytes, offset, timestamp, keyFrom, keyUntil, valueFrom, valueUntil, headers } = cursor;
      const key = keyFrom < 0 ? null : view(bytes, keyFrom, keyUntil);
      if (offset >= from) yield { offset, timestamp, key, value: valueFrom < 0 ? null : view(bytes, valueFrom, valueUntil), headers };
    }
  }
  return records();
}

async function open({ header, bytes }: ReadBatch, codecs: Codecs): Promise<RecordCursor> {
  try {
    return await openBatch(bytes, 0, codecs);
  } catch (cause) {
    if (!(cause instanceof ProtocolError)) throw cause;
    throw new ProtocolError(cause.error, `the batch at offset ${header.baseOffset} cannot be decoded: ${cause.message}`, { cause });
  }
}

/** The committed records of a topic's first partition. */
export async function* recordsOfTopic(side: Side, name: string, bounds?: Pick<Range, "from" | "until">): AsyncGenerator<DecodedRecord> {
  const { cluster, clock, limits } = side;
  using _ = { [Symbol.dispose]: cluster.metadata.watch(name) };
  const limit = deadline(clock, cluster.requestTimeoutMs, `Finding topic "${name}"`, limits.signal);
  const first = { topic: await cluster.metadata.resolve(name, limit.signal).finally(() => limit.cancel()), partition: 0 };
  const range = { ...first, ...(bounds ?? { from: await side.offset(first, "start"), until: await side.offset(first, "stable") }) };
  for await (const batch of readRange(side, range)) yield* await recordsOf(batch, range, cluster.host.codecs);
}
