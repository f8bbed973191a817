import { expect, test } from "vitest";
import { parseWholeNumber } from "./option-values.ts";

test.each(["", " "])("an empty argument is not taken for 0: %j", (text) => {
  expect(() => parseWholeNumber("--to-offset", text, 0)).toThrow("--to-offset is empty; expected a whole number from 0 upwards");
});
