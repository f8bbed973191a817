import type { Random } from "@ottla/host";

/** One of the values, each with equal probability. */
export function pick<const T>(random: Random, values: readonly [T, ...T[]]): T {
  return values[random.below(values.length)] as T;
}

/** Up to `count` of the values, in random order. */
export function sample<T>(random: Random, values: readonly T[], count: number): T[] {
  const left = [...values];
  return Array.from({ length: Math.min(count, left.length) }).flatMap(() => left.splice(random.below(left.length), 1));
}
