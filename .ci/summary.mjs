// Prints the result of each step, says which tests were skipped or have become slow, and adds up the counts that vitest left
// (scripts/ci-reporter.ts). A step without such counts is one test. A skip that .ci/permitted-skips.txt does not permit
// counts as a failure.
import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";

const [logs, ...steps] = process.argv.slice(2);
const permitted = readFileSync(new URL("permitted-skips.txt", import.meta.url), "utf8")
  .split("\n")
  .filter((line) => line !== "" && !line.startsWith("#"));

const total = { passed: 0, failed: 0, skipped: 0 };
for (const step of steps) {
  const resultFile = path.join(logs, step, "result");
  const counts = path.join(logs, step, "counts");
  const reports = readdirSync(counts).map((name) => JSON.parse(readFileSync(path.join(counts, name), "utf8")));
  const sum = (key) => reports.reduce((count, report) => count + report[key], 0);
  const skips = reports.flatMap((report) => report.skips);
  const rejected = skips.filter((skip) => !permitted.some((part) => skip.includes(part)));
  if (rejected.length > 0) writeFileSync(resultFile, "FAILED (a skip is not permitted)");
  const result = existsSync(resultFile) ? readFileSync(resultFile, "utf8").trim() : "not run";
  const hasPassed = result.startsWith("passed");
  console.log(`${step.padEnd(20)} ${result}`);
  for (const skip of skips) console.log(`  ${rejected.includes(skip) ? "NOT PERMITTED, skipped" : "skipped"}: ${skip}`);
  for (const test of reports.flatMap((report) => report.slow)) console.log(`  shorten it, or give it { tags: "slow" }: ${test}`);
  total.passed += reports.length === 0 && hasPassed ? 1 : sum("passed");
  total.failed += Math.max(sum("failed") + rejected.length, hasPassed ? 0 : 1);
  total.skipped += skips.length - rejected.length;
}
console.log(`${total.passed} passed, ${total.failed} failed, ${total.skipped} skipped`);
process.exitCode = total.failed > 0 ? 1 : 0;
