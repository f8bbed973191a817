import * as fc from "fast-check";
import { expect, test } from "vitest";
import { neededTombstonesOf, parseCursor, withTopic, writeCursor } from "./cursor.ts";
import { type Direction, type Match, type OffsetRange, PageMerge, type ScannedPart } from "./merge.ts";

/** A `hidden` entry, such as a transaction marker, is never read. An `other` is a record that the filter rejects. */
interface Entry extends Match {
  readonly kind: "match" | "other" | "hidden";
}
interface Log extends OffsetRange {
  readonly entries: readonly Entry[];
}

async function readPage(logs: readonly Log[], direction: Direction, cursor: string, records: number, bytes = Infinity) {
  const offsets = parseCursor(cursor);
  const ranges = logs.map(({ partition, start, end }) => {
    const from = Math.min(end, Math.max(start, offsets.get(partition) ?? 0));
    return direction === "newer" ? { partition, start: from, end } : { partition, start, end: from };
  });
  async function* read(windows: readonly OffsetRange[]): AsyncGenerator<ScannedPart> {
    for (const { partition, start, end } of await Promise.resolve(windows)) {
      const found = logs[partition]?.entries.filter(({ kind, offset }) => kind !== "hidden" && offset >= start && offset < end) ?? [];
      for (let part = found.splice(0, 3); part[0] !== undefined; part = found.splice(0, 3)) {
        const matches = part.filter(({ kind }) => kind === "match");
        yield { partition, firstTimestamp: part[0].timestamp, lastTimestamp: part.at(-1)?.timestamp ?? 0, matches };
      }
    }
  }
  const merge = new PageMerge(ranges, direction, { records, bytes });
  const page: Match[] = [];
  while (!merge.isComplete) {
    await merge.scan(read);
    page.push(...merge.take());
  }
  const { next } = merge;
  return { page, next: next === null ? null : writeCursor(next) };
}

/** All records from the cursor on, in the order of the pages, and the cursors between those. */
async function walk(logs: readonly Log[], direction: Direction, from: string, records: number, bytes = Infinity) {
  const [found, cursors]: [Match[], string[]] = [[], []];
  for (let cursor: string | null = from; cursor !== null;) {
    cursors.push(cursor);
    const { page, next } = await readPage(logs, direction, cursor, records, bytes);
    expect(page.length).toBeLessThanOrEqual(records);
    found.push(...page);
    cursor = next;
  }
  return { found, cursors };
}

const [BEGINNING, END] = ["o0", `o0${".zzzzzzzzzz".repeat(100)}`];
const matchesOf = (logs: readonly Log[]): Match[] => logs.flatMap(({ entries }) => entries.filter(({ kind }) => kind === "match"));
const byPartition = (found: readonly Match[]): Match[] => found.toSorted((one, other) => one.partition - other.partition);

/** Logs with a removed beginning, gaps and any timestamps. */
const anyLogs = (minStep: number): fc.Arbitrary<Log[]> => {
  const step = fc.record({
    gap: fc.constantFrom(0, 0, 0, 1, 40),
    ms: fc.integer({ min: minStep, max: 3 }),
    kind: fc.constantFrom<Entry["kind"]>("match", "match", "other", "hidden"),
    sizeBytes: fc.nat(100),
  });
  const log = fc.record({ start: fc.constantFrom(0, 7, 2 ** 50, 2 ** 50), steps: fc.array(step, { maxLength: 30, size: "max" }) });
  return fc.array(log, { minLength: 1, maxLength: 45, size: "max" }).map((logs) =>
    logs.map(({ start, steps }, partition) => {
      let [end, timestamp] = [start, 5];
      const entries = steps.map(({ gap, ms, kind, sizeBytes }) => {
        end += gap + 1;
        timestamp += ms;
        return { partition, offset: end - 1, timestamp, kind, sizeBytes };
      });
      return { partition, start, end, entries };
    }),
  );
};
const runs = { numRuns: 40 };

test(
  "from any page, the older and the newer pages together have every record once, in the order of its partition",
  { tags: "slow" },
  async () => {
    const sizes = fc.tuple(fc.integer({ min: 5, max: 60 }), fc.constantFrom(400, Infinity));
    const direction = fc.constantFrom<Direction>("newer", "older");
    await fc.assert(
      fc.property(anyLogs(-3), sizes, direction, fc.nat(), async (logs, [records, bytes], first, turn) => {
        const { cursors } = await walk(logs, first, first === "newer" ? BEGINNING : END, records, bytes);
        for (const cursor of [cursors[0] ?? "", cursors[turn % cursors.length] ?? ""]) {
          const [older, newer] = [await walk(logs, "older", cursor, records, bytes), await walk(logs, "newer", cursor, records, bytes)];
          expect(byPartition([...older.found.toReversed(), ...newer.found])).toEqual(matchesOf(logs));
        }
      }),
      runs,
    );
  },
);

test("if timestamps never fall within a partition, both directions sort by timestamp, partition and offset", { tags: "slow" }, async () => {
  await fc.assert(
    fc.property(anyLogs(0), fc.integer({ min: 5, max: 60 }), async (logs, records) => {
      const sorted = matchesOf(logs).toSorted((one, other) => one.timestamp - other.timestamp);
      expect((await walk(logs, "newer", BEGINNING, records)).found).toEqual(sorted);
      expect((await walk(logs, "older", END, records)).found).toEqual(sorted.toReversed());
    }),
    runs,
  );
});

test("a cursor gives back its offsets, and from where the reader needs tombstones while that is ahead", () => {
  const boundaries = [7, 0, 50].map((offset, partition) => ({ partition, offset }));
  const cursor = withTopic(writeCursor(boundaries, new Map([7, 30, 90].entries())), "AAAAAQAAAAAAAAAAAAAAAA");
  expect(boundaries.map(({ partition }) => parseCursor(cursor).get(partition) ?? 0)).toEqual([7, 0, 50]);
  expect(boundaries.map(({ partition }) => neededTombstonesOf(cursor).get(partition))).toEqual([undefined, 30, 90]);
});

test.each(["", "x1", "o0..2", "t5", "o0.-2", "o0.zzzzzzzzzzz"])("%j is not a cursor", (text) => {
  expect(() => parseCursor(text)).toThrow('it must be the "next" or "previous" of a page');
});
