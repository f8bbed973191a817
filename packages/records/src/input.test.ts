import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import type { OutgoingRecord } from "@ottla/client";
import { afterAll, beforeAll, beforeEach, expect, test } from "vitest";
import { type InputFormat, inputRecords } from "./input.ts";
import { csv, json, plain } from "./input.test.kit.ts";
import { LineRanges } from "./line-ranges.ts";

const never = new AbortController().signal;
let directory: string;
let warnings: string[];

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), "ottla-input-"));
});

beforeEach(() => {
  warnings = [];
});

afterAll(async () => {
  await rm(directory, { recursive: true });
});

async function read(format: InputFormat, ...contents: (string | Uint8Array)[]): Promise<[line: number, record: OutgoingRecord][]> {
  const files = contents.map((_, at) => join(directory, `in${at + 1}.txt`));
  for (const [at, file] of files.entries()) await writeFile(file, contents[at] ?? "");
  const found: [number, OutgoingRecord][] = [];
  // Every table gets the hint about its header, which csv-header.test.ts checks.
  const warn = (text: string): void => void (text.includes("line 1 was read as the header") || warnings.push(text));
  for await (const { line, record } of inputRecords(files, format, never, warn)) found.push([line, record]);
  return found;
}

async function values(format: InputFormat, ...contents: (string | Uint8Array)[]): Promise<string[]> {
  return (await read(format, ...contents)).map(([, { value }]) => Buffer.from(value ?? "").toString());
}

async function parseRecord(text: string, format: InputFormat): Promise<OutgoingRecord | undefined> {
  return (await read(format, text))[0]?.[1];
}

test("a line is the value; with a separator it is key and value", async () => {
  expect(await parseRecord("a:b:c", plain)).toEqual({ value: Buffer.from("a:b:c") });
  expect(await parseRecord("a:b:c", { ...plain, keySeparator: ":" })).toEqual({
    key: Buffer.from("a"),
    value: Buffer.from("b:c"),
  });
});

test("what consume prints as JSON can be produced again, tombstones and headers too", async () => {
  const printed = '{"topic":"t","partition":2,"offset":7,"timestamp":99,"key":"k","value":null,"headers":[["h","1"],["h",null]]}';
  expect(await parseRecord(printed, json)).toEqual({
    key: "k",
    value: null,
    partition: 2,
    timestamp: 99,
    headers: [
      ["h", "1"],
      ["h", null],
    ],
  });
});

test("bytes that consume printed as base64 are bytes again", async () => {
  expect(await parseRecord('{"value":{"base64":"/w=="}}', json)).toEqual({ value: Buffer.of(0xff) });
});

test.each(["1460323737035677698", "10.00", "1E+2", "-0", "true", '{"b": 1.0,  "a":"\\u00e9\\/","a":9007199254740993}', "[ 0.10 ]"])(
  "%s is stored as it was written, as a key, a value and a header",
  async (text) => {
    expect(await parseRecord(`{"key": ${text} ,"headers":[["a",null],["h", ${text}]],"value":${text}}`, json)).toEqual({
      key: text,
      value: text,
      headers: [
        ["a", null],
        ["h", text],
      ],
    });
  },
);

test("headers may be an object", async () => {
  expect(await parseRecord('{"value":"v","headers":{"2":"b","size":12345678901234567890,"2":null}}', json)).toMatchObject({
    headers: [
      ["2", "b"],
      ["size", "12345678901234567890"],
      ["2", null],
    ],
  });
});

test("headers and partition of the command line apply to every record; a record that names another partition is rejected", async () => {
  const format = { ...json, headers: [["from", "cli"]] as const, partition: 1 };
  expect(await parseRecord('{"value":"v","headers":[["own","x"]]}', format)).toEqual({
    value: "v",
    partition: 1,
    headers: [
      ["from", "cli"],
      ["own", "x"],
    ],
  });
  await expect(parseRecord('{"value":"v","partition":0}', format)).rejects.toThrow("--partition 1 has no effect");
});

