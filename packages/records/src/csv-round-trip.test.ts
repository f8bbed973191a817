import type { ConsumerRecord } from "@ottla/client";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { csvReader } from "./csv-input.ts";
import { csvRows } from "./csv-output.ts";

function recordOf(value: string, offset: number): ConsumerRecord {
  const place = { topic: "table", partition: 0, offset, leaderEpoch: 0 };
  return { ...place, timestamp: 0, key: null, value: Buffer.from(value), headers: [] };
}

/** Cuts text where a file might be cut when it is read. */
async function* inPieces(text: Buffer, size: number): AsyncIterable<Buffer> {
  for (let at = 0; at < text.length; at += size) yield text.subarray(at, at + size);
}

const cell = fc.oneof(
  fc.string({ unit: fc.constantFrom('"', "\t", "\n", "\r", ",", ";", "|", " ", "a", "\u00fc", "1"), maxLength: 12 }),
  fc.constantFrom('"Hello', 'the end"', 'x\n2\ty"', '"', '""', "", "sep=;", "\ufeff"),
);

test.each([",", ";", "\t", "|"])(
  "ottla produce reads what ottla consume writes as CSV, whatever is in the texts: %j",
  { tags: "slow" },
  async (delimiter) => {
    const tables = fc
      .integer({ min: 1, max: 3 })
      .chain((width) => fc.array(fc.array(cell, { minLength: width, maxLength: width }), { minLength: 1, maxLength: 5 }));
    await fc.assert(
      fc.property(tables, fc.integer({ min: 1, max: 40 }), fc.constantFrom(undefined, delimiter), async (rows, size, given) => {
        const values = rows.map((cells) => JSON.stringify(Object.fromEntries(cells.map((text, at) => [`c${at}`, text]))));
        const format = csvRows({ columns: undefined, delimiter, formulas: { onKept: () => {} } });
        const written = Buffer.concat(values.flatMap((value, at) => format(recordOf(value, at))));
        const read = csvReader({ columns: undefined, keyColumn: undefined, delimiter: given, hasQuotes: true, numbers: false }, () => {});
        const found: unknown[] = [];
        for await (const entry of read("table.csv", inPieces(written, size))) found.push(entry.parse()?.value);
        expect(found).toEqual(values);
      }),
      { numRuns: 100 },
    );
  },
);
