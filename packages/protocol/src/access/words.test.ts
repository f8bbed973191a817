import { expect, test } from "vitest";
import { formatPrincipal } from "./words.ts";

test.each(["User:everybody", "User:Everyone", "User:anybody"])(
  "%s keeps its prefix, because the name alone stands for all users",
  (principal) => {
    expect(formatPrincipal(principal)).toBe(principal);
  },
);
