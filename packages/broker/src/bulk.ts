import type { Clock } from "@ottla/host";

/** A request for more partitions than this creates its errors without stack traces. */
const STACK_TRACES_MAX = 100;
/** The number of partitions handled in one turn of the event loop. */
const ITEMS_PER_TURN = 2000;

/**
 * Runs a function that handles `count` partitions, with stack traces disabled if there are many. The stack trace is most of
 * the cost of an error, and a request with a hundred thousand invalid partitions must not block other requests.
 */
export function withoutStackTracesIfMany<T>(count: number, run: () => T): T {
  if (count <= STACK_TRACES_MAX) return run();
  const limit = Error.stackTraceLimit;
  Error.stackTraceLimit = 0;
  try {
    return run();
  } finally {
    Error.stackTraceLimit = limit;
  }
}

/** Like `Array.map`, but a long list is split over several turns of the event loop, so that it does not block other requests.
 * @param itemsPerTurn the number of items handled in one turn */
export function mapInTurns<T, R>(
  clock: Clock,
  items: readonly T[],
  map: (item: T) => R,
  itemsPerTurn = ITEMS_PER_TURN,
): R[] | Promise<R[]> {
  if (items.length <= itemsPerTurn) return withoutStackTracesIfMany(items.length, () => items.map((item) => map(item)));
  return mapOverTurns(clock, items, map, itemsPerTurn);
}

async function mapOverTurns<T, R>(clock: Clock, items: readonly T[], map: (item: T) => R, itemsPerTurn: number): Promise<R[]> {
  const mapped: R[] = [];
  for (let from = 0; from < items.length; from += itemsPerTurn) {
    if (from > 0) await new Promise<void>((resolve) => clock.soon(resolve));
    const chunk = items.slice(from, from + itemsPerTurn);
    withoutStackTracesIfMany(items.length, () => {
      for (const item of chunk) mapped.push(map(item));
    });
  }
  return mapped;
}