test.each([
  ["no-separator", { ...plain, keySeparator: ":" }, 'in1.txt, line 1 has no key separator ":"'],
  ["{", json, "in1.txt, line 1 is not valid JSON"],
  ["{}", json, 'in1.txt, line 1 has no "value"'],
  ['{"value":"v"}\n{"value":"v","vlaue":1}', json, 'unknown field "vlaue"'],
  ['{"value":{"base64":"no, text"}}', json, '"value" is not base64: "no, text"'],
  ['{"key":"\\ud800","value":"v"}', json, '"key" has half of a surrogate pair'],
  ['{"value":"v","partition":-1}', json, '"partition" is -1; expected a whole number from 0 upwards'],
  ['{"value":"v","headers":[["a"]]}', json, 'header ["a"] is not a [name, value] pair'],
])("%s is refused with the place and the fault", async (text, format, message) => {
  await expect(parseRecord(text, format)).rejects.toThrow(message);
});

test("a blank line is skipped in JSON and between keyed lines, and is an empty value in plain lines", async () => {
  expect(await values(json, '{"value":"a"}\n \r\n{"value":"b"}\n\n')).toEqual(["a", "b"]);
  expect(await values({ ...plain, keySeparator: "\t" }, "k\ta\n\nk\tb\n\n")).toEqual(["a", "b"]);
  expect(await values(plain, "a\n\n")).toEqual(["a", ""]);
});

test("a JSON list over several lines gives its records, each as it was written", async () => {
  const list = '\n[\n  {"key":"a","value":10.00},\n  {"value":{\n "n": 1e2}}\n]\n';
  expect(await read(json, list)).toEqual([
    [3, { key: "a", value: "10.00" }],
    [4, { value: '{\n "n": 1e2}' }],
  ]);
  await expect(read(json, '[{"value":1},\n{"valeu":1}]')).rejects.toThrow('in1.txt, line 2 has no "value"');
});

test("JSON objects without the fields of a record are values, from a list or from lines, each in one line", async () => {
  const list = '[\n  {"id": 10.00,\n   "name": "a  b"},\n  {"id": 9007199254740993}\n]\n';
  expect(await read(json, list)).toEqual([
    [2, { value: '{"id":10.00,"name":"a  b"}' }],
    [4, { value: '{"id": 9007199254740993}' }],
  ]);
  expect(await values(json, '{"id":1}\n{"value":2}\n')).toEqual(['{"id":1}', '{"value":2}']);
});

test("a plain object after a first record is rejected, unless the format is json-values", async () => {
  const events = '[{"value":1},{"key":"a","level":3}]';
  await expect(read(json, events)).rejects.toThrow("To store each object itself as a value, use --format json-values");
  expect(await values({ ...plain, format: "json-values" }, events)).toEqual(['{"value":1}', '{"key":"a","level":3}']);
});

test.each([
  ["Excel", Buffer.from("PK\x03\x04\x14\0\x06\0[Content_Types].xml PK\x03\x04xl/workbook.xml")],
  ["LibreOffice", Buffer.from("PK\x03\x04mimetypeapplication/vnd.oasis.opendocument.spreadsheetPK")],
  ["an old Excel", Buffer.from("d0cf11e0a1b11ae10000", "hex")],
])("a workbook of %s is refused with how to get its table out", async (_, file) => {
  for (const format of [plain, csv])
    await expect(read(format, file)).rejects.toThrow("in1.txt: it is a spreadsheet workbook. Export the sheet as CSV (UTF-8)");
});

test.each([
  ['[\n  {"value":1},\n  {"value":\n    NaN\n  }\n]', "line 4 is not valid JSON"],
  ['[\n  {"value":1},\n]', "line 3 is not valid JSON"],
  ['{"value":1}\n{"value":1,}', "line 2 is not valid JSON"],
  ['[\n  {"value":1}\n', "line 2 is not valid JSON"],
])("a fault in a JSON list is named with its own line, in one line: %j", async (text, message) => {
  await expect(read(json, text)).rejects.toThrow(
    new RegExp(`in1.txt, ${message}: .*; expected one record per line, or all records in one list`),
  );
});

