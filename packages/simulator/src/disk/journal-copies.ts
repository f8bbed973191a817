import { getOrCreate } from "@ottla/host";
import { readBatchHeader } from "@ottla/protocol";
import type { ReplicaLog, WrittenBatch } from "./replica-log.ts";

// Sizes from docs/internals/formats/write-journal.md. The log's own parser is not used, so that a bug in it cannot hide itself.
export const JOURNAL_HEADER_BYTES = 24;
const FRAME_HEADER_BYTES = 12;
const ENTRY_HEADER_BYTES = 32;

export function isJournalFile(path: string): boolean {
  return /\/log\/writes-[01]\.journal$/.test(path);
}

interface Frame {
  readonly position: number;
  readonly end: number;
  /** The batches that it has copies of, each with the name of its log. */
  readonly copies: readonly { readonly log: string; readonly batch: WrittenBatch }[];
}

interface JournalFile {
  readonly frames: Frame[];
  syncedCount: number;
  /** The number of frames when each sync began. */
  readonly countAtSync: WeakMap<object, number>;
}

/** Tracks which batches have a synced copy in the write journal of one disk, and so are durable before their segment is synced. */
export class JournalCopies {
  readonly #logs: ReadonlyMap<string, ReplicaLog>;
  readonly #files = new Map<string, JournalFile>();
  /** The log of each journal id, as far as its entries have shown it. */
  readonly #logById = new Map<bigint, string>();

  constructor(logs: ReadonlyMap<string, ReplicaLog>) {
    this.#logs = logs;
  }

  onWrite(path: string, position: number, parts: readonly Uint8Array[]): void {
    const bytes = Buffer.concat(parts);
    const frameAt = position === 0 ? JOURNAL_HEADER_BYTES : 0;
    const end = frameAt + FRAME_HEADER_BYTES + bytes.readUInt32BE(frameAt + 4);
    const copies: Frame["copies"][number][] = [];
    for (let at = frameAt + FRAME_HEADER_BYTES; at < end;) {
      const id = bytes.readBigInt64BE(at);
      const entryEnd = at + ENTRY_HEADER_BYTES + bytes.readUInt32BE(at + 28);
      const toSegment = bytes.readUInt32BE(at + 24) - (at + ENTRY_HEADER_BYTES);
      for (at += ENTRY_HEADER_BYTES; at < entryEnd;) {
        const header = readBatchHeader(bytes, at);
        copies.push(...this.#originalsOf(id, at + toSegment, header));
        at += header.sizeBytes;
      }
    }
    this.#file(path).frames.push({ position, end: position + end, copies });
  }

  onWriteFailed(path: string, position: number): void {
    const { frames } = this.#file(path);
    if (frames.at(-1)?.position === position) frames.pop();
  }

  onSyncBegun(path: string, sync: object): void {
    const file = this.#file(path);
    file.countAtSync.set(sync, file.frames.length);
  }

  /** @returns the logs that have more durable batches now */
  onSynced(path: string, sync: object): Set<string> {
    const file = this.#file(path);
    const count = Math.max(file.syncedCount, file.countAtSync.get(sync) ?? 0);
    const changed = new Set<string>();
    for (const { log, batch } of file.frames.slice(file.syncedCount, count).flatMap(({ copies }) => copies)) {
      if (batch.durable) continue;
      batch.durable = batch.isOnlyInJournal = true;
      changed.add(log);
    }
    file.syncedCount = count;
    return changed;
  }

  /** @returns the logs that have lost the only durable copy of a batch */
  onEmptied(path: string): Set<string> {
    const changed = new Set<string>();
    const { frames } = this.#file(path);
    this.#files.delete(path);
    // If two logs hold the same bytes, the copy in this file may be that of the other log.
    const syncedElsewhere = [...this.#files.values()].flatMap((file) => file.frames.slice(0, file.syncedCount));
    const stillCopied = new Set(syncedElsewhere.flatMap(({ copies }) => copies.map(({ batch }) => batch)));
    for (const { log, batch } of frames.flatMap(({ copies }) => copies)) {
      if (batch.isOnlyInJournal !== true || stillCopied.has(batch)) continue;
      this.#logs.get(log)?.onJournalCopyLost(batch);
      changed.add(log);
    }
    return changed;
  }

  /** For each file with synced frames, the bytes of the last `count` of them. A file's first frame includes its header. */
  lastSyncedFrames(count: number): { path: string; from: number; until: number }[] {
    return [...this.#files].flatMap(([path, { frames, syncedCount }]) => {
      const [first, last] = [frames[Math.max(0, syncedCount - count)], frames[syncedCount - 1]];
      return first === undefined || last === undefined ? [] : { path, from: first.position, until: last.end };
    });
  }

  /** The next process may give the same ids to other logs. */
  forgetIds(): void {
    this.#logById.clear();
  }

  clear(): void {
    this.#files.clear();
    this.forgetIds();
  }

  /** Several logs can hold the same bytes at the same place, such as the marker of a transaction. All count while the id is unknown. */
  #originalsOf(id: bigint, position: number, copy: Pick<WrittenBatch, "baseOffset" | "leaderEpoch" | "crc">): Frame["copies"] {
    const known = this.#logById.get(id);
    const found = (known === undefined ? [...this.#logs.keys()] : [known]).flatMap((log) => {
      const held = this.#logs.get(log);
      const batch = held?.batches[held.indexOf(copy.baseOffset)];
      const isSame = batch?.position === position && batch.leaderEpoch === copy.leaderEpoch && batch.crc === copy.crc;
      return isSame ? { log, batch } : [];
    });
    if (found.length === 1 && found[0] !== undefined) this.#logById.set(id, found[0].log);
    return found;
  }

  #file(path: string): JournalFile {
    return getOrCreate(this.#files, path, () => ({ frames: [], syncedCount: 0, countAtSync: new WeakMap() }));
  }
}
