import { type ListedObject, type MemoryHost, MemoryBucket, MemoryObjectStores } from "@ottla/host";
import { Violation } from "../invariants/violation.ts";
import type { Trace } from "../trace.ts";

/** A request that takes effect. */
export interface StoreChange {
  /** The name of the site that has sent it. */
  readonly by: string;
  readonly key: string;
  readonly isRemoval: boolean;
}

export const barrierOfPoint = (key: string): number => Number(key.slice("points/".length).split("-")[0]);

/** One bucket, which several clusters may use. It knows which of them makes a change, and checks when points expire (B17). */
export class WatchedStore {
  readonly url: string;
  /** Changes that are made here directly are not checked. */
  readonly bucket = new MemoryBucket();
  /** When each restore point was stored, by the true wall time. Removed ones stay. */
  readonly pointTimes = new Map<string, number>();
  /** A point may be removed only when a later one has been stored for this long. */
  minAgeMs: number;
  onChange: ((change: StoreChange) => void) | null = null;
  readonly #options: WatchedStoreOptions;

  constructor(options: WatchedStoreOptions) {
    this.#options = options;
    this.url = options.url;
    this.minAgeMs = options.retentionMs;
  }

  /** Copies all objects of another store that this one lacks, as a tool would: they get new times. */
  copyFrom(source: WatchedStore): void {
    const nowMs = Math.floor(this.#options.driver.clock.wallMs());
    for (const key of source.bucket.keys()) {
      const bytes = source.bucket.get(key);
      if (bytes !== undefined && this.bucket.get(key) === undefined) this.bucket.put(key, bytes.slice(), nowMs);
    }
    for (const [key, storedMs] of source.pointTimes) this.pointTimes.set(key, storedMs);
    this.minAgeMs = source.minAgeMs;
  }

  check(change: StoreChange): void {
    const { driver, trace, report } = this.#options;
    const { by, key, isRemoval } = change;
    const nowMs = driver.clock.wallMs();
    if (/^(points|claims)\//.test(key)) trace.note(`${by} ${isRemoval ? "removes" : "writes"} ${key} in ${this.url}`);
    this.onChange?.(change);
    if (!key.startsWith("points/")) return;
    if (!isRemoval) return void this.pointTimes.set(key, this.pointTimes.get(key) ?? nowMs);
    const barrier = barrierOfPoint(key);
    // The clocks of stores and nodes count whole milliseconds.
    const untilMs = nowMs - this.minAgeMs + 1;
    if (![...this.pointTimes].some(([other, storedMs]) => barrierOfPoint(other) > barrier && storedMs <= untilMs))
      report(new Violation("B17", `the restore point ${barrier} was removed, but no later one has been stored for ${this.minAgeMs} ms`));
  }
}

export interface WatchedStoreOptions {
  readonly url: string;
  readonly driver: MemoryHost;
  readonly trace: Trace;
  readonly retentionMs: number;
  report(this: void, violation: Violation): void;
}

/** The stores as one site reaches them. Copies of a cluster have the same host names, so those cannot tell their requests apart. */
export class SiteStores extends MemoryObjectStores {
  readonly #site: string;
  readonly #stores: ReadonlyMap<string, WatchedStore>;

  constructor(site: string, stores: ReadonlyMap<string, WatchedStore>) {
    super();
    this.#site = site;
    this.#stores = stores;
  }

  override bucket(url: string): MemoryBucket {
    const store = this.#stores.get(url);
    if (store === undefined) throw new Error(`There is no store ${url}`);
    return new SiteBucket(this.#site, store);
  }
}

class SiteBucket extends MemoryBucket {
  readonly #site: string;
  readonly #store: WatchedStore;

  constructor(site: string, store: WatchedStore) {
    super();
    this.#site = site;
    this.#store = store;
  }

  override page(prefix: string, after: string, limit: number): ListedObject[] {
    return this.#store.bucket.page(prefix, after, limit);
  }

  override get(key: string): Uint8Array | undefined {
    return this.#store.bucket.get(key);
  }

  override put(key: string, bytes: Uint8Array, modifiedMs?: number): void {
    this.#store.check({ by: this.#site, key, isRemoval: false });
    this.#store.bucket.put(key, bytes, modifiedMs);
  }

  override delete(key: string): void {
    if (this.get(key) === undefined) return;
    this.#store.check({ by: this.#site, key, isRemoval: true });
    this.#store.bucket.delete(key);
  }
}