test("gzip is decompressed, also in several members; other compressions are refused by name", async () => {
  expect(await values(plain, Buffer.concat([gzipSync("one\nt"), gzipSync("wo\n")]))).toEqual(["one", "two"]);
  await expect(read(plain, gzipSync("one\n").subarray(0, 15))).rejects.toThrow(/Cannot read .*in1.txt: unexpected end of file/);
  await expect(read(plain, Buffer.from("28b52ffd0400", "hex"))).rejects.toThrow("compressed with zstd; decompress it first: zstd -dc FILE");
  await expect(read(plain, "PK\x03\x04…")).rejects.toThrow("compressed with zip");
  expect(await values(plain, "P\nK")).toEqual(["P", "K"]);
});

test("text in another encoding is stored as it is with one warning, or converted when its encoding is named", async () => {
  const latin1 = Buffer.from("a\nStra\u00dfe\nM\u00fcnchen\n", "latin1");
  expect((await read(plain, latin1))[1]).toEqual([2, { value: Buffer.from("Stra\u00dfe", "latin1") }]);
  expect(warnings).toEqual([expect.stringMatching(/in1.txt, line 2 is not UTF-8 and is stored byte for byte.* --encoding windows-1252/)]);
  expect(await values({ ...plain, encoding: "windows-1252" }, latin1)).toEqual(["a", "Stra\u00dfe", "M\u00fcnchen"]);
  const inJson = Buffer.from('{"value":"caf\u00e9"}', "latin1");
  expect(await values({ ...json, encoding: "windows-1252" }, inJson)).toEqual(["caf\u00e9"]);
  await expect(read(json, inJson)).rejects.toThrow("in1.txt, line 1 is not UTF-8, which JSON requires; name the encoding");
  await expect(read(csv, Buffer.from("name\ncaf\u00e9\n", "latin1"))).rejects.toThrow("in1.txt, line 2 is not UTF-8; name the encoding");
});

test.each([
  ["UTF-8", Buffer.from("\ufeffn\u00e4\nb\n")],
  ["little-endian UTF-16", Buffer.from("\ufeffn\u00e4\nb\n", "utf16le")],
  ["big-endian UTF-16", Buffer.from("\ufeffn\u00e4\nb\n", "utf16le").swap16()],
])("text with the byte-order mark of %s becomes UTF-8 without the mark", async (_, input) => {
  expect(await values(plain, input)).toEqual(["n\u00e4", "b"]);
});

test("UTF-16 without a byte-order mark gets a message that asks for its encoding", async () => {
  const text = Buffer.from("Ann\nBob\n", "utf16le");
  for (const format of [csv, json])
    for (const saved of [text, Buffer.from(text).swap16()])
      await expect(read(format, saved)).rejects.toThrow(/^Cannot read .*in1.txt: its first line has zero bytes; .* --encoding utf-16le/);
  const line = Buffer.from("M\u00fcller", "utf16le");
  expect(await read(plain, line)).toEqual([[1, { value: line }]]);
  expect(warnings).toEqual([expect.stringMatching(/line 1 has zero bytes; .* --encoding utf-16le/)]);
  await expect(read(plain, Buffer.from([0xff, 0xfe, 0x41]))).rejects.toThrow("in1.txt: it is not valid utf-16le; save it as UTF-8");
  expect(await values({ ...plain, encoding: "utf-16le" }, text)).toEqual(["Ann", "Bob"]);
  expect(await values({ ...plain, encoding: "utf-8" }, Buffer.from("a\0b\0"))).toEqual(["a\0b\0"]);
});

test("CSV gives one record a row, with quoted line breaks, under the names of the first row", async () => {
  const rows = '2019,name,comment\r\n1,"M\u00fcller, Anna","two\r\nlines"\r\n\r\n2,Li,\r\n';
  expect(await read({ ...csv, csv: { ...csv.csv, keyColumn: "name" } }, rows)).toEqual([
    [2, { key: "M\u00fcller, Anna", value: '{"2019":"1","name":"M\u00fcller, Anna","comment":"two\\r\\nlines"}' }],
    [5, { key: "Li", value: '{"2019":"2","name":"Li","comment":""}' }],
  ]);
  expect(await values({ ...csv, csv: { ...csv.csv, columns: ["a", "b"] } }, "1,2\n")).toEqual(['{"a":"1","b":"2"}']);
  expect(await values(csv, "a;b\n1,5;2\n")).toEqual(['{"a":"1,5","b":"2"}']);
});

