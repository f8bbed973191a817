import { type Clock, Fifo, type Timer } from "@ottla/host";
import type { pb } from "@ottla/protocol";
import type { BlobReader } from "@ottla/remote";

/** Every blob counts as at least this fraction of the cache, which bounds the number of entries. */
const ENTRIES_MAX = 4096;
const REQUESTS_MAX = 48;
/** Reading ahead leaves some of those to the blobs that readers wait for. */
const AHEAD_REQUESTS_MAX = 40;
/** How long a held blob cannot be evicted after it has arrived. Without this, downloads could evict each other before any is read. */
const HOLD_MS = 5000;
/** The same if nobody has asked for the blob within HOLD_MS: its reader is woken by the arrival, or has left and must not delay the queue. */
const SHORT_HOLD_MS = 200;
/** A blob that nobody has read for this long is taken to be abandoned. */
const IDLE_MS = 30_000;
const RETRY_ADMISSION_MS = 250;
/** The share of the cache that held blobs may take. The rest keeps manifests and pages from waiting behind them. */
const HELD_SHARE = 7 / 8;
/** Reading ahead stops when this share of the cache is still to be read. */
const UNREAD_SHARE = 1 / 2;

/** @param isAwaited whether a reader waits for the blob. That may change during the download */
export type BlobSource = (blob: pb.BlobRef, isAwaited: () => boolean) => Promise<Uint8Array>;

/** A blob that is queued, being downloaded, or cached. */
export interface Download {
  /** Null until it has arrived. */
  readonly bytes: Uint8Array | null;
  /** Rejects with ObjectStoreError or DamagedObjectError. */
  readonly done: Promise<Uint8Array>;
  /** Called when it is evicted, or has failed. */
  readonly onDropped: Set<() => void>;
}

class Entry implements Download {
  readonly id: string;
  readonly blob: pb.BlobRef;
  readonly chargedBytes: number;
  readonly done: Promise<Uint8Array>;
  readonly onDropped = new Set<() => void>();
  resolve: (bytes: Uint8Array) => void = () => {};
  reject: (error: unknown) => void = () => {};
  bytes: Uint8Array | null = null;
  isStarted = false;
  /** Whether a reader is expected to come back for it. */
  isHeld = false;
  heldUntilMs = 0;
  /** Whether a reader has got as far as this blob. One that is only read ahead makes room for those that readers wait for. */
  isReached = false;
  /** Whether a caller of {@link BlobCache.read} has asked for it. */
  isRead = false;
  usedMs = 0;

  constructor(id: string, blob: pb.BlobRef, chargedBytes: number) {
    this.id = id;
    this.blob = blob;
    this.chargedBytes = chargedBytes;
    this.done = new Promise((resolve, reject) => Object.assign(this, { resolve, reject }));
    // Nobody waits for a blob that is read ahead.
    this.done.catch(() => {});
  }
}

/**
 * The manifests, pages and extents that a broker has downloaded. Cached blobs and running downloads together stay within the capacity;
 * further downloads wait for room. A blob that is larger than the capacity is admitted alone.
 */
export class BlobCache {
  readonly counts = { requests: 0, failedRequests: 0, downloadedBytes: 0 };
  readonly capacityBytes: number;
  readonly #clock: Clock;
  readonly #download: BlobSource;
  /** The least recently used first. */
  readonly #entries = new Map<string, Entry>();
  readonly #reads = new Fifo<Entry>();
  readonly #holds = new Fifo<Entry>();
  #usedBytes = 0;
  #running = 0;
  #timer: Timer | null = null;
  #closed: Error | null = null;

  constructor(clock: Clock, download: BlobSource, capacityBytes: number) {
    this.#clock = clock;
    this.#download = download;
    this.capacityBytes = capacityBytes;
  }

  get usedBytes(): number {
    return this.#usedBytes;
  }

  get queuedCount(): number {
    return this.#reads.length + this.#holds.length;
  }

  /** For a caller that waits for the bytes. It goes before the queued calls of {@link hold}. */
  readonly read: BlobReader = (blob) => {
    if (blob === undefined || blob.length === 0) return Promise.resolve(new Uint8Array(0));
    const entry = this.#request(blob, this.#reads);
    entry.isRead = true;
    return entry.done;
  };

  /** Downloads a blob for a reader that comes back later, and keeps it until {@link release}, or for some seconds. */
  hold(blob: pb.BlobRef): Download {
    const entry = this.#hold(blob);
    entry.isReached = true;
    return entry;
  }

