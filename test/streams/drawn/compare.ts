import { type Case, KEYS, mayRepeat, OUTPUT_TOPIC, sumOf, tableTopic, totalOf } from "./case.ts";
import { expectedResults, recordLine, repartitionsOf, windowName } from "./reference.ts";

/** A record that a program has written. The key of a window is an object. */
export interface Written {
  readonly topic: string;
  readonly key: string | { readonly key: string; readonly start: number; readonly end: number };
  readonly value: number | null;
  readonly timestamp: number;
}

/** Returns a function that describes how the records that a run has written differ from the rule; it returns nothing if they agree. */
export function checkerOf(drawn: Case): (written: readonly Written[]) => string[] {
  if (drawn.hasStragglers) return (written) => missingSum(drawn, written);
  const expected = Object.entries(expectedResults(drawn));
  return (written) => expected.flatMap(([topic, wanted]) => differences(drawn, topic, wanted, linesOf(topic, written)));
}

function linesOf(topic: string, written: readonly Written[]): string[] {
  const own = written.filter((record) => record.topic === topic);
  return topic.startsWith("table")
    ? finalEntries(own).map(([name, value]) => `${name} = ${value}`)
    : own.map(({ key, value, timestamp }) => recordLine({ key: nameOf(key), value: value ?? NaN, timestamp }));
}

function differences(drawn: Case, topic: string, wanted: readonly string[], lines: readonly string[]): string[] {
  const lacking = without(wanted, lines).map((line) => `${topic} lacks ${line}`);
  const extra = mayRepeat(drawn) ? lines.filter((line) => !wanted.includes(line)) : without(lines, wanted);
  return mayRepeat(drawn) && countsRepeats(drawn, topic, wanted, lines) ? [] : [...lacking, ...extra.map((line) => `${topic} has ${line}`)];
}

/** Whether a topic has counts of repartitioned records, of which none is too low. Counts before the first repartition must be exact. */
function countsRepeats({ steps }: Case, topic: string, wanted: readonly string[], lines: readonly string[]): boolean {
  const at = steps.findIndex((_, index) => tableTopic(index) === topic);
  const countOf = (entries: readonly string[], prefix: string): number =>
    sumOf(entries.filter((line) => line.startsWith(prefix)).map((line) => Number(line.split(" = ")[1])));
  const isEnough = (prefix: string): boolean => countOf(lines, prefix) >= countOf(wanted, prefix);
  const isRepartitioned =
    steps.slice(0, at).some((step) => step.kind === "join" && step.otherKeys !== null) ||
    repartitionsOf(steps).some((index) => index <= at);
  if (!isRepartitioned) return false;
  if (steps[at]?.kind === "regroup") return isEnough("");
  return steps[at]?.kind === "count" && lines.length === wanted.length && KEYS.every(isEnough);
}

/**
 * With stragglers, each value must be in exactly one result or be reported as late. The steps of such a case keep the sum of the values.
 * If a crash may repeat records, each must be in at least one.
 */
function missingSum(drawn: Case, written: readonly Written[]): string[] {
  const { steps, input } = drawn;
  const last = steps.at(-1);
  const endsWithUpdates = last?.kind === "window" && !last.onClose;
  const valuesOf = (isWanted: (topic: string) => boolean): Written[] => written.filter(({ topic }) => isWanted(topic));
  const results = endsWithUpdates
    ? finalEntries(valuesOf((topic) => topic === `table-${steps.length - 1}`)).map(([, value]) => ({ value }))
    : valuesOf((topic) => topic === OUTPUT_TOPIC);
  const total = (records: readonly Pick<Written, "value">[]): number => totalOf(drawn)(records.map(({ value }) => value ?? 0));
  const found = total([...results, ...valuesOf((topic) => topic.startsWith("late"))]);
  return found === total(input) ? [] : [`results and late records add up to ${found}, and the input to ${total(input)}`];
}

function finalEntries(changes: readonly Written[]): [name: string, value: number][] {
  const latest = new Map(changes.map(({ key, value }) => [nameOf(key), value]));
  return [...latest].flatMap(([name, value]) => (value === null ? [] : [[name, value]]));
}

function nameOf(key: Written["key"]): string {
  return typeof key === "string" ? key : windowName(key.key, key.start, key.end);
}

/** Removes each of `others` once. */
export function without(lines: readonly string[], others: readonly string[]): string[] {
  const counts = new Map<string, number>();
  for (const line of others) counts.set(line, (counts.get(line) ?? 0) + 1);
  return lines.filter((line) => {
    const count = counts.get(line) ?? 0;
    counts.set(line, count - 1);
    return count <= 0;
  });
}
