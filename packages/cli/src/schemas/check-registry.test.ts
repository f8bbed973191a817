import { expect, test } from "vitest";
import { checkRegistry } from "./check-registry.ts";

/** @returns the paths that were requested */
async function check(...responses: { status: number; body: string; retryAfterMs?: number }[]): Promise<string[]> {
  const paths: string[] = [];
  const options = { url: "http://registry.invalid", request: async ({ path }: { path: string }) => responses[paths.push(path) - 1] };
  await checkRegistry(options, new AbortController().signal);
  return paths;
}

test("the check asks for one subject only", async () => {
  expect(await check({ status: 200, body: '["a"]' }, { status: 200, body: "[]" })).toEqual(["/subjects?limit=1"]);
  await expect(check({ status: 200, body: "{}" })).rejects.toThrow("without a list of subjects");
});

test("a short rate limit is waited out, and a long one is no fault", { tags: "slow" }, async () => {
  await expect(check({ status: 429, body: "" }, { status: 401, body: "" })).rejects.toThrow("Check the user and password");
  expect(await check({ status: 429, body: "", retryAfterMs: 60_000 })).toHaveLength(1);
});
