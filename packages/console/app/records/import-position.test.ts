import { expect, test } from "vitest";
import { advanced, storedText } from "./import-position.ts";

const before = { line: 11, records: 10, stored: 10, offsets: [10], isExact: true, producerIds: [] };
const checkpoint = { line: 16, records: 5, offsets: [15] };

test.each([
  [
    "a confirmed stop",
    { records: 5, checkpoint, isExact: true },
    true,
    16,
    "15 of the file's 90 records are stored: those before line 16.",
  ],
  ["a server that is gone", { records: 5, checkpoint, isExact: true }, false, 16, "At least 15 "],
  ["a gap", { records: 8, checkpoint, isExact: false }, true, 16, "At least 18 "],
  ["a refusal before the first record", { records: 0, checkpoint: null, isExact: false }, true, 11, "10 of the file's 90"],
  ["no news", null, false, 11, "At least 10 "],
])("the position after %s", (_, status, isFinal, line, text) => {
  const position = advanced(before, status && { ...status, producerIds: [] }, { isFinal });
  expect(position.line).toBe(line);
  expect(storedText(position, 90).slice(0, text.length)).toBe(text);
});
