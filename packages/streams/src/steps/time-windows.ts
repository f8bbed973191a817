import type { TimeWindows } from "../program/windows.ts";
import type { WindowShape } from "./window-table.ts";

/** Tumbling and hopping windows: each is `sizeMs` long, and one begins at every multiple of `everyMs`. */
export function timeWindows<A, V, K>(windows: TimeWindows): WindowShape<A, V, K> {
  const { sizeMs, everyMs } = windows;
  return {
    ...windows,
    meaning: `windows of ${sizeMs} ms every ${everyMs} ms`,
    endOf: (start) => start + sizeMs,
    includesEnd: false,
    earliestStartContaining: (ms) => ms - sizeMs + 1,
    stores: [],
    open: (_, windows, next) => ({
      // Adds the record to each open window that contains it. Returns false if there is none.
      take(record, key) {
        const { timestamp } = record;
        const { openFrom } = windows;
        let isInTime = false;
        // Goes from the latest window that contains the record back to the earliest one that is still open and does not begin before 1970.
        for (
          let start = timestamp - (timestamp % everyMs);
          start > timestamp - sizeMs && start >= 0 && start >= openFrom;
          start -= everyMs
        ) {
          isInTime = true;
          windows.change(record, key, start, (before) => next(before, record));
        }
        return isInTime;
      },
    }),
    *startsOf(_, _key, fromMs, toMs) {
      for (let start = Math.ceil(fromMs / everyMs) * everyMs; start <= toMs; start += everyMs) yield start;
    },
  };
}
