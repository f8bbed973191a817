import type { CalendarWindows } from "../program/windows.ts";
import type { WindowShape } from "./window-table.ts";

/** A window for each day, week or month of a time zone. No window begins before the Unix epoch. */
export function calendarWindows<A, V, K>(windows: CalendarWindows): WindowShape<A, V, K> {
  const { calendar } = windows;
  const startOf = (ms: number): number => Math.max(0, calendar.startOf(Math.max(0, ms)));
  return {
    ...windows,
    meaning: `windows of a ${calendar.unit} in ${calendar.timeZone}`,
    endOf: (start) => calendar.endOf(start),
    includesEnd: false,
    earliestStartContaining: startOf,
    everyMs: 1,
    stores: [],
    open: (_, windows, next) => ({
      // Adds the record to its window. Returns false if that window has closed.
      take(record, key) {
        const start = startOf(record.timestamp);
        if (start < windows.openFrom) return false;
        windows.change(record, key, start, (before) => next(before, record));
        return true;
      },
    }),
    *startsOf(_, _key, fromMs, toMs) {
      for (let start = startOf(fromMs); start <= toMs; start = calendar.endOf(start)) if (start >= fromMs) yield start;
    },
  };
}
