import { expect, test } from "vitest";
import { compileFilter } from "./filter.ts";

test("a text is found in JSON whatever way its letters are written", () => {
  const record = { topic: "t", partition: 0, offset: 0, timestamp: 0, leaderEpoch: 0, key: null, headers: [] };
  const values = ['{"city":"Köln 😀"}', String.raw`{"city":"K\u00f6ln \ud83d\ude00"}`, '{"city":"Koln"}'];
  for (const filter of [{ contains: "Köln 😀", where: [] }, { where: ["value~Köln 😀"] }, { where: ["value.city=Köln 😀"] }])
    expect(values.map((value) => compileFilter(filter)({ ...record, value: Buffer.from(value) }))).toEqual([true, true, false]);
});

test("a text is found in small and capital letters, while conditions tell them apart", () => {
  const record = { topic: "t", partition: 0, offset: 0, timestamp: 0, leaderEpoch: 0, key: null, value: null, headers: [] };
  const isFound = (contains: string, fields: object): boolean => compileFilter({ contains, where: [] })({ ...record, ...fields });
  for (const text of ["Köln", "KÖLN", String.raw`K\u00d6LN`, String.raw`k\u00F6ln`]) {
    const bytes = Buffer.from(text);
    for (const fields of [{ value: bytes }, { key: bytes }, { headers: [{ key: "city", value: bytes }] }])
      expect(isFound("köln", fields), text).toBe(true);
  }
  expect(isFound("CITY", { headers: [{ key: "city", value: null }] })).toBe(true);
  expect(isFound("ΟΣ", { value: Buffer.from("οσα") })).toBe(true);
  expect(isFound("tea", { value: Buffer.from([0xff, 0xc3, ...Buffer.from("Tea"), 0x80]) })).toBe(true);
  expect(compileFilter({ where: ["value~tea"] })({ ...record, value: Buffer.from("Tea") })).toBe(false);
});

test.each([
  ['said "no"', String.raw`{"error":"said \"no\""}`, true],
  [String.raw`C:\tmp`, String.raw`{"path":"C:\\tmp"}`, true],
  ["https://x.io/a", String.raw`{"url":"https:\/\/x.io\/a"}`, true],
  ["ö", String.raw`{"text":"\\u00f6"}`, false],
])("the text %s, as a parsed value shows it, is found in %s: %s", (contains, json, isFound) => {
  const record = { topic: "t", partition: 0, offset: 0, timestamp: 0, leaderEpoch: 0, key: null, value: Buffer.from(json), headers: [] };
  expect(compileFilter({ contains, where: [] })(record)).toBe(isFound);
});
