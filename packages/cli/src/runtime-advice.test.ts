import { expect, test } from "vitest";
import { runtimeAdvice } from "./runtime-advice.ts";

test.each(["26.13.1", "26.100.0", "27.0.0"])("Node %s runs without a warning", (version) => {
  expect(runtimeAdvice(version)).toBe(null);
});

test.each(["26.0.0", "26.9.0", "26.13.0"])("Node %s gets a warning that names the release with the security fixes", (version) => {
  expect(runtimeAdvice(version)).toContain("26.13.1 or later");
});
