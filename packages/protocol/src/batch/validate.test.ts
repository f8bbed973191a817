import { expect, test } from "vitest";
import { ProtocolError } from "../errors.ts";
import { writeBatchCrc } from "./checksum.ts";
import { encodeBatchSync } from "./encode.ts";
import { validateBatch } from "./validate.ts";

const limits = { maxBytes: 1000 };

const good = (): Uint8Array =>
  encodeBatchSync(
    [1, 2].map((timestamp) => ({ key: null, value: new Uint8Array(10), timestamp })),
    { producerId: 9, producerEpoch: 0, baseSequence: 0 },
  );

/** A valid batch with one change and a correct CRC. */
function changed(change: (words: DataView) => void): Uint8Array {
  const batch = good();
  change(new DataView(batch.buffer, batch.byteOffset));
  writeBatchCrc(batch);
  return batch;
}

function refusal(batch: Uint8Array): { error: string; message: string; notAppended: boolean } {
  try {
    validateBatch(batch, limits);
  } catch (error) {
    if (error instanceof ProtocolError) return error;
    throw error;
  }
  throw new Error("the batch was accepted");
}

test("a valid batch of a producer is accepted", () => {
  expect(validateBatch(good(), limits)).toMatchObject({
    header: { recordCount: 2, producerId: 9 },
    times: { earliest: 1, latest: 2 },
  });
});

test("unusual but harmless values of other clients are accepted: a leader epoch, and a producer epoch without a producer id", () => {
  const batch = changed((words) => {
    words.setInt32(12, 0); // kafkajs, librdkafka and others send 0 instead of -1
    words.setBigInt64(43, -1n);
    words.setInt16(51, 0); // kafkajs: producer epoch and sequence 0, but no producer
    words.setInt32(53, 0);
  });
  expect(validateBatch(batch, limits)).toMatchObject({ header: { producerId: -1, recordCount: 2 } });
});

test.each<[string, Uint8Array, string, string]>([
  ["nothing at all", new Uint8Array(0), "INVALID_RECORD", "the request contains no batch; send exactly one for each partition"],
  ["a part of a header", good().subarray(0, 60), "CORRUPT_MESSAGE", "only 60 bytes were received, but the header needs 61"],
  ["a batch above the limit", new Uint8Array(1001), "MESSAGE_TOO_LARGE", "it has 1001 bytes and the topic accepts at most 1000"],
  ["an old format", changed((words) => words.setInt8(16, 1)), "INVALID_RECORD", "it has format version 1 and only 2 is accepted"],
  [
    "a short message of an old format",
    good().with(16, 0).subarray(0, 34),
    "INVALID_RECORD",
    "it has format version 0 and only 2 is accepted",
  ],
  ["a cut batch", good().subarray(0, 70), "CORRUPT_MESSAGE", `it declares a size of ${good().length} bytes, but 70 were received`],
  ["two batches", new Uint8Array([...good(), ...good()]), "INVALID_RECORD", `${good().length} bytes follow it`],
  ["an impossible length", changed((words) => words.setInt32(8, -5)), "CORRUPT_MESSAGE", "it declares a size of 7 bytes"],
  ["a wrong CRC", good().with(70, 99), "CORRUPT_MESSAGE", "its CRC-32C does not match its bytes"],
  ["a base offset", changed((words) => words.setInt32(4, 3)), "INVALID_RECORD", "its base offset is 3; a producer sends 0"],
  ["no records", changed((words) => words.setInt32(57, 0)), "INVALID_RECORD", "it has no records"],
  [
    "a count that does not fit the offsets",
    changed((words) => words.setInt32(57, 3)),
    "INVALID_RECORD",
    "it has 3 records and last offset delta 1, which must be 2",
  ],
  [
    "a count that does not fit the bytes",
    changed((words) => {
      words.setInt32(57, 2_000_000);
      words.setInt32(23, 1_999_999);
    }),
    "INVALID_RECORD",
    "it declares 2000000 records, but at most",
  ],
  ["a control batch", changed((words) => words.setInt16(21, 0x20)), "INVALID_RECORD", "it is a control batch, which only a broker writes"],
  ["append time", changed((words) => words.setInt16(21, 0x08)), "INVALID_TIMESTAMP", "which only a broker sets"],
  ["a delete horizon", changed((words) => words.setInt16(21, 0x40)), "INVALID_RECORD", "which only compaction sets"],
  [
    "an unknown compression",
    changed((words) => words.setInt16(21, 5)),
    "UNSUPPORTED_COMPRESSION_TYPE",
    "it has compression 5, expected 0 to 4",
  ],
  [
    "a producer without sequence",
    changed((words) => words.setInt32(53, -1)),
    "INVALID_RECORD",
    "it has producer id 9 and base sequence -1",
  ],
  ["a producer without epoch", changed((words) => words.setInt16(51, -1)), "INVALID_RECORD", "it has producer id 9 and producer epoch -1"],
  [
    "a transaction without a producer",
    changed((words) => {
      words.setInt16(21, 0x10);
      words.setBigInt64(43, -1n);
    }),
    "INVALID_RECORD",
    "it is transactional and has no producer id",
  ],
  ["a timestamp beyond 2^53", changed((words) => words.setBigInt64(35, 2n ** 60n)), "INVALID_RECORD", "timestamps 1 and"],
  ["a record longer than the batch", changed((words) => words.setInt8(78, 34)), "INVALID_RECORD", "invalid length 17 (16 bytes are left)"],
  ["a record without a byte", changed((words) => words.setInt8(78, 0)), "INVALID_RECORD", "invalid length 0"],
  ["a value longer than its record", changed((words) => words.setInt8(66, 24)), "INVALID_RECORD", "invalid length 12"],
  [
    "a value shorter than its record",
    changed((words) => words.setInt8(66, 18)),
    "INVALID_RECORD",
    "a record ends at byte 78, but its fields end at byte 77",
  ],
  ["a value of impossible length", changed((words) => words.setInt8(66, 3)), "INVALID_RECORD", "invalid length -2"],
  ["more headers than its record has room for", changed((words) => words.setInt8(77, 2)), "INVALID_RECORD", "invalid header count 1"],
  ["an offset that is not the record's", changed((words) => words.setInt8(81, 4)), "INVALID_RECORD", "record 1 has offset delta 2"],
  [
    "more records than it says",
    changed((words) => {
      words.setInt32(57, 1);
      words.setInt32(23, 0);
    }),
    "INVALID_RECORD",
    "17 bytes follow the last record",
  ],
])("%s is refused, and the error says that nothing was appended", (_what, batch, error, message) => {
  expect(refusal(batch)).toMatchObject({ error, message: expect.stringContaining(message), notAppended: true });
});
