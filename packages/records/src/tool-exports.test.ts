import { Readable } from "node:stream";
import { expect, test } from "vitest";
import { json, plain, readInput } from "./input.test.kit.ts";
import { inputRecords } from "./input.ts";

const timestamp = 1_767_225_600_000;
const kcat = { topic: "orders", partition: 2, offset: 7, tstype: "create", ts: timestamp, broker: 1 };
const rpkPlace = { timestamp, partition: 2, offset: 7 };
const linesOf = (...records: object[]): string => records.map((record) => `${JSON.stringify(record)}\n`).join("");
const headers = [
  ["via", "shop"],
  ["via", "app"],
];

test.each([
  ["kcat", linesOf({ ...kcat, key: "ann", payload: null }, { ...kcat, headers: headers.flat(), key: null, payload: '{"tea": 1}' })],
  [
    "kcat with a map of headers",
    linesOf({ ...kcat, key: "ann", payload: null }, { ...kcat, headers: { via: ["shop", "app"] }, key: null, payload: '{"tea": 1}' }),
  ],
  [
    "rpk",
    [
      { topic: "orders", key: "ann", ...rpkPlace },
      { topic: "orders", value: '{"tea": 1}', headers: headers.map(([key, value]) => ({ key, value })), ...rpkPlace },
    ]
      .map((record) => JSON.stringify(record, null, 2))
      .join("\n"),
  ],
])("a file from %s gives the records that it was made from", async (_, text) => {
  expect((await readInput(json, text)).records).toEqual([
    { key: "ann", value: null, partition: 2, timestamp },
    { key: null, value: '{"tea": 1}', headers, partition: 2, timestamp },
  ]);
  expect((await readInput({ ...json, format: "json-values" }, text)).values[0]).toContain('"topic":"orders"');
});

test("the binary value in a file from kcat keeps its bytes", async () => {
  const bytes = Readable.from([Buffer.from(linesOf({ ...kcat, key: "k", payload: '\0\xff"\xc3' }), "latin1")]);
  const [read] = await Array.fromAsync(inputRecords([{ name: "input", bytes }], json, new AbortController().signal, () => {}));
  expect(read?.record.value).toEqual(Buffer.from([0, 0xff, 0x22, 0xc3]));
});

test.each([
  [linesOf({ ...kcat, key: null, payload: { tea: 1 }, value_schema_id: 3 }), "without -s"],
  [linesOf({ ...kcat, headers: ["via"], key: null, payload: "tea" }), "not a name with a value"],
  [linesOf({ topic: "orders", value_size: 3, ...rpkPlace }), "without --meta-only"],
  [linesOf({ topic: "orders", value: "BYTE", ...rpkPlace }).replace("BYTE", "\\ufffd"), "replaced its binary data"],
])("a record whose bytes the tool has not printed is rejected: %s", async (text, reason) => {
  await expect(readInput(json, text)).rejects.toThrow(reason);
});

test("an object that only resembles a record from kcat is stored whole", async () => {
  const text = JSON.stringify({ ...kcat, key: "ann", payload: "tea", reason: "late" });
  expect((await readInput(json, text)).values).toEqual([text]);
});

test.each([linesOf({ ...kcat, key: "ann", payload: "tea" }), linesOf({ topic: "orders", value: "tea", ...rpkPlace })])(
  "without a format, a hint names the one for %s",
  async (text) => {
    expect((await readInput({ ...plain, isDefault: true }, text)).hints).toEqual([expect.stringContaining("--format json")]);
  },
);
