import { expect, test } from "vitest";
import { FieldWriter } from "../format/fields.ts";
import { encodeEntry, frameHeader, journalHeader, parseJournalFile } from "./frames.ts";

const SALT = 0x1234_5678;
const SECTOR = 512;

/** A file with one frame for each batch, and its padding. */
function journalOf(...batches: Uint8Array[]) {
  let file = Buffer.from(journalHeader(SALT));
  let lastFrameAt = 0;
  for (const batch of batches) {
    const payload = new FieldWriter();
    encodeEntry(payload, { journalId: 1, segmentBase: 0, position: 0, endOffset: 1, batches: [batch], bytes: batch.length });
    lastFrameAt = file.length;
    file = Buffer.concat([file, frameHeader(lastFrameAt, payload.toBytes(), SALT), payload.toBytes()]);
  }
  return { file: Buffer.concat([file, Buffer.alloc(2 * SECTOR)]), lastFrameAt, end: file.length };
}

/** As after a power failure that has lost the synced mark. */
const isDamaged = (file: Uint8Array) => parseJournalFile(file, "writes-0.journal", 0).isDamaged;
const text = (bytes: number) => Buffer.alloc(bytes, "record");

test("a last frame with an unwritten sector counts as an interrupted write and not as damage, at every alignment", () => {
  const takenForDamage: string[] = [];
  for (let shift = 0; shift < SECTOR; shift++) {
    const { file, lastFrameAt, end } = journalOf(text(1500 + shift), text(600));
    for (let sector = lastFrameAt - (lastFrameAt % SECTOR); sector < end; sector += SECTOR) {
      const from = Math.max(sector, lastFrameAt);
      if (isDamaged(Buffer.from(file).fill(0, from, sector + SECTOR))) takenForDamage.push(`frame at ${lastFrameAt}, zeros at ${from}`);
      if (isDamaged(file.subarray(0, from))) takenForDamage.push(`frame at ${lastFrameAt}, end at ${from}`);
    }
  }
  expect(takenForDamage).toEqual([]);
});

test("a flipped bit in any byte counts as damage, even if the last record contains a whole sector of zeros", () => {
  const { file, end } = journalOf(text(20), Buffer.alloc(2 * SECTOR));
  const unnoticed: number[] = [];
  for (let at = 0; at < end; at++) {
    const copy = Buffer.from(file);
    copy.writeUInt8(file.readUInt8(at) ^ (1 << (at % 8)), at);
    if (!isDamaged(copy)) unnoticed.push(at);
  }
  expect(unnoticed).toEqual([]);
});

test("overwritten bytes count as damage in a last frame that was written completely", () => {
  const { file, lastFrameAt } = journalOf(text(20), text(600));
  expect(isDamaged(Buffer.from(file).fill(0xff, lastFrameAt + 100, lastFrameAt + 200))).toBe(true);
  expect(isDamaged(Buffer.from(file).fill(0xff, lastFrameAt, lastFrameAt + 200))).toBe(true);
});

test("zeros in place of the first sector count as an interrupted write if one frame follows, and as damage if two follow", () => {
  expect(isDamaged(journalOf(text(600), text(20)).file.fill(0, 0, SECTOR))).toBe(false);
  expect(isDamaged(journalOf(text(600), text(20), text(20)).file.fill(0, 0, SECTOR))).toBe(true);
});

test("a sector of zeros counts as damage if its frame is known to have been synced", () => {
  const last = journalOf(text(1500));
  last.file.fill(0, SECTOR, 2 * SECTOR);
  expect(isDamaged(last.file)).toBe(false);
  expect(parseJournalFile(last.file, "writes-0.journal", last.end).isDamaged, "below the synced mark").toBe(true);
  expect(isDamaged(journalOf(text(1500), text(20), text(20)).file.fill(0, SECTOR, 2 * SECTOR)), "before two valid frames").toBe(true);
});
