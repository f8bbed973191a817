import { expect, test } from "vitest";
import { csv, readInput } from "./input.test.kit.ts";

test.each([
  ["numbers and dates", "1,Ann,2026-03-01,12.50\n2,Bob,2026-03-02,7.25\n"],
  ["only numbers", "7,2,1\n4,5,6\n"],
  ["a row number before rising numbers", "1,20,30\n2,5,6\n3,7,1\n"],
  ["a number twice", "1,1,Ann\n2,5,Bob\n"],
  ["German amounts", "Tee;1.200 €\nKaffee;7,20 €\n"],
  ["dates", "Ann\t01.03.2026\nBob\t02.03.2026\n"],
  ["mail addresses", "Ann,ann@example.com\nBob,bob@example.com\n"],
  ["order numbers", "ORD-1001,tea\nORD-1002,cake\n"],
  ["years", "Ann,1990\nBob,1985\n"],
  ["truth values", "Ann,true\nBob,false\n"],
  ["a missing value", "Ann,NULL,12.5\nBob,5,7\n"],
  ["a text that later rows repeat", "Ann,Oslo\nBob,Rome\nEve,Oslo\nTom,Bern\n"],
  ["codes of equal length", "US,United States\nDE,Germany\nFR,France\nNO,Norway\n"],
  ["an unknown value", "Ann,unknown,12.5\nBob,5,7\n"],
  ["no second row", "1,Ann,12.50\n"],
])("CSV whose first row is data with %s is rejected, and the error names the options", async (_, text) => {
  await expect(readInput(csv, text)).rejects.toThrow(/line 1 looks like data.*--columns.*--header-row/);
});

test.each([
  "id,name\n1,Ann\n",
  "name,city\nAnn,Oslo\n",
  "Country,2019,2020\nNorway,5.3,5.4\n",
  "Region,2026-03-01,2026-03-02\nNorth,5,7\n",
  "Name,Q1,Q2\nAnn,5,7\n",
  "Id,Status\n1,Status\n",
  ",0,1\n0,0.5,0.7\n",
  "First Name,City\nAnn,Oslo\n",
  "ID,Country\nUS,United States\n",
  "source_word,translation\ntea,thé\n",
  "Name,Mail\nAnn,ann@example.com\n",
  "Ann,user\nBob,admin\n",
])("the first row of %j is taken as the header, and a hint says so", async (text) => {
  expect(await readInput(csv, text)).toMatchObject({ lines: [2], hints: [expect.stringContaining("line 1 was read as the header")] });
});

test("the hint about the header has its names, and the option for a file without one", async () => {
  const { hints } = await readInput(csv, "Ann,Oslo\nBob,Rome\n");
  expect(hints).toEqual([expect.stringMatching(/line 1 was read as the header: Ann, Oslo.*--columns/)]);
});

test.each(["Kansas City,Missouri\nDenver,Colorado\n", "Test User,Sales\nBob Ray,Legal\n", "Ann,unknown\nBob,5\n"])(
  "one cell that is worded like a column's name does not make the first row of %j a header without a hint",
  async (text) => {
    expect((await readInput(csv, text)).hints).toEqual([expect.stringContaining("line 1 was read as the header")]);
  },
);

test.each([
  "country,1800,1801,1802,1803,1804,1805,1806\nNorway,37.9,35.8,38.4,38.7,40.5,44.3,43.8\n",
  "Employee,1,2,3,4,5,6,7\nAnn,8,8,8,8,4,0,0\n",
  "model,38,40,42\nRunner,5,0,12\n",
  "service,50%,95%,99.9%\nshop,12%,40%,97%\n",
  "0.5,0.9,0.99\n12,40,95\n",
  "phone,64GB,128GB\nOne,12GB,30GB\n",
])("a header whose names are rising numbers, as in %j, is accepted with a hint", async (text) => {
  expect(await readInput(csv, text)).toMatchObject({ lines: [2], hints: [expect.stringContaining("read as the header")] });
});

test("a column named ISO above codes of three letters is not mistaken for data", async () => {
  expect((await readInput(csv, "ISO,Country\nNOR,Norway\nFRA,France\n")).lines).toEqual([2, 3]);
});

test("--header-row reads a first row that looks like data as the header, and --columns then renames its columns", async () => {
  const format = { ...csv, csv: { ...csv.csv, hasHeaderRow: true } };
  expect(await readInput(format, "1,2\n3,4\n")).toMatchObject({ values: ['{"1":"3","2":"4"}'], hints: [] });
  expect((await readInput({ ...csv, csv: { ...format.csv, columns: ["a", "b"] } }, "1,2\n3,4\n")).values).toEqual(['{"a":"3","b":"4"}']);
});
