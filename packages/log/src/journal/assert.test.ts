import { silentLogger } from "@ottla/host";
import { expect, test } from "vitest";
import { openDirectoryResources } from "../directory/directory-resources.ts";
import { batchOf, Rig } from "../rig.test.kit.ts";
import type { JournalEntry } from "./frames.ts";
import type { WriteJournal } from "./write-journal.ts";

const log = { name: "t-0", syncJournaled: (): Promise<void> => Promise.resolve() };
const batch = batchOf("record");
const entry: JournalEntry = { journalId: 1, segmentBase: 0, position: 0, endOffset: 1, batches: [batch], bytes: batch.length };

async function started(rig: Rig): Promise<WriteJournal> {
  const { disk, clock, random } = rig.host;
  await rig.run(disk.makeDirectory(rig.path));
  const options = {
    disk,
    clock,
    random,
    directory: rig.path,
    logger: silentLogger,
    minFreeBytes: 0,
    onFatal: (): never => expect.unreachable(),
  };
  const { journal } = (await rig.run(openDirectoryResources({ ...options, cacheBytes: 0, maxOpenFiles: 8 }))).resources;
  await rig.run(journal.start(1 << 20));
  expect(journal.newId()).toBe(entry.journalId);
  return journal;
}

test.each<[Partial<JournalEntry>, string]>([
  [{ journalId: 0 }, "S5: log t-0 writes with id 0"],
  [{ journalId: 2 }, "S5: log t-0 writes with id 2, but the ids in use are 1 to 1"],
  [{ position: -1 }, "at position -1 of segment 0"],
  [{ segmentBase: 1 }, "of segment 1 can end at offset 1"],
  [{ bytes: 7 }, `S4: an entry of log id 1 states 7 bytes, but has ${batch.length}`],
])("an entry with %j, which replay would misplace, is not acknowledged", async (wrong, text) => {
  const journal = await started(new Rig());
  expect(() => journal.append(log, { ...entry, ...wrong })).toThrow(text);
});

test("a closed journal rejects an entry instead of never answering", async () => {
  const rig = new Rig();
  const journal = await started(rig);
  expect(await rig.run(journal.append(log, entry))).toBe(true);
  await rig.run(journal.close());
  expect(() => journal.append(log, entry)).toThrow("to a journal that is closed");
});
