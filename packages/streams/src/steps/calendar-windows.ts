import type { CalendarWindows } from "../program/windows.ts";
import type { WindowShape } from "./window-table.ts";

/** A window for each day, week or month of a time zone. No window begins before the Unix epoch. */
export function calendarWindows<A, V, K>(windows: CalendarWindows): WindowShape<A, V, K> {
  const { calendar } = windows;
  const startOf = (ms: number): number => Math.max(0, calendar.startOf(Math.max(0, ms)));
  return {
    ...windows,
    // This text is saved with the store of results, to detect incompatible changes of the program.
    meaning: `windows of a ${calendar.unit} in ${calendar.timeZone}`,
    endOf: (start) => calendar.endOf(start),
    includesEnd: false,
    earliestStartContaining: startOf,
    // Windows begin at multiples of `everyMs`. Calendar windows have no fixed step, so any millisecond may be a start.
    everyMs: 1,
    // No stores are needed besides the store of results.
    stores: [],
    open: (_stores, openWindows, aggregate) => ({
      // Adds the record to its window, unless that has closed.
      take(record, key, arrivalMs) {
        const start = startOf(record.timestamp);
        if (start < openWindows.openFromAt(arrivalMs)) return "late";
        openWindows.change(record, key, start, (before) => aggregate(before, record));
        return "in time";
      },
    }),
    // The start times of the windows that begin between `fromMs` and `toMs`.
    *startsOf(_stores, _key, fromMs, toMs) {
      for (let start = startOf(fromMs); start <= toMs; start = calendar.endOf(start)) if (start >= fromMs) yield start;
    },
  };
}
