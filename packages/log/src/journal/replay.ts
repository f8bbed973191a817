import { forEachConcurrently, pushTo, readWhole, withFile } from "@ottla/host";
import type { DirectoryResources } from "../directory/directory-resources.ts";
import { isDiskFull } from "../errors.ts";
import { backUpDamagedFile } from "../log/damaged-file.ts";
import { segmentName } from "../segment/segment.ts";
import { type JournalEntry, parseJournalFile } from "./frames.ts";
import { emptyJournalFile, JOURNAL_FILE_NAMES } from "./journal-file.ts";

/** How many logs are replayed at the same time. */
const MAX_CONCURRENT_LOGS = 16;

/**
 * Writes the entries of the journal into their segments again, syncs those, and empties the journal. Call it before any log is opened. It
 * may be interrupted and repeated: an entry puts the same bytes at the same place, whatever the order. The files are input, so what is
 * wrong in them is reported as damage and never asserted.
 * @throws NewerFormatError
 * @throws Error when a segment cannot be written; the journal is kept then
 */
export async function replayJournal(resources: DirectoryResources): Promise<void> {
  const { disk, marks, states, logger, path } = resources;
  const files: { name: string; entries: JournalEntry[]; isDamaged: boolean }[] = [];
  for (const name of JOURNAL_FILE_NAMES) {
    const bytes = (await readWhole(disk, `${path}/${name}`)) ?? new Uint8Array(0);
    const syncedBytes = marks.get(name)?.position ?? 0;
    if (bytes.length > 0 || syncedBytes > 0) files.push({ name, ...parseJournalFile(bytes, `${path}/${name}`, syncedBytes) });
  }
  if (files.length === 0) return;
  if (files.some(({ isDamaged }) => isDamaged)) await recordPossibleLoss(resources);

  const entries = files.flatMap((file) => file.entries);
  const logs = neededEntries(resources, entries);
  try {
    await forEachConcurrently(logs, MAX_CONCURRENT_LOGS, ([name, own]) => replayLog(resources, name, own));
  } catch (cause) {
    if (!isDiskFull(cause)) throw cause;
    const bytes = [...logs.values()].flat().reduce((sum, entry) => sum + entry.bytes, 0);
    const fix = `Free ${Math.ceil(bytes / 2 ** 20) + Math.ceil(logs.size / 100)} MiB and start again. Do not delete the journal`;
    throw new Error(`Cannot replay the journal in ${path}: the disk is full. ${fix}: it holds acknowledged records`, { cause });
  }
  if (logs.size > 0) {
    await resources.syncRootDirectory();
    logger.info({ path, logs: logs.size }, "Replayed the journal after an unclean shutdown");
  }

  for (const { name, isDamaged } of files) {
    await withFile(disk, `${path}/${name}`, "create", async (file) => {
      if (isDamaged || states.damaged) await backUpDamagedFile(resources, file, file.path, await file.size());
      await emptyJournalFile(name, file, marks);
    });
  }
}

/**
 * Nobody knows whose entries were in the damaged bytes. So every log that used the journal is flagged, durably, as one that may lack
 * acknowledged records.
 */
async function recordPossibleLoss({ states, logger, path }: DirectoryResources): Promise<void> {
  logger.error(
    { path },
    "The journal is damaged. It holds the newest records until their segment files are synced, so if this machine crashed or lost power, its replicas may lack their last acknowledged records. The broker fetches such records again if another replica has them. Check this node's disk, and run ottla cluster status",
  );
  await Promise.all(
    [...states.names()].flatMap((name) => {
      const state = states.get(name);
      return state === null || state.journalId === 0 ? [] : states.put(name, { ...state, relaxedDurability: true });
    }),
  );
}

/** The entries that their segments may lack, by the name of the log. Any other entry could undo a later change (S5). */
function neededEntries({ states, marks }: DirectoryResources, entries: readonly JournalEntry[]): Map<string, JournalEntry[]> {
  const owners = new Map<number, { name: string; syncedOffset: number; firstBase: number }>();
  for (const name of states.names()) {
    const state = states.get(name);
    if (state === null) continue;
    const syncedOffset = Math.max(state.recoveryPoint.offset, marks.get(name)?.offset ?? 0);
    owners.set(state.journalId, { name, syncedOffset, firstBase: state.segments[0]?.base ?? 0 });
  }
  const logs = new Map<string, JournalEntry[]>();
  for (const entry of entries) {
    // Without an owner the log was truncated, reset or removed since. What was synced may have been compacted or repaired since, and a
    // segment before the first one was deleted.
    const owner = owners.get(entry.journalId);
    if (owner === undefined || entry.endOffset <= owner.syncedOffset || entry.segmentBase < owner.firstBase) continue;
    pushTo(logs, owner.name, entry);
  }
  return logs;
}

async function replayLog({ disk, files, marks, space, path }: DirectoryResources, name: string, entries: JournalEntry[]): Promise<void> {
  const directory = `${path}/${name}`;
  const bases = new Set(entries.map(({ segmentBase }) => segmentBase));
  await space.withReserve(() => disk.makeDirectory(directory));
  for (const base of bases) {
    const open = await space.withReserve(() => files.acquire(`${directory}/${segmentName(base)}`, "create"));
    try {
      // Even bytes that are there already are written: after a failed sync they may be only in the page cache, and count as clean.
      for (const { batches, position } of joinAdjacent(entries.filter(({ segmentBase }) => segmentBase === base)))
        await space.withReserve(() => open.file.write(batches, position));
      await open.file.sync();
    } finally {
      files.release(open);
    }
  }
  // The name of a segment is durable before a mark lies within it.
  const mark = marks.get(name);
  if (mark === null || mark.position === 0 || bases.size > 1 || !bases.has(mark.segmentBase)) await disk.syncDirectory(directory);
}

/** Joins the entries of one segment into as few writes as possible, in the order of their positions. */
function joinAdjacent(entries: readonly JournalEntry[]): { batches: Uint8Array[]; position: number }[] {
  const writes: { batches: Uint8Array[]; position: number; end: number }[] = [];
  for (const { batches, position, bytes } of entries.toSorted((a, b) => a.position - b.position)) {
    const last = writes.at(-1);
    if (last?.end === position) {
      last.batches.push(...batches);
      last.end += bytes;
    } else writes.push({ batches: [...batches], position, end: position + bytes });
  }
  return writes;
}