test.each([
  ["a space behind each comma", 'a, b\n1, "x, y"\n'],
  ["spaces behind names", 'a ,b \n1,"x, y"\n'],
  ["line ends of several kinds", 'a,b\r\n1,"x, y"\n'],
  ["empty lines, with spaces in them too", '\na,b\n\n1,"x, y"\n\r\n  \n'],
  ["a comma at the end of each row", 'a,b,\n1,"x, y",\n'],
  ["the line that tells Excel the delimiter", 'sep=;\na;b\n1;"x, y"\n'],
  ["vertical bars between the columns", "a|b\n1|x, y\n"],
])("CSV is understood with %s, as spreadsheets and people write it", async (_, text) => {
  expect(await values(csv, text)).toEqual(['{"a":"1","b":"x, y"}']);
});

test("a CSV row of empty cells is skipped with a warning, as spreadsheets leave them behind, and stored when one has quotes", async () => {
  expect(await read(csv, 'a,b\n"",""\n,\n1,2\n')).toEqual([
    [2, { value: '{"a":"","b":""}' }],
    [4, { value: '{"a":"1","b":"2"}' }],
  ]);
  expect(warnings).toEqual([expect.stringContaining("in1.txt, line 3 has only empty cells; such rows are skipped")]);
  expect(await values(csv, 'a\n""\n')).toEqual(['{"a":""}']);
  await expect(read(csv, 'a,b\n""\n')).rejects.toThrow("in1.txt, line 2 has 1 column, but the header has 2");
});

const quotes = { ...csv, csv: { ...csv.csv, hasQuotes: false } };

test.each([
  ["a text that begins with one", '1\t"Hello\n2\tplain\n3\tthe end"\n4\tlast\n', ['"Hello', "plain", 'the end"', "last"]],
  ["inches and nicknames", '1\t5" pipe\n2\t"Big Al" Smith\n3\t"\n', ['5" pipe', '"Big Al" Smith', '"']],
  ["line ends of Windows", '1\t"Hello\r\n2\t5" pipe\r\n', ['"Hello', '5" pipe']],
  ["line ends of old Macs", '1\t"Hello\r2\t5" pipe\r', ['"Hello', '5" pipe']],
])("quotes between tabs are text, as databases export them: %s", async (_, text, expected) => {
  const found = (await values(csv, `id\ttext\n${text}`)).map((value) => JSON.parse(value).text);
  expect(found).toEqual(expected);
  expect(await values(quotes, `id\ttext\n${text}`)).toEqual(await values(csv, `id\ttext\n${text}`));
  expect(warnings).toEqual([]);
});

test("quotes between tabs belong to CSV if that gives the right columns, as spreadsheets write it", async () => {
  const text = 'id\tnote\n1\t"a\tb"\n2\t"two\r\nlines, ""quoted"""\n3\t"3.5"" disk"\n';
  const found = (await values(csv, text)).map((value) => JSON.parse(value).note);
  expect(found).toEqual(["a\tb", 'two\r\nlines, "quoted"', '3.5" disk']);
  expect(warnings).toEqual([]);
  expect(await values(csv, 'id\tnote\n1\t"Hello"\n')).toEqual(['{"id":"1","note":"Hello"}']);
  expect(warnings).toEqual([expect.stringContaining("in1.txt, line 2 has a quoted cell, whose quotes are removed")]);
  expect(await values(quotes, 'id,note\n1,"Hello"\n')).toEqual(['{"id":"1","note":"\\"Hello\\""}']);
});

test("a first column without a name is kept, as pandas writes one", async () => {
  expect(await values(csv, ",id,name\n0,1,Ann\n1,2,Bob\n")).toEqual(['{"":"0","id":"1","name":"Ann"}', '{"":"1","id":"2","name":"Bob"}']);
  expect(await values(csv, ",id,name\n,1,Ann\n")).toEqual(['{"id":"1","name":"Ann"}']);
});

test("the delimiter of CSV is found after a line break in the first name", async () => {
  expect(await values(csv, '"price,\nnet";b\n1,5;2\n')).toEqual(['{"price,\\nnet":"1,5","b":"2"}']);
});

