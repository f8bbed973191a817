// Tunes V8's garbage collector for a node that has its process to itself (ADR 0003). The launcher, bin/ottla.cjs, sets what must be set
// before the code is loaded.
import { getHeapSpaceStatistics, setFlagsFromString } from "node:v8";

/** From this much memory on, a node spends up to 50 MB more on garbage, and collects less often. */
const ROOMY_MEMORY_BYTES = 1000 << 20;
/** With thousands of partitions the heap is larger than this, and marking it in one go would stop the node for over 100 ms. */
const LARGE_HEAP_BYTES = 48 << 20;
const CHECK_EVERY_MS = 2000;

/** @param memoryBytes the memory that the node may use */
export function tuneHeap(memoryBytes: number): void {
  // Bun and Deno only imitate these calls.
  if (process.versions["bun"] !== undefined || process.versions["deno"] !== undefined) return;
  const isRoomy = memoryBytes >= ROOMY_MEMORY_BYTES;
  if (isRoomy) setFlagsFromString("--heap-growing-percent=300");
  onceHeapIsLarge(isRoomy ? 3 * LARGE_HEAP_BYTES : LARGE_HEAP_BYTES, () => {
    setFlagsFromString("--incremental-marking");
    // V8 would let the heap grow to four times what is alive.
    setFlagsFromString("--heap-growing-percent=50");
  });
}

/**
 * Calls `run` once the live objects exceed LARGE_HEAP_BYTES. The heap's size includes garbage, so it is compared with that limit only when
 * it has shrunk since the last check, which means that a full collection has just run.
 * @param certainBytes from this size on, the heap counts as large without waiting for a collection
 */
function onceHeapIsLarge(certainBytes: number, run: () => void): void {
  const check = (previousBytes: number): void => {
    const bytes = getHeapSpaceStatistics().find((space) => space.space_name === "old_space")?.space_used_size ?? 0;
    if (bytes > (bytes < 0.95 * previousBytes ? LARGE_HEAP_BYTES : certainBytes)) run();
    else setTimeout(check, CHECK_EVERY_MS, bytes).unref();
  };
  check(0);
}
