import { expect, test } from "vitest";
import { listedCommands } from "./command-list.ts";
import type { CommandContext } from "./invocation.ts";
import { createProgram, run } from "./program.ts";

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
    expect(alone.commands.find((each) => each.name() === command.name())?.helpInformation()).toBe(command.helpInformation());
  }
});

test("the program's help is the same whether or not the commands are loaded", { tags: "slow" }, async () => {
  const [listed, loaded] = await Promise.all([createProgram(context, []), createProgram(context)]);
  expect(listed.helpInformation()).toBe(loaded.helpInformation());
});

test("each subcommand that is listed as moving records exists", { tags: "slow" }, async () => {
  const { commands } = await createProgram(context);
  const existing = commands.flatMap((command) => command.commands.map((subcommand) => `${command.name()} ${subcommand.name()}`));
  const listed = [...listedCommands].flatMap(([name, { movesRecords = [] }]) =>
    movesRecords === true ? [] : movesRecords.map((subcommand) => `${name} ${subcommand}`),
  );
  expect(existing).toEqual(expect.arrayContaining(listed));
});

test.for([
  [["topik"], "Did you mean topic?"],
  [["topic", "lisst"], "Did you mean list?"],
  [["help", "topic"], "Usage: ottla topic [options] [command]"],
  [["--", "topic", "lisst"], "Did you mean list?"],
] as const)("%j finds the command that it needs", { tags: "slow" }, async ([argv, expected]) => {
  let output = "";
  const print = (text: string): void => void (output += text);
  await run(argv, { ...context, terminal: { interactive: false, write: async (text) => print(String(text)), error: print } });
  expect(output).toContain(expected);
});
