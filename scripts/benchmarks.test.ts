import { readdirSync, readFileSync } from "node:fs";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";

const root = fileURLToPath(new URL("..", import.meta.url));
const read = (file: string): string => readFileSync(path.join(root, file), "utf8");

test("every benchmark is cited, by its name in bench/RESULTS.md or by its command on a page of the docs", () => {
  const results = read("bench/RESULTS.md");
  const docs = readdirSync(path.join(root, "docs"), { recursive: true, encoding: "utf8" })
    .filter((file) => file.endsWith(".md"))
    .map((file) => read(`docs/${file}`))
    .join("\n");
  const uncited = readdirSync(path.join(root, "bench"))
    .filter((file) => file.endsWith(".ts") && file !== "main.ts")
    .map((file) => path.basename(file, ".ts"))
    .filter((name) => !new RegExp(`\`${name}[\` ]`).test(results) && !new RegExp(`npm run bench ${name}[\` ]`).test(docs));
  expect(uncited).toEqual([]);
});
