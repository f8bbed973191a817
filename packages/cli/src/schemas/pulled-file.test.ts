import { expect, test } from "vitest";
import { pulledFile } from "./pulled-file.ts";

test("a schema that indentation would make too large for its codec is written as it is", { tags: "slow" }, () => {
  const fields = Array.from({ length: 9000 }, (_, at) => ({ name: `f${at}`, type: ["null", "string"], default: null }));
  const text = JSON.stringify({ type: "record", name: "Wide", fields });
  const value = { subject: "wide-value", source: { type: "AVRO", text, references: [] }, referenceSubjects: new Map() } as const;
  expect(pulledFile({ topic: "wide", value, key: null }).includes(text)).toBe(true);
});
