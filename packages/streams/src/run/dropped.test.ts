import { errorLogger, type Logger, memoryHost, silentLogger } from "@ottla/host";
import { expect, test, vi } from "vitest";
import { DroppedRecords } from "./dropped.ts";
import { ProcessError } from "../errors.ts";

/** Reports three late records and two that failed. */
function drop(logger: Logger): DroppedRecords {
  const dropped = new DroppedRecords({ program: "sales", clock: memoryHost().clock, logger });
  for (let count = 0; count < 3; count++) dropped.add("late");
  for (const reason of ["no number", "no text"]) {
    dropped.logFailure(new ProcessError(null, new Error(reason)));
    dropped.add("failed");
  }
  return dropped;
}

test("without a logger, the first record that is dropped for each reason gives a warning of the process", () => {
  const warn = vi.spyOn(process, "emitWarning").mockReturnValue();
  const { counts } = drop(errorLogger);
  const warnings = warn.mock.calls;
  warn.mockRestore();
  expect(counts).toEqual({ late: 3, failed: 2 });
  expect(warnings).toEqual([
    [expect.stringMatching(/^Program "sales": .*longer grace.*app\.status\.dropped/), "OttlaWarning"],
    [expect.stringMatching(/^Program "sales": .*no number.*app\.status\.dropped/), "OttlaWarning"],
  ]);
});

test("each failed record is logged, and late ones once a minute", () => {
  const logged: object[] = [];
  drop({ ...silentLogger, warn: (fields) => void logged.push(fields) });
  expect(logged).toEqual([
    { program: "sales", late: 1 },
    { program: "sales", error: "Cannot run a step as time advances, such as at the end of a window: no number" },
    { program: "sales", error: "Cannot run a step as time advances, such as at the end of a window: no text" },
  ]);
});

test("the warning about a dead letter names its topic and does not say that the record is left out", () => {
  const logged: string[] = [];
  const logger = { ...silentLogger, warn: (_: object, text: string) => void logged.push(text) };
  new DroppedRecords({ program: "sales", clock: memoryHost().clock, logger }).logFailure(
    new ProcessError(null, new Error("bad")),
    "failures",
  );
  expect(logged).toEqual(['a record failed and was sent to "failures"']);
});

test("warnings name records without a key or a time, and the record from the future that makes others late", () => {
  const logged: [object, string][] = [];
  const logger = { ...silentLogger, warn: (fields: object, text: string) => void logged.push([fields, text]) };
  const dropped = new DroppedRecords({ program: "sales", clock: memoryHost().clock, logger });
  for (const why of ["no key", "no key", "no time", "no value"] as const) dropped.add(why);
  for (const timeMs of [Date.parse("2030-01-01"), 1e18]) dropped.warnOfFuture(timeMs);
  expect(logged).toEqual([
    [{ program: "sales", "no key": 1 }, expect.stringMatching(/without a key.*groupBy/)],
    [{ program: "sales", "no time": 1 }, expect.stringMatching(/option time.*milliseconds/)],
    [{ program: "sales", time: "2030-01-01T00:00:00.000Z" }, expect.stringMatching(/earlier times as late.*new id/)],
  ]);
});

test("without a logger, the warning about late records is repeated each minute with their number", () => {
  using warn = vi.spyOn(process, "emitWarning").mockReturnValue();
  const { clock } = memoryHost();
  const dropped = new DroppedRecords({ program: "sales", clock, logger: errorLogger });
  for (const nowMs of [0, 1, 60_000]) {
    clock.monotonicMs = () => nowMs;
    dropped.add("late");
  }
  expect(warn.mock.calls.map(([text]) => text)).toEqual([expect.stringContaining("1 so far"), expect.stringContaining("3 so far")]);
});