  /** Like {@link hold}, but returns null if the blob would have to wait, or would push out one that is still being read. */
  readAhead(blob: pb.BlobRef): Download | null {
    if (this.queuedCount > 0 || this.#running >= AHEAD_REQUESTS_MAX) return null;
    const nowMs = this.#clock.monotonicMs();
    const unreadBytes = this.#bytesOf((entry) => !isSpent(entry, nowMs));
    return unreadBytes + this.#charge(blob) > this.capacityBytes * UNREAD_SHARE ? null : this.#hold(blob);
  }

  touch(blob: pb.BlobRef): void {
    const entry = this.#entries.get(idOf(blob));
    if (entry === undefined) return;
    entry.isReached = true;
    this.#touch(entry);
  }

  /** Makes a held blob one of the first to be evicted. */
  release(blob: pb.BlobRef): void {
    const entry = this.#entries.get(idOf(blob));
    if (entry?.isHeld !== true) return;
    entry.isHeld = false;
    this.#admit();
  }

  /** Fails the queued downloads, and all later ones. */
  close(reason: Error): void {
    this.#closed = reason;
    this.#timer?.cancel();
    this.#admit();
  }

  #hold(blob: pb.BlobRef): Entry {
    const entry = this.#request(blob, this.#holds);
    entry.isReached &&= entry.isHeld;
    entry.isHeld = true;
    entry.heldUntilMs = this.#clock.monotonicMs() + HOLD_MS;
    return entry;
  }

  #request(blob: pb.BlobRef, queue: Fifo<Entry>): Entry {
    const id = idOf(blob);
    const known = this.#entries.get(id);
    const entry = known ?? new Entry(id, blob, this.#charge(blob));
    this.#touch(entry);
    if (known === undefined) {
      queue.push(entry);
      this.#admit();
    }
    return entry;
  }

  #charge({ length }: pb.BlobRef): number {
    return Math.max(length, Math.floor(this.capacityBytes / ENTRIES_MAX));
  }

  #touch(entry: Entry): void {
    entry.usedMs = this.#clock.monotonicMs();
    this.#entries.delete(entry.id);
    this.#entries.set(entry.id, entry);
  }

  #admit(): void {
    while (this.#running < REQUESTS_MAX || this.#closed !== null) {
      const queue = this.#reads.length > 0 ? this.#reads : this.#holds;
      const entry = queue.first;
      if (entry === undefined) return;
      if (this.#closed === null && !this.#makeRoom(entry.chargedBytes, queue === this.#holds ? HELD_SHARE : 1)) return this.#admitLater();
      queue.shift();
      if (this.#closed === null) void this.#run(entry);
      else this.#fail(entry, this.#closed);
    }
  }

  #admitLater(): void {
    this.#timer ??= this.#clock.after(RETRY_ADMISSION_MS, () => {
      this.#timer = null;
      this.#admit();
    });
  }

  /** @param share how much of the cache may be unevictable afterwards */
  #makeRoom(bytes: number, share: number): boolean {
    const nowMs = this.#clock.monotonicMs();
    const pinnedBytes = this.#bytesOf((entry) => !isEvictable(entry, nowMs));
    if (pinnedBytes > 0 && pinnedBytes + bytes > this.capacityBytes * share) return false;
    for (const mayGo of [isSpent, isEvictable])
      for (const entry of this.#entries.values()) {
        if (this.#usedBytes + bytes <= this.capacityBytes) return true;
        if (mayGo(entry, nowMs)) this.#drop(entry);
      }
    return true;
  }

  #bytesOf(counts: (entry: Entry) => boolean): number {
    let bytes = 0;
    for (const entry of this.#entries.values()) if (entry.isStarted && counts(entry)) bytes += entry.chargedBytes;
    return bytes;
  }

  async #run(entry: Entry): Promise<void> {
    entry.isStarted = true;
    this.#usedBytes += entry.chargedBytes;
    this.#running++;
    this.counts.requests++;
    try {
      entry.bytes = await this.#download(entry.blob, () => entry.isRead || entry.isReached);
      this.counts.downloadedBytes += entry.bytes.length;
      const askedMs = entry.usedMs;
      this.#touch(entry);
      entry.heldUntilMs = entry.usedMs + (entry.usedMs - askedMs > HOLD_MS ? SHORT_HOLD_MS : HOLD_MS);
      entry.resolve(entry.bytes);
    } catch (error) {
      this.counts.failedRequests++;
      this.#fail(entry, error);
    }
    this.#running--;
    this.#admit();
  }

  #fail(entry: Entry, error: unknown): void {
    this.#drop(entry);
    entry.reject(error);
  }

  #drop(entry: Entry): void {
    this.#entries.delete(entry.id);
    if (entry.isStarted) this.#usedBytes -= entry.chargedBytes;
    for (const notify of entry.onDropped) notify();
  }
}

const idOf = ({ key, position }: pb.BlobRef): string => `${key} ${position}`;

function isSpent({ bytes, isHeld, usedMs }: Entry, nowMs: number): boolean {
  return bytes !== null && (!isHeld || nowMs - usedMs > IDLE_MS);
}

function isEvictable({ bytes, isHeld, isReached, heldUntilMs }: Entry, nowMs: number): boolean {
  return bytes !== null && (!isHeld || !isReached || nowMs >= heldUntilMs);
}
