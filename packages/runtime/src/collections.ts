/** Appends an item to the list of its key. */
export function pushTo<Key, T>(lists: Map<Key, T[]>, key: Key, item: T): void {
  const list = lists.get(key);
  if (list === undefined) lists.set(key, [item]);
  else list.push(item);
}

/** The value of a key in a Map or WeakMap. A missing one is created and stored. */
export function getOrCreate<Key, T>(
  map: { get(key: Key): T | undefined; set(key: Key, value: T): void },
  key: Key,
  create: () => NoInfer<T>,
): T {
  let value = map.get(key);
  if (value === undefined) map.set(key, (value = create()));
  return value;
}

/** Splits items into parts of at most `maxSize`. A larger item is a part of its own. */
export function* splitBySize<T>(items: Iterable<T>, maxSize: number, sizeOf: (item: T) => number): Generator<T[]> {
  let part: T[] = [];
  let partSize = 0;
  for (const item of items) {
    const size = sizeOf(item);
    if (part.length > 0 && partSize + size > maxSize) {
      yield part;
      part = [];
      partSize = 0;
    }
    part.push(item);
    partSize += size;
  }
  if (part.length > 0) yield part;
}

/** Binary search: the first index for which `isBefore` is false, or `count`. It must be false for all later indexes too. */
export function lowerBound(count: number, isBefore: (index: number) => boolean): number {
  let low = 0;
  let high = count;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (isBefore(middle)) low = middle + 1;
    else high = middle;
  }
  return low;
}
