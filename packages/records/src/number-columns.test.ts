import { Readable } from "node:stream";
import { expect, test } from "vitest";
import type { CsvInput } from "./csv-input.ts";
import { inputRecords } from "./input.ts";
import { csv } from "./input.test.kit.ts";

/** Reads a table that can be read twice, and returns the column `n` of each row. */
async function columnOf(text: string, options: Partial<CsvInput> = {}, hints: string[] = []): Promise<unknown[]> {
  const reopen = (): Readable => Readable.from([Buffer.from(text)]);
  const format = { ...csv, csv: { ...csv.csv, numbers: true, ...options } };
  const found: unknown[] = [];
  for await (const { record } of inputRecords([{ name: "input", bytes: reopen(), reopen }], format, new AbortController().signal, (hint) =>
    hints.push(hint),
  ))
    found.push(JSON.parse(String(record.value)).n);
  return found;
}

test.each([
  ["a decimal comma in another column", "n;price\n1.200;3,50\n950;7,20\n", [1200, 950]],
  ["a decimal comma in a later row", "id;n\n1;1.200\n2;-0,5\n", [1200, -0.5]],
  ["a price in euros", 'n,price\n1.234,"3,50 €"\n', [1234]],
  ["two points in a number", "id;n\n1;1.200\n2;1.200.000\n", [1200, 1_200_000]],
  ["a decimal point in another column", "n;price\n1,200;3.5\n", [1200]],
  ["a decimal point after a zero", "id\tn\n1\t1.200\n2\t0.125\n", [1.2, 0.125]],
  ["commas between the columns", "id,n\n1,3.375\n2,2.500\n", [3.375, 2.5]],
  ["commas between the columns and between thousands", 'id,n\n1,"1,200"\n2,950\n3,"2,050"\n', [1200, 950, 2050]],
  ["a zero after a decimal comma", 'id,n\n1,"3,4"\n2,"3,05"\n', [3.4, 3.05]],
])("with --numbers, %s shows how the file writes numbers", async (_, text, expected) => {
  expect(await columnOf(text)).toEqual(expected);
});

test.each([
  ["semicolons", "id;n\n1;1.200\n2;950\n"],
  ["tabs", "id\tn\n1\t1,200\n"],
  ["one column", "n\n1.200\n3.400\n"],
  ["round thousands beside whole numbers", "id,n\n1,1.200\n2,950\n"],
  ["both notations", "n;a;b\n1.234;1,5;2.5\n"],
])("with --numbers, an ambiguous number in a file with %s is rejected, and the error names --decimal", async (_, text) => {
  await expect(columnOf(text)).rejects.toThrow(/line 2 has "1[.,]2\d\d" in column "n".*--decimal point.*--decimal comma/);
});

test.each(['id,n\n1,"3,4"\n2,7\n', 'id,n\n1,"101,102"\n', 'id,n\n1,"100,200,300"\n', "id\tn\n1\t3,4\n", "id|n\n1|3,4\n", 'n\n"3,4"\n'])(
  "with --numbers, %j is rejected, because its cell may be a list",
  async (text) => {
    await expect(columnOf(text)).rejects.toThrow(/line 2 has "[\d,]+" in column "n", which may be a number or a list.*--decimal/);
  },
);

test("--decimal or the names of the numeric columns decide whether a cell is a list", async () => {
  const text = 'id,n\n1,"3,4"\n';
  expect(await columnOf(text, { decimal: "," })).toEqual([3.4]);
  expect(await columnOf(text, { decimal: "." })).toEqual(["3,4"]);
  expect(await columnOf(text, { numbers: ["n"] })).toEqual([3.4]);
});

test("a column that may hold lists does not turn 1.234 in another column into 1234", async () => {
  await expect(columnOf('n,tags\n1.234,"3,4"\n', { numbers: ["n"] })).rejects.toThrow("--decimal");
  await expect(columnOf('n,tags\n1.234,"3,4"\n2.345,"1,2,3"\n')).rejects.toThrow("--decimal");
});

test("between semicolons, a cell that may be a list is a number, and a hint says so", async () => {
  const hints: string[] = [];
  expect(await columnOf("id;n\n1;3,4\n", { hasHeaderRow: true }, hints)).toEqual([3.4]);
  expect(hints).toEqual([expect.stringMatching(/"3,4" in column "n", which is stored as a number.*list/)]);
});

test("--decimal decides what an ambiguous number means", async () => {
  expect(await columnOf("id;n\n1;1.200\n", { decimal: "," })).toEqual([1200]);
  expect(await columnOf("id;n\n1;1.200\n", { decimal: "." })).toEqual([1.2]);
});

test("a named numeric column is read by what the rows so far show, and a later row that contradicts them is an error", async () => {
  const named = { numbers: ["n"] };
  expect(await columnOf("n;price\n1.200;3,50\n", named)).toEqual([1200]);
  await expect(columnOf("id;n\n1;1.200\n", named)).rejects.toThrow("--decimal");
  await expect(columnOf('id,n\n1,1.234\n2,"0,5"\n', named)).rejects.toThrow("--decimal");
});

test("with --numbers, an IP address is not a number with points between thousands", async () => {
  expect(await columnOf("id;n\n1;192.168.100.200\n")).toEqual(["192.168.100.200"]);
});
