import type { TimeWindows } from "../program/windows.ts";
import type { WindowShape } from "./window-table.ts";

/** Tumbling and hopping windows: each is `sizeMs` long, and one begins at every multiple of `everyMs`. */
export function timeWindows<A, V, K>(windows: TimeWindows): WindowShape<A, V, K> {
  const { sizeMs, everyMs } = windows;
  return {
    ...windows,
    // This text is recorded with the store of results, to detect incompatible changes of the program.
    meaning: `windows of ${sizeMs} ms every ${everyMs} ms`,
    endOf: (start) => start + sizeMs,
    includesEnd: false,
    earliestStartContaining: (ms) => ms - sizeMs + 1,
    // These windows need no stores besides that of the results.
    stores: [],
    // Creates the processor for one task. `aggregate` computes a window's next result from its previous result and a record.
    open: (_stores, openWindows, aggregate) => ({
      // Adds the record to each open window that contains it.
      take(record, key, arrivalMs) {
        const { timestamp } = record;
        const openFrom = openWindows.openFromAt(arrivalMs);
        const latestStart = timestamp - (timestamp % everyMs);
        // Goes from the latest window that contains the record back to the earliest one that does not begin before 1970.
        for (let start = latestStart; start > timestamp - sizeMs && start >= 0; start -= everyMs) {
          if (start < openFrom) return start === latestStart ? "late" : "partly late";
          openWindows.change(record, key, start, (before) => aggregate(before, record));
        }
        return "in time";
      },
    }),
    // Yields the start times of the windows that begin between `fromMs` and `toMs`.
    *startsOf(_stores, _key, fromMs, toMs) {
      for (let start = Math.ceil(fromMs / everyMs) * everyMs; start <= toMs; start += everyMs) yield start;
    },
  };
}
