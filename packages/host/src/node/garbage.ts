// Makes V8 collect the garbage of this thread. It knows nothing of a container's limit, and lets 64 MiB of dead buffers pile up.
import { clearTimeout, setTimeout } from "node:timers";
import v8 from "node:v8";
import vm from "node:vm";

/** The time between two checks while buffers are being allocated. It doubles up to the longest while they are not. */
const SHORTEST_CHECK_MS = 10;
const LONGEST_CHECK_MS = 160;
/** Growth by more than this part of the limit between two checks counts as allocating. */
const BUSY_DIVISOR = 16;
/** V8 collects by itself after this much. */
const V8_LIMIT_BYTES = 64 << 20;

type Collect = (options: { readonly type: "minor" | "major" }) => void;

let collect: Collect | undefined;

/** A minor collection takes about a millisecond, and frees only what was allocated recently. */
export function collectGarbage(type: "minor" | "major"): void {
  collect ??= exposeCollector();
  collect({ type });
}

export function limitGarbage(limitBytes: number): Disposable {
  if (limitBytes >= V8_LIMIT_BYTES) return { [Symbol.dispose]() {} };
  let liveBytes = bufferBytes();
  let checkedBytes = liveBytes;
  let hasTriedMinor = false;
  const check = (waitedMs: number): void => {
    const bytes = bufferBytes();
    liveBytes = Math.min(liveBytes, bytes);
    const isOver = bytes - liveBytes > limitBytes;
    if (isOver) {
      collectGarbage(hasTriedMinor ? "major" : "minor");
      // Buffers are freed in the background, so the next check finds out how much was alive.
      if (hasTriedMinor) liveBytes = Infinity;
    }
    hasTriedMinor = isOver && !hasTriedMinor;
    const isBusy = isOver || Math.abs(bytes - checkedBytes) > limitBytes / BUSY_DIVISOR;
    checkedBytes = bytes;
    timer = checkAfter(isBusy ? SHORTEST_CHECK_MS : Math.min(LONGEST_CHECK_MS, 2 * waitedMs));
  };
  const checkAfter = (delayMs: number): NodeJS.Timeout => setTimeout(check, delayMs, delayMs).unref();
  let timer = checkAfter(SHORTEST_CHECK_MS);
  return { [Symbol.dispose]: () => clearTimeout(timer) };
}

function bufferBytes(): number {
  return v8.getHeapStatistics().external_memory;
}

/** V8 offers `gc` only to contexts that are created while a flag is set. Bun and Deno only imitate these calls, and get no collector. */
function exposeCollector(): Collect {
  if (process.versions["bun"] !== undefined || process.versions["deno"] !== undefined) return () => {};
  // The flag stays set, because all threads share it.
  v8.setFlagsFromString("--expose-gc");
  return vm.runInNewContext("gc");
}