test.each([
  ["a,b\n\n1,2,3\n", /in1.txt, line 3 has 3 columns, but the header has 2; if there are rows above the header, remove them/],
  ["a,\n1,2\n", /line 2 has "2" in column 2, which has no name; if the header is further down, remove the rows above it/],
  ["a,b;c\n", /in1.txt, line 1 has "," and ";"; choose the column separator with --delimiter/],
  ["a,a\n1,2\n", /in1.txt has two columns "a"/],
  [
    "People\n2024\n\nid;name\n1;Ann\n",
    /in1.txt, line 1 has one column, but a later row has several: id;name; if that row is the header, remove the rows above it/,
  ],
  [
    "People,,\n,,\nid,name,age\n",
    /in1.txt has 3 columns, but its first row contains only "People"; if the header is further down, remove the rows above it/,
  ],
])("CSV that could be misread is refused: %j", async (text, message) => {
  await expect(read(csv, text)).rejects.toThrow(message);
});

test.each([
  ['3,"two\r\nlines"\r\n4,5" disk\r\n5,x\r\n', 'line 5 is not valid CSV at 5" disk…: a cell has a quote, but does not begin with it'],
  ['3,c\n4,"d" e\n', 'line 4 is not valid CSV at "d" e: text follows the closing quote of a cell'],
  [
    `3,c\n\n4,"${"long ".repeat(20_000)}\n`,
    `line 5 is not valid CSV at "${"long ".repeat(11)}long…: the quote before a cell is never closed`,
  ],
])("a fault in the quotes of CSV is named with its line and text, and the rows before it are read: %#", async (text, message) => {
  const lines: number[] = [];
  const file = join(directory, "quotes.csv");
  await writeFile(file, `a,b\n1,2\n${text}`);
  const reading = async (): Promise<void> => {
    for await (const { line } of inputRecords([file], csv, never, () => {})) lines.push(line);
  };
  await expect(reading()).rejects.toThrow(`quotes.csv, ${message}`);
  expect(lines).toEqual([2, 3]);
});

test("rows above the header of CSV can be left out by naming the columns and the lines", async () => {
  const format = { ...csv, csv: { ...csv.csv, columns: ["id", "name"] }, lines: LineRanges.parse("--lines", "4-") };
  expect(await values(format, "People\n\nid;name\n1;Ann\n")).toEqual(['{"id":"1","name":"Ann"}']);
});

test("only the lines asked for are read, counted through all files", async () => {
  const lines = LineRanges.parse("--lines", "2,4-5");
  expect((await read({ ...plain, lines }, "a\nb\nc\n", "d\ne\nf\n")).map(([line, { value }]) => `${line}${String(value)}`)).toEqual([
    "2b",
    "4d",
    "5e",
  ]);
  expect(await values({ ...json, lines }, 'wrong\n{"value":"b"}\nwrong\n')).toEqual(["b"]);
});

const numbers = { ...csv, csv: { ...csv.csv, numbers: true } };

test("with --numbers a CSV column becomes numbers only if it has nothing but numbers in all files", async () => {
  expect(await values(numbers, "id,price,size\n1,1.50,3\n2,,4\n", "id,price,size\n3,-2e3,XL\n")).toEqual([
    '{"id":1,"price":1.50,"size":"3"}',
    '{"id":2,"price":null,"size":"4"}',
    '{"id":3,"price":-2e3,"size":"XL"}',
  ]);
  expect(warnings).toEqual([
    expect.stringMatching(/^Warning: all cells of column "size" are stored as strings, because .*in2.txt, line 2 has "XL", which/),
    expect.stringMatching(/^Hint: to store a column as numbers, make each of its cells either empty/),
  ]);
});

test("with --numbers a column of names causes no warning, even if one name is a number", async () => {
  await values(numbers, "name,city\nAnn,Oslo\n1984,Oslo\nBob,Oslo\n");
  expect(warnings).toEqual([]);
});

test("with --numbers a column in which most cells are the same placeholder causes a warning that counts them", async () => {
  await values(numbers, "total\nn/a\nn/a\n5\nn/a\n");
  expect(warnings[0]).toMatch(/"total".*line 2 has "n\/a".*the first of 3 such cells/);
});

