// Records are validated and encoded in the worker thread. The main thread sends a frame with a list of input records, and gets the encoded
// ones in one or more frames. After the records that precede the first error, the worker closes the session with that error.
import { setImmediate as nextTurn } from "node:timers/promises";
import { deserialize, serialize } from "node:v8";
import type { OutgoingRecord } from "@ottla/client";
import type { Session } from "@ottla/host";
import { type InputRecord, type RecordEncoder, sizeOf } from "@ottla/records";

const RECORDS_PER_FRAME = 500;
/** In either direction: the defaults of a schema can make a small record large. */
const BYTES_PER_FRAME = 256 << 10;
/** The worker lets other tasks run after this long. */
const TURN_MS = 20;

/** Encodes the records of one request. */
export interface ThreadEncoder extends Disposable {
  /** Yields the inputs with their records encoded. If it ends early, `inputs` must end too, such as by its signal.
   * @throws ProtocolError INVALID_REQUEST for a record that does not fit its schema */
  encodeAll(inputs: AsyncIterable<InputRecord>): AsyncIterable<InputRecord>;
}

/** The worker's side. Resolves once the main thread has closed the session. */
export async function serveEncoding(session: Session, encoder: RecordEncoder, chargeCpuTime: (ms: number) => Promise<void>): Promise<void> {
  for await (const frame of session.frames) {
    const records: OutgoingRecord[] = [];
    let [bytes, beganMs] = [0, performance.now()];
    const flush = async (): Promise<void> => {
      await chargeCpuTime(performance.now() - beganMs);
      if (records.length > 0) await session.send([serialize(records.splice(0))]);
      [bytes, beganMs] = [0, performance.now()];
    };
    try {
      for (const input of deserialize(frame) as InputRecord[]) {
        if (bytes >= BYTES_PER_FRAME || performance.now() - beganMs >= TURN_MS) await flush();
        const record = await encoder.encode(input);
        records.push(record);
        bytes += sizeOf(record);
      }
    } finally {
      await flush();
    }
  }
}

/** The main thread's side.
 * @param ended rejects with the worker's error, once it has closed the session */
export async function* encodeThrough(
  session: Session,
  ended: Promise<never>,
  inputs: AsyncIterable<InputRecord>,
): AsyncGenerator<InputRecord> {
  const results = session.frames[Symbol.asyncIterator]();
  for await (const batch of inBatches(inputs)) {
    // If the session is closed, it has no result either.
    await session.send([serialize(batch)]).catch(() => {});
    for (let at = 0; at < batch.length;) {
      const result = await results.next();
      for (const record of deserialize(result.done === true ? await ended : result.value) as OutgoingRecord[]) {
        const { line, sharesLine } = batch[at++] as InputRecord;
        yield { line, sharesLine, record };
      }
    }
  }
}

/** Groups the records that have arrived. None waits for a later one, or is lost by the error of a later one. */
async function* inBatches(inputs: AsyncIterable<InputRecord>): AsyncGenerator<InputRecord[]> {
  const iterator = inputs[Symbol.asyncIterator]();
  const failed = (): null => null;
  try {
    let next = iterator.next();
    for (let result: IteratorResult<InputRecord> | null = await next; result.done !== true; result = await next) {
      const batch: InputRecord[] = [];
      const waited = nextTurn(null);
      for (let bytes = 0; result !== null && result.done !== true;) {
        batch.push(result.value);
        bytes += sizeOf(result.value.record);
        next = iterator.next();
        const arrived = next.catch(failed);
        result = batch.length < RECORDS_PER_FRAME && bytes < BYTES_PER_FRAME ? await Promise.race([arrived, waited]) : null;
      }
      yield batch;
    }
  } finally {
    // Not awaited: it waits for the record that has been asked for, which may never come.
    void iterator.return?.().catch(failed);
  }
}
