import { limits } from "@ottla/protocol";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { isJson, JsonChecker } from "./json-syntax.ts";

function parses(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

const pieces = fc.constantFrom(...'{}[],:"\\/ \t\n\r\0-+.019eEunx\u00e9\u00a0'.split(""), "true", "false", "null", '"a"', "\\u00e9", "");

test("exactly what JSON.parse accepts is JSON", { tags: "slow" }, async () => {
  const damaged = fc
    .tuple(fc.json(), fc.nat(), fc.nat(2), pieces)
    .map(([text, at, removed, piece]) => text.slice(0, at % text.length) + piece + text.slice((at % text.length) + removed));
  const drawn = fc.array(pieces, { maxLength: 6 }).map((parts) => parts.join(""));
  await fc.assert(
    fc.property(fc.oneof(fc.json(), damaged, drawn), (text) => isJson(Buffer.from(text)) === parses(text)),
    { numRuns: 50_000 / Number(process.env["SWEEP_STRIDE"]) },
  );
});

test("a value may be checked line by line, and a line in several steps", async () => {
  await fc.assert(
    fc.property(fc.jsonValue(), fc.integer({ min: 1, max: 9 }), (value, step) => {
      const checker = new JsonChecker();
      for (const line of JSON.stringify(value, null, 1).split("\n")) {
        expect(checker.isComplete).toBe(false);
        const bytes = Buffer.from(line);
        for (let at = 0; at < bytes.length;) at = checker.check(bytes, at, Math.min(at + step, bytes.length));
      }
      expect(checker.finish(0)).toBeNull();
    }),
  );
});

test("JSON may be nested up to the limit", () => {
  const nested = (depth: number): Buffer => Buffer.from("[".repeat(depth) + "]".repeat(depth));
  expect([isJson(nested(limits.jsonDepth)), isJson(nested(limits.jsonDepth + 1))]).toEqual([true, false]);
});
