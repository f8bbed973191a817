import { appendFileSync, copyFileSync, renameSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { Ottla } from "@ottla/client";
import { TestNode } from "@ottla/testbed";
import { expect, test } from "vitest";
import { Program } from "../example.test.kit.ts";

/** Reads the topic until this line comes. */
async function collectedUntil(end: string, bootstrap: readonly string[]): Promise<string[]> {
  await using ottla = new Ottla({ bootstrap });
  await using consumer = ottla.consumer({ assign: ["logs"], offsetReset: "earliest" });
  const lines: string[] = [];
  for await (const { value } of consumer) {
    if (value !== null) lines.push(value.toString());
    if (lines.at(-1) === end) break;
  }
  return lines;
}

test("every line arrives once and in order, although the collector is killed, the node restarted and the file rotated in every way", async () => {
  await using node = await TestNode.start();
  const log = join(node.directory, "app.log");
  const written: string[] = [];
  const write = (count: number): void => {
    const lines = Array.from({ length: count }, (_, n) => `${written.length + n} café 🚀 ${"·".repeat(n % 100)}`);
    written.push(...lines);
    appendFileSync(log, lines.map((line) => `${line}\n`).join(""));
  };

  write(12_000); // more than a megabyte, so that it is killed between two batches
  const first = await Program.start("collect-logs/collect.ts", [log], node.bootstrap);
  await first.printed(/lines sent/);
  await first.end("SIGKILL");
  expect(first.output).toContain("app.log: from its beginning");

  // Rotated twice while nobody collects.
  renameSync(log, `${log}.1`);
  write(100);
  renameSync(`${log}.1`, `${log}.2`);
  renameSync(log, `${log}.1`);
  write(100);
  // The first half of a line ends within a character.
  const line = Buffer.from("half a line: 🚀");
  appendFileSync(log, line.subarray(0, -2));
  await using second = await Program.start("collect-logs/collect.ts", [log], node.bootstrap);
  await second.printed(/sent: 100\n(.*\n)*.*sent: 100/);
  expect(second.output).toMatch(/app.log: from byte \d+ on/);
  appendFileSync(log, Buffer.concat([line.subarray(-2), Buffer.from("\n")]));
  written.push(line.toString());

  // As logrotate does with copytruncate.
  write(100);
  copyFileSync(log, `${log}-20260131`);
  truncateSync(log);
  write(100);

  await node.stop();
  write(100);
  await node.startAgain();
  write(1);
  expect(await collectedUntil(written.at(-1) ?? "", node.bootstrap)).toEqual(written);
});

test("without the name of a file, the collector says what to give", async () => {
  await using nameless = await Program.start("collect-logs/collect.ts", [], []);
  expect(await nameless.ended).toEqual({ code: 1, signal: null });
  expect(nameless.output).toContain("Name the log files");
});
