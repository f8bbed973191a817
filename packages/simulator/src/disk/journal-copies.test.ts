import { encodeBatchSync } from "@ottla/protocol";
import { expect, test } from "vitest";
import { JOURNAL_HEADER_BYTES, JournalCopies } from "./journal-copies.ts";
import { ReplicaLog } from "./replica-log.ts";

/** The start of a journal file whose only entry is a batch at the start of a segment. */
function fileWith(id: bigint, batch: Uint8Array): Uint8Array[] {
  const [frame, entry] = [Buffer.alloc(12), Buffer.alloc(32)];
  frame.writeUInt32BE(entry.length + batch.length, 4);
  entry.writeBigInt64BE(id);
  entry.writeUInt32BE(batch.length, 28);
  return [Buffer.alloc(JOURNAL_HEADER_BYTES), frame, entry, batch];
}

test("a batch stays durable when the file with the copy of its twin in another log is emptied", () => {
  const batch = encodeBatchSync([{ key: null, value: Buffer.from("same"), timestamp: 0, headers: [] }]);
  const logs = new Map(["a-0", "b-0"].map((name) => [name, new ReplicaLog()]));
  for (const [name, log] of logs) log.write(`${name}/0.log`, 0, [batch]);
  const journal = new JournalCopies(logs);
  for (const [at, path] of ["writes-0.journal", "writes-1.journal"].entries()) {
    const sync = {};
    journal.onWrite(path, 0, fileWith(BigInt(at + 1), batch));
    journal.onSyncBegun(path, sync);
    journal.onSynced(path, sync);
  }
  journal.onEmptied("writes-0.journal");
  expect(logs.get("b-0")?.durableOffset).toBe(1);
  journal.onEmptied("writes-1.journal");
  expect(logs.get("b-0")?.durableOffset).toBe(0);
});
