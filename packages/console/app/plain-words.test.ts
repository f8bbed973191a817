import { expect, test } from "vitest";
import { inPlainWords } from "./plain-words.ts";

test.each([
  ['Cannot create topic "a": it exists [TOPIC_ALREADY_EXISTS]', 'Cannot create topic "a": it exists'],
  ["To send the dead letters anyway, use force", "To send the dead letters anyway, use “Force”"],
  ["name the encoding of the file, such as encoding=windows-1252", "name the encoding of the file, such as “Encoding: windows-1252”"],
  [
    "name its columns, such as columns=id,name; or add header-row",
    "name its columns, such as “Names of the columns: id,name”; or add “The first row is a header row”",
  ],
  [
    "give the names with columns; header-row suppresses this",
    "give the names with “Names of the columns”; “The first row is a header row” suppresses this",
  ],
  ["add decimal=point for numbers such as 1,200.50", "add “Decimal mark: point” for numbers such as 1,200.50"],
])("%s", (message, shown) => {
  expect(inPlainWords(message)).toBe(shown);
  expect(inPlainWords(shown)).toBe(shown);
});

test.each(['Line 2 has "use force, format=csv" in column 3', "Line 2 has 3 columns, but the header has 2", "write value.format=csv"])(
  "a user's text and ordinary words stay: %s",
  (message) => expect(inPlainWords(message)).toBe(message),
);
