import { expect, test } from "vitest";
import { SchemaMap } from "./schema-map.ts";

test.each([
  { characters: 10, kept: 1000 },
  { characters: 1 << 20, kept: 8 },
])("of many schemas with $characters characters, only the latest $kept are kept", ({ characters, kept }) => {
  const map = new SchemaMap<number>();
  const source = { type: "AVRO", text: "x".repeat(characters), references: [] } as const;
  const numbers = Array.from({ length: 2000 }, (_, at) => at);
  for (const number of numbers) map.add(String(number), source, number);
  expect(numbers.flatMap((number) => map.get(String(number)) ?? [])).toEqual(numbers.slice(-kept));
});
