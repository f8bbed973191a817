import { readFileSync } from "node:fs";
import { callNames } from "@ottla/protocol";
import { expect, test } from "vitest";
import { adminMethods } from "./argument-fields.ts";
import { isReadingCall, isReadingMethod } from "./read-only.ts";

test("a read-only gateway allows every method and call whose name says that it reads", () => {
  const reads = (name: string): boolean => /^(describe|list|fetch|explain|plan)/.test(name);
  expect(adminMethods.filter((name) => reads(name) && !isReadingMethod(name))).toEqual([]);
  expect(callNames.filter((name) => reads(name) && !isReadingCall(name, {}))).toEqual([]);
});

test.each(["consumerHeartbeat", "shareFetch", "commitOffsets", "initProducerId"])("%s counts as a change", (name) => {
  expect(isReadingCall(name, {})).toBe(false);
});

test("the HTTP API exposes no internal method of Admin", () => {
  const report = readFileSync(new URL("../../../../api/client.api.md", import.meta.url), "utf8");
  const internal = adminMethods.filter((name) => !report.includes(`\n    ${name}(`));
  expect(internal).toEqual([]);
});
