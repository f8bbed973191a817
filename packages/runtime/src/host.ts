import type { Clock } from "./clock.ts";
import type { Codecs } from "./codecs.ts";
import type { Disk } from "./disk.ts";
import type { DeriveKey } from "./hashing.ts";
import type { Network } from "./network.ts";
import type { ObjectStoreFactory } from "./object-store.ts";
import type { Random } from "./random.ts";
import type { StoreFactory } from "./store.ts";

/** What a client needs of a {@link Host}: everything but storage. */
export interface Runtime {
  readonly clock: Clock;
  readonly random: Random;
  readonly network: Network;
  readonly codecs: Codecs;
  readonly deriveKey: DeriveKey;
}

/**
 * The interface to the machine, real or simulated. Everything that may differ between two runs goes through it, so that a simulation can
 * repeat a run.
 */
export interface Host extends Runtime {
  readonly disk: Disk;
  readonly stores: StoreFactory;
  /** Needed only with remote.storage.url. */
  readonly objectStores?: ObjectStoreFactory | undefined;
  /** How many files and sockets this process may have open at once; undefined where that is not known. */
  readonly openFilesLimit?: number | undefined;
  /** Undefined on a simulated machine, whose nodes get the budgets of a large one. */
  readonly memory?: ProcessMemory | undefined;
}

export interface ProcessMemory {
  /** The limit of the process's container, or else the memory of the machine. */
  readonly limitBytes: number;
  /** The size of the JavaScript heap at which the process ends, which `--max-old-space-size` sets. */
  readonly heapLimitBytes: number;
  /** What counts towards that limit and cannot be reclaimed. */
  usedBytes(): number;
  /** Runs a full garbage collection, which stops the process for as long as it takes. */
  collectGarbage(): void;
  /** Until the result is disposed, collects garbage whenever the buffers of this thread have grown by this much. */
  limitGarbage(bytes: number): Disposable;
}
