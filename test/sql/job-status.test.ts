// Runs the recipe in docs/guides/job-status.md as it is written.
import { readFileSync } from "node:fs";
import { json, topic, UnrecoverableError } from "@ottla/client";
import { createOutbox } from "@ottla/sql";
import { transformSync } from "esbuild";
import { expect, test } from "vitest";
import { usePGlite, world } from "./sql.test.kit.ts";

interface Recipe {
  enqueue(id: string): Promise<boolean>;
  cancel(id: string): Promise<boolean>;
  readonly workers: Promise<unknown>;
}

usePGlite();
const page = readFileSync(new URL("../../docs/guides/job-status.md", import.meta.url), "utf8");
const block = (language: string): string => page.split(`\`\`\`${language}\n`)[1]?.split("```")[0] ?? "";

function startRecipe(scope: Readonly<Record<string, unknown>>): Recipe {
  const { code } = transformSync(block("ts"), { loader: "ts" });
  // oxlint-disable-next-line typescript/no-implied-eval
  return new Function(...Object.keys(scope), `${code}; return { enqueue, cancel, workers };`)(...Object.values(scope));
}

test("a row for each job deduplicates jobs, tells their status, and cancels those that wait", async () => {
  await using w = await world();
  await w.create("exports", "exports-failed");
  await w.pglite.exec(block("sql"));
  const statuses = () => w.column("select id || ' ' || status from jobs order by id");
  const outbox = createOutbox(w.ottla, w.database);
  const calls: string[] = [];
  const whileRunning: unknown[] = [];
  async function writeExport(id: string): Promise<void> {
    const isFirstAttempt = !calls.includes(id);
    calls.push(id);
    if (["broken", "flaky"].includes(id) && isFirstAttempt) throw new Error("the disk is full");
    if (id === "broken") throw new UnrecoverableError("the account is gone");
    if (id === "twice") whileRunning.push(await recipe.cancel(id), (await statuses()).at(-1));
  }
  const recipe = startRecipe({ db: w.pglite, ottla: w.ottla, outbox, topic, json, writeExport });

  const ids = ["broken", "flaky", "regretted", "twice", "twice"];
  expect(await Promise.all(ids.map((id) => recipe.enqueue(id)))).toEqual([true, true, true, true, false]);
  expect(await recipe.cancel("regretted")).toBe(true);
  expect(await statuses()).toEqual(["broken waiting", "flaky waiting", "regretted cancelled", "twice waiting"]);

  const relay = outbox.run();
  await w.clock.advance(30_000);
  expect(await statuses()).toEqual(["broken failed", "flaky done", "regretted cancelled", "twice done"]);
  expect(calls.toSorted()).toEqual(["broken", "broken", "flaky", "flaky", "twice"]);
  expect(whileRunning).toEqual([false, "twice running"]);
  expect(await recipe.enqueue("twice")).toBe(false);
  await w.run(Promise.all([w.ottla.close(), relay, recipe.workers]));
});
