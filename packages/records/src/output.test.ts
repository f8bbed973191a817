import type { ConsumerRecord } from "@ottla/client";
import { expect, test } from "vitest";
import { recordFormat } from "./output.ts";

const record = {
  topic: "t",
  partition: 1,
  offset: 2,
  timestamp: 3,
  key: Buffer.from("k"),
  value: Buffer.from("v$&"),
  headers: [
    { key: "h", value: null },
    { key: "h", value: Buffer.from("x") },
  ],
  leaderEpoch: 0,
};

const printed = (format: string, one: ConsumerRecord = record): string => Buffer.concat([...recordFormat(format)(one)]).toString();

test("a pattern fills its placeholders and leaves the rest alone", () => {
  expect(printed("%t/%p@%o %T %k=%v %h 100%%\\n")).toBe("t/1@2 3 k=v$& h=,h=x 100%\n");
});

test("JSON keeps null apart from empty, and bytes that are no text as base64", () => {
  expect(JSON.parse(printed("json", { ...record, key: null, value: new Uint8Array(0), headers: [] }))).toEqual({
    topic: "t",
    partition: 1,
    offset: 2,
    timestamp: 3,
    key: null,
    value: "",
  });
  expect(JSON.parse(printed("json", { ...record, value: Uint8Array.of(0xff) }))).toMatchObject({ value: { base64: "/w==" } });
});

test("a value is printed byte for byte, whatever it is", () => {
  expect(Buffer.concat([...recordFormat("value")({ ...record, value: Uint8Array.of(0xff, 0) })])).toEqual(Buffer.of(0xff, 0, 10));
});

test("a --format pattern without a valid placeholder is rejected, and the error lists the formats", () => {
  expect(() => recordFormat("jsn")).toThrow('--format is "jsn"; expected value, json, csv, spreadsheet or a pattern with %t topic');
  expect(() => recordFormat("%s\\n")).toThrow("--format is");
  expect(printed("%k\\x1f%o")).toBe("k\x1f2");
});