test.each([
  [5, []],
  [6, ["Warning: the same applies to 1 more column\n"]],
  [500, ["Warning: the same applies to 495 more columns\n"]],
])("with --numbers and text in %i numeric columns, the warnings describe five columns and count the others", async (count, more) => {
  const row = (cell: (at: number) => string): string => Array.from({ length: count }, (_, at) => cell(at)).join();
  await values(numbers, [row((at) => `c${at}`), row(() => "1"), row(() => "-")].join("\n"));
  expect(warnings.slice(5, -1)).toEqual(more);
  expect(warnings[4]).toContain('"c4"');
});

test("with --numbers the warning shortens a long cell, and escapes the control characters of the cell and of the column's name", async () => {
  await values(numbers, `a\u009bb,c\n1,1\n"\u001b[2J\n${"x".repeat(1_000)}",1\n`);
  expect(warnings[0]).toContain('column "a\\u009bb"');
  expect(warnings[0]).toContain(`has "\\u001b[2J\\n${"x".repeat(35)}…", which`);
});

test.each(["007", "+5", "1,5,", ".5", " 5", "0x10", "1e999", "12345678901234567890", "0.12345678901234567890", "NaN"])(
  "with --numbers a column stays text if it contains %s, which is not a JSON number or would lose digits",
  async (cell) => {
    expect(await values(numbers, `a;b\n1;2\n${cell};3\n`)).toEqual(['{"a":"1","b":2}', `{"a":"${cell}","b":3}`]);
  },
);

test("with --numbers the rest of a file gets the types of the whole, and a wrong row is reported in its turn", async () => {
  expect(await values({ ...numbers, lines: LineRanges.parse("--lines", "3-") }, "a,b\nx,1\n2,3\n")).toEqual(['{"a":"2","b":3}']);
  await expect(read(numbers, "a,b\n1,2\n3\n")).rejects.toThrow("in1.txt, line 3 has 1 column, but the header has 2");
});

test("with --numbers an input that can be read only once is refused", async () => {
  const input = inputRecords(["-"], numbers, never, () => {});
  await expect(input[Symbol.asyncIterator]().next()).rejects.toThrow(/reads its input twice.*standard input can be read only once/);
});

test("without --numbers or --no-numbers a hint names the columns that have only numbers", async () => {
  const undecided = { ...csv, csv: { ...csv.csv, numbers: undefined } };
  expect(await values(undecided, "id,name,price\n1,Ann,\n2,5,3\n")).toEqual([
    '{"id":"1","name":"Ann","price":""}',
    '{"id":"2","name":"5","price":"3"}',
  ]);
  expect(warnings).toEqual([expect.stringMatching(/^Hint: columns "id", "price" have only numbers, .*--numbers/)]);
  warnings = [];
  expect(await values(undecided, "name\nAnn\n")).toEqual(['{"name":"Ann"}']);
  expect(warnings).toEqual([]);
});

test.each([
  ["spaces between thousands", "1 234,50", "2 000 000,00"],
  ["currency signs", "$12.50", "7 €"],
])("with --numbers a column in which all numbers have %s causes a warning", async (_, first, second) => {
  await values(numbers, `id,price\n1,"${first}"\n2,"${second}"\n`);
  expect(warnings[0]).toContain(`line 2 has "${first}", which cannot be stored as a number`);
});

test("with --numbers columns of dates, postal codes, long ids and IP addresses cause no warning", async () => {
  const rows = ["31.01.2024,00123,12345678901234567890,192.168.100.200", "01.02.2024,00456,12345678901234567891,10.0.0.1"];
  await values(numbers, ["day,zip,id,address", ...rows].join("\n"));
  expect(warnings).toEqual([]);
});

test.each([
  [20, '"c19" have only'],
  [21, '"c19" and 1 more have only'],
])("without --numbers and with %i numeric columns, the hint names twenty columns and counts the others", async (count, end) => {
  const names = Array.from({ length: count }, (_, at) => `c${at}`);
  await values({ ...csv, csv: { ...csv.csv, numbers: undefined } }, `${names.join()}\n${names.map(() => 1).join()}`);
  expect(warnings).toEqual([expect.stringContaining(end)]);
});
