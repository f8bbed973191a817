import { Readable } from "node:stream";
import { limits } from "@ottla/protocol";
import { expect, test } from "vitest";
import { InputError } from "./errors.ts";
import { type InputFormat, inputRecords } from "./input.ts";
import { csv, json, plain, readInput } from "./input.test.kit.ts";

const times = (count: number, text: (at: number) => string): string => Array.from({ length: count }, (_, at) => text(at)).join();
const guarded = (format: InputFormat): InputFormat => ({ ...format, guard: { maxRecordBytes: 1000, admit: () => {} } });

test.each<[string, InputFormat, number, (count: number) => string]>([
  ["headers in a list", json, limits.recordHeaders, (count) => `{"value":1,"headers":[${times(count, (at) => `["h",${at}]`)}]}`],
  ["headers in an object", json, limits.recordHeaders, (count) => `{"value":1,"headers":{${times(count, () => '"h":1')}}}`],
  [
    "headers, with those for all records",
    { ...json, headers: [["from", "cli"]] },
    limits.recordHeaders,
    (count) => `{"value":1,"headers":{${times(count - 1, () => '"h":1')}}}`,
  ],
  ["nested objects", json, limits.jsonDepth, (count) => `${'{"a":'.repeat(count)}1${"}".repeat(count)}`],
  ["nested lists", json, limits.jsonDepth, (count) => "[".repeat(count) + "]".repeat(count)],
  ["columns", csv, limits.csvColumns, (count) => `${times(count, (at) => `c${at}`)}\n${times(count, () => "1")}\n`],
  ["characters of a column name", csv, 10_000, (count) => `${"n".repeat(count)}\n1\n`],
  ["bytes of a line", guarded(plain), 1000, (count) => "x".repeat(count)],
  ["bytes of an item of a list", guarded(json), 1000, (count) => `["${"x".repeat(count - 2)}"]`],
  ["bytes of a row", guarded(csv), 1000, (count) => `a\n${"x".repeat(count)}\n`],
  ["bytes of a row once it is escaped", guarded(csv), 1000, (count) => `a\n${"\x01".repeat(100)}${"x".repeat(count - 600)}\n`],
])("%s are read up to their limit, and one more is rejected with that limit", { tags: "slow" }, async (_, format, limit, input) => {
  expect((await readInput(format, input(limit))).records).toHaveLength(1);
  const beyond = readInput(format, input(limit + 1));
  await expect(beyond).rejects.toThrow(InputError);
  await expect(beyond).rejects.toThrow(String(limit));
});

test("the rows before one with too many columns are read", { tags: "slow" }, async () => {
  const lines: number[] = [];
  const source = { name: "table", bytes: Readable.from([Buffer.from(`a,b\n1,2\n${",".repeat(1_000_000)}\n`)]) };
  const reading = async (): Promise<void> => {
    for await (const { line } of inputRecords([source], csv, new AbortController().signal, () => {})) lines.push(line);
  };
  await expect(reading()).rejects.toThrow("table, line 3");
  expect(lines).toEqual([2]);
});

test("the input guard is told the buffered size: the whole of a JSON list, but only one line of line-based input", async () => {
  const mostHeld = async (chunks: string[]): Promise<number> => {
    let most = 0;
    const admit = (_: number, heldBytes: number): void => void (most = Math.max(most, heldBytes));
    await readInput({ ...json, guard: { maxRecordBytes: 1000, admit } }, chunks);
    return most;
  };
  expect(await mostHeld(["[1,\n", "22,\n", "33]\n"])).toBe(12);
  expect(await mostHeld(["111\n", "222\n", "333\n"])).toBe(4);
});

test("other work runs while a long list is parsed", { tags: "slow" }, async () => {
  const source = { name: "list", bytes: Readable.from([Buffer.from(`[${"1,".repeat(2_000_000)}1]`)]) };
  let hasRun = false;
  let timer: NodeJS.Immediate | undefined;
  for await (const _ of inputRecords([source], json, new AbortController().signal, () => {})) {
    timer ??= setImmediate(() => (hasRun = true));
    if (hasRun) break;
  }
  expect(hasRun).toBe(true);
});

test("a row of empty cells is told from one with quotes, wherever the input is cut", async () => {
  const text = 'a,b\r\n"",\r\n,\r\n"1",2\n,\n,""';
  for (let at = 1; at < text.length; at++) expect((await readInput(csv, [text.slice(0, at), text.slice(at)])).lines).toEqual([2, 4, 6]);
});
