import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { document, testedFeatures } from "./document.ts";
import { cells } from "./matrix.ts";

test("docs/reference/compatibility.md says what the matrix of clients and features says", () => {
  const written = readFileSync(new URL("../../docs/reference/compatibility.md", import.meta.url), "utf8");
  expect(written, "npm run suite compat -- --document writes it").toBe(document());
});

test("docs/internals/tested-features.md lists the matrix", () => {
  const written = readFileSync(new URL("../../docs/internals/tested-features.md", import.meta.url), "utf8");
  expect(written, "npm run suite compat -- --document writes it").toBe(testedFeatures());
});

test("no two cells of the matrix have a test of the same name", () => {
  const names = cells().map(({ test }) => test);
  expect(new Set(names).size).toBe(names.length);
});
