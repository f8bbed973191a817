import { type Case, OUTPUT_TOPIC, type Results } from "./case.ts";
import { expectedResults, recordLine, windowName } from "./reference.ts";
import { sumOf } from "./reference-steps.ts";

/** A record that a program has written. The key of a window is an object. */
export interface Written {
  readonly topic: string;
  readonly key: string | { readonly key: string; readonly start: number; readonly end: number };
  readonly value: number | null;
  readonly timestamp: number;
}

/** Returns a function that describes how the records that a run has written differ from the rule; it returns nothing if they agree. */
export function checkerOf(
  drawn: Pick<Case, "steps" | "input" | "partitions" | "hasStragglers" | "idles">,
): (written: readonly Written[]) => string[] {
  if (drawn.hasStragglers) return (written) => missingSum(drawn, written);
  const expected = expectedResults(drawn);
  return (written) => differences(expected, written);
}

function differences(expected: Results, written: readonly Written[]): string[] {
  return Object.entries(expected).flatMap(([topic, wanted]) => {
    const own = written.filter((record) => record.topic === topic);
    const lines = topic.startsWith("table")
      ? finalEntries(own).map(([name, value]) => `${name} = ${value}`)
      : own.map(({ key, value, timestamp }) => recordLine({ key: nameOf(key), value: value ?? NaN, timestamp }));
    return [
      ...without(wanted, lines).map((line) => `${topic} lacks ${line}`),
      ...without(lines, wanted).map((line) => `${topic} has ${line}`),
    ];
  });
}

/**
 * With stragglers, each value must be in exactly one result or be reported as late. The steps of such a case keep the sum of the values.
 */
function missingSum({ steps, input }: Pick<Case, "steps" | "input">, written: readonly Written[]): string[] {
  const last = steps.at(-1);
  const endsWithUpdates = last?.kind === "window" && !last.onClose;
  const valuesOf = (isWanted: (topic: string) => boolean): Written[] => written.filter(({ topic }) => isWanted(topic));
  const results = endsWithUpdates
    ? finalEntries(valuesOf((topic) => topic === `table-${steps.length - 1}`)).map(([, value]) => ({ value }))
    : valuesOf((topic) => topic === OUTPUT_TOPIC);
  const found = sumOf([...results, ...valuesOf((topic) => topic.startsWith("late"))].map(({ value }) => ({ value: value ?? 0 })));
  return found === sumOf(input) ? [] : [`results and late records add up to ${found}, and the input to ${sumOf(input)}`];
}

function finalEntries(changes: readonly Written[]): [name: string, value: number][] {
  const latest = new Map(changes.map(({ key, value }) => [nameOf(key), value]));
  return [...latest].flatMap(([name, value]) => (value === null ? [] : [[name, value]]));
}

function nameOf(key: Written["key"]): string {
  return typeof key === "string" ? key : windowName(key.key, key.start, key.end);
}

/** Removes each of `others` once. */
function without(lines: readonly string[], others: readonly string[]): string[] {
  const counts = new Map<string, number>();
  for (const line of others) counts.set(line, (counts.get(line) ?? 0) + 1);
  return lines.filter((line) => {
    const count = counts.get(line) ?? 0;
    counts.set(line, count - 1);
    return count <= 0;
  });
}
