import type { DecodedRecord } from "@ottla/records";
import { expect, test } from "vitest";
import { BinaryFields } from "./binary-fields.ts";

/** The values of the last batch as they are printed. */
function printed(batches: string[][], headers: DecodedRecord["headers"] = []): string[] {
  const fields = new BinaryFields("value", "auto", () => {});
  const place = { topic: "t", partition: 0, offset: 0, timestamp: 0 };
  let records: DecodedRecord[] = [];
  for (const batch of batches) {
    records = batch.map((hex) => ({ ...place, key: null, value: Buffer.from(hex, "hex"), headers }));
    fields.observe(records);
  }
  return records.map((record) => Buffer.from(fields.convert(record).value ?? []).toString());
}

const [ZERO, DOUBLE] = ["0000000000000000", "4029000000000000"];

test("an all-zero value does not decide the guessed number type; a later record does", () => {
  expect(printed([[ZERO], [DOUBLE, ZERO]])).toEqual(["12.5", "0"]);
  expect(printed([[...Array<string>(500).fill(ZERO), DOUBLE]]).at(-1)).toBe("12.5");
});

test("nothing is guessed for values whose schema is named in a header", () => {
  expect(printed([["02046162"]], [{ key: "__value_schema_id", value: Uint8Array.of(0, 0, 0, 0, 1) }])).toEqual(["\x02\x04ab"]);
});
