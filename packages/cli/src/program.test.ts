import { expect, test } from "vitest";
import type { CommandContext } from "./invocation.ts";
import { createProgram } from "./program.ts";

const context: CommandContext = {
  terminal: { interactive: false, write: async () => {}, error: () => {} },
  env: {},
  signal: new AbortController().signal,
  runsUntilStopped: () => {},
};

test("each command can be loaded alone by its name, and then has the same help", { tags: "slow" }, async () => {
  const { commands } = await createProgram(context);
  expect(commands.length).toBeGreaterThan(30);
  for (const command of commands) {
    const alone = await createProgram(context, [command.name()]);
    expect(alone.commands.map((each) => each.helpInformation())).toEqual([command.helpInformation()]);
  }
});
