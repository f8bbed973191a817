import { messageOf } from "@ottla/runtime";
import { batches, openBatch, originalTopicOf, pb, ProtocolError, provesCorruption, view } from "@ottla/protocol";
import type { Cluster } from "../connection/cluster.ts";
import { asOriginal, bufferView, headerBuffers, DeliveredRecord, withoutAddress } from "../consumer/decode/record.ts";
import type { ReceivedRecord } from "../records.ts";
import { type HeldRecordId, HeldRecord } from "./held-record.ts";
import type { ShareSettings } from "./options.ts";
import type { Acknowledger } from "./outcomes.ts";

/** The pause after which other members may try a record that this consumer cannot read. */
const UNREADABLE_PAUSE_MS = 60_000;

interface ReadContext {
  readonly cluster: Cluster;
  readonly settings: ShareSettings;
  /** Sends the acknowledgements of records (accept, release, reject) to the brokers. */
  readonly acknowledger: Acknowledger;
}

/** Decodes the records that this share consumer has acquired from a broker. Records that cannot be read are released to other members.
 * @param deliveryLimit the highest delivery count that a record may reach */
export async function decodeAcquiredRecords(
  { cluster, settings, acknowledger }: ReadContext,
  { at, node }: Pick<HeldRecordId, "at" | "node">,
  { records, taken, leaderEpoch = 0, lockId = 0 }: pb.SharedPartition,
  deliveryLimit: number,
): Promise<HeldRecord[]> {
  const { clock, codecs } = cluster.host;
  const original = settings.names.includes(at.topic) ? null : originalTopicOf(at.topic);
  // Keys and values are views of the batch's bytes, normally Buffers (`bufferView`). If the topic has codecs that decode its keys and
  // values, they get a plain Uint8Array (`view`), because its `slice` makes a copy and that of a Buffer does not.
  const makeView = settings.codecs.has(original ?? at.topic) ? view : bufferView;
  /** The counts of each acquired record, by offset. An entry is removed when its record is found in a batch. */
  const acquired = new Map<number, pb.TakenRecords>();
  for (const run of taken) for (let offset = run.firstOffset; offset <= run.lastOffset; offset++) acquired.set(offset, run);
  const read: HeldRecord[] = [];
  const idOf = (offset: number): HeldRecordId => ({ at, node, offset, leaderEpoch, lockId });
  // From this time on the consumer holds the records.
  const sinceMs = clock.monotonicMs();
  const releaseUnreadable = (firstOffset: number, lastOffset: number, error: unknown): void => {
    cluster.logger.error(
      { topic: at.topic, partition: at.partition, offset: firstOffset, error: messageOf(error) },
      `Cannot read offsets ${firstOffset} to ${lastOffset} of ${at.topic}-${at.partition}; releasing them to other members: ${messageOf(error)}`,
    );
    // Records that this consumer lacks the codec or the memory for may be valid. Their delivery is not counted, so that the group never
    // gives them up.
    const untouched = error instanceof ProtocolError && !provesCorruption(error);
    for (const [offset, { deliveries: attempt }] of acquired) {
      if (offset < firstOffset || offset > lastOffset) continue;
      acquired.delete(offset);
      // A corrupt record has no content that a dead letter could keep.
      const { REJECT, RELEASE } = pb.ShareOutcome_Kind;
      const isDead = !untouched && attempt >= deliveryLimit;
      void acknowledger.acknowledge(
        idOf(offset),
        isDead ? { kind: REJECT } : { kind: RELEASE, pauseMs: UNREADABLE_PAUSE_MS, untouched, lockId },
      );
    }
  };
  let start = 0;
  for (const { header } of batches(records)) {
    const from = start;
    start += header.sizeBytes;
    try {
      const cursor = await openBatch(records, from, codecs);
      const { bytes } = cursor;
      while (cursor.next()) {
        const { offset, timestamp, keyFrom, keyUntil, valueFrom, valueUntil } = cursor;
        const run = acquired.get(offset);
        if (run === undefined) continue;
        let headers: ReceivedRecord["headers"];
        try {
          headers = headerBuffers(withoutAddress(cursor.headers));
        } catch (error) {
          releaseUnreadable(offset, offset, error);
          continue;
        }
        acquired.delete(offset);
        const key = keyFrom < 0 ? null : makeView(bytes, keyFrom, keyUntil);
        const value = valueFrom < 0 ? null : makeView(bytes, valueFrom, valueUntil);
        const { topic, partition } = at;
        const record = new DeliveredRecord({
          topic,
          partition,
          offset,
          timestamp,
          key,
          value,
          headers,
          leaderEpoch: header.leaderEpoch,
        });
        const { deliveries: attempt, crashes } = run;
        const isLast = attempt >= deliveryLimit;
        read.push(new HeldRecord(idOf(offset), original === null ? record : asOriginal(record), { attempt, crashes, isLast, sinceMs }));
      }
    } catch (error) {
      releaseUnreadable(header.baseOffset, header.lastOffset, error);
    }
  }
  // The remaining offsets have no record, because compaction has removed it. They are acknowledged as accepted.
  for (const offset of acquired.keys()) void acknowledger.acknowledge(idOf(offset), { kind: pb.ShareOutcome_Kind.ACCEPT });
  return read;
}
