import { version } from "@ottla/protocol";
import { Command, CommanderError } from "commander";
import { refusalAdvice } from "./acls/refusal-advice.ts";
import { commandGroups, commandNames, hiddenCommands, type ListedCommand } from "./command-list.ts";
import { CheckFailedError, ExitWithCode, exitCodes, UsageError } from "./exit-codes.ts";
import { InterruptedError, interruptSignal } from "./interrupt.ts";
import type { CommandContext } from "./invocation.ts";
import { OutputClosedError, processTerminal, type Terminal } from "./terminal.ts";

/** The last line of the help of commands that are easily mistaken for each other. */
const seeAlso = new Map([
  ["group", "For a topic's first and next offsets, or those at a time, see `ottla offsets`."],
  ["export", "To export the records of a topic, see `ottla consume`."],
  ["offsets", "For the committed offsets of a group, see `ottla group`."],
  ["restore", "For damaged records in a node's data directory, see `ottla recover`."],
  ["recover", "To get a cluster or a topic back from the backup, see `ottla restore`."],
]);

/** Runs the command line.
 * @returns the exit code */
export async function run(argv: readonly string[], given: Partial<CommandContext> = {}): Promise<number> {
  let interruptExitCode: number = exitCodes.interrupted;
  const context: CommandContext = {
    terminal: given.terminal ?? processTerminal(),
    env: given.env ?? process.env,
    signal: given.signal ?? interruptSignal(),
    // Commands that run until they are stopped call this, so that an interrupt counts as success.
    runsUntilStopped: () => {
      interruptExitCode = exitCodes.ok;
    },
  };
  const program = await createProgram(context, commandsNeededBy(argv));
  try {
    await program.parseAsync(withPullVersion(argv), { from: "user" });
    return context.signal.aborted ? interruptExitCode : exitCodes.ok;
  } catch (thrown) {
    const error = thrown instanceof CheckFailedError ? thrown.cause : thrown;
    // A command throws `ExitWithCode` to exit with a given code and no message.
    if (error instanceof ExitWithCode) return error.code;
    if (isInterruption(error)) return interruptExitCode;
    const code = report(error, argv[0], context.terminal);
    return code === exitCodes.failed && thrown instanceof CheckFailedError ? exitCodes.checkFailed : code;
  }
}

/** A command line needs only the first command that it names, as in `topic list` or `help topic`. Shell completion needs all commands. */
function commandsNeededBy(argv: readonly string[]): readonly string[] {
  const name = argv.find((word) => commandNames.includes(word));
  if (name === undefined) return [];
  return name === "completion" || (name === "complete" && argv.includes("line")) ? commandNames : [name];
}

/**
 * Renames `--version` to `--schema-version` for `ottla schema pull`. Commander gives `--version` to the program wherever it stands, so the
 * command would print Ottla's version and succeed without pulling a schema.
 */
function withPullVersion(argv: readonly string[]): readonly string[] {
  return argv[0] === "schema" && argv[1] === "pull" ? argv.map((word) => word.replace(/^--version(?==|$)/, "--schema-version")) : argv;
}

/** @param names the commands to load. The others can only be listed in the help, and suggested for a mistyped command */
export async function createProgram(context: CommandContext, names: readonly string[] = commandNames): Promise<Command> {
  const program = new Command("ottla")
    .description("The Kafka you can npm install: a replicated, partitioned log")
    .version(version)
    .exitOverride()
    .configureOutput({
      // A closed pipe, as with `| head`, is not an error.
      writeOut: (text) => void context.terminal.write(text).catch(() => {}),
      writeErr: (text) => context.terminal.error(text),
      // An unknown option may be a guess such as --password=SECRET or -pSECRET.
      outputError: (text, write) => write(text.replace(/^(error: unknown option '(?:--[\w.-]*|-.)).*'/s, "$1'")),
    })
    .addHelpText(
      "after",
      "\nStart a node with `ottla start`, then in another terminal:\n  ottla topic create orders\n  echo hello | ottla produce orders\n  ottla consume orders\n\nExit codes: 0 done (for a node: shut down cleanly), 1 refused or failed, 2 wrong command line or setting, 130 interrupted.",
    );
  const add = async (commands: Record<string, ListedCommand>, hidden: boolean): Promise<void> => {
    for (const [name, { synopsis, description, load }] of Object.entries(commands)) {
      const isLoaded = names.includes(name);
      const command = isLoaded ? (await load())(context, program) : new Command(name);
      if (!isLoaded && synopsis !== undefined) command.arguments(synopsis);
      program.addCommand(command.description(description), { hidden });
    }
  };
  for (const [heading, commands] of Object.entries(commandGroups)) {
    program.commandsGroup(`${heading}:`);
    await add(commands, false);
  }
  for (const command of program.commands) {
    const hint = seeAlso.get(command.name());
    if (hint !== undefined) command.addHelpText("after", `\n${hint}`);
  }
  await add(hiddenCommands, true);
  // Commander's `addCommand` does not pass `exitOverride` and `configureOutput` on, so copy them to both levels of subcommands.
  for (const command of [...program.commands, ...program.commands.flatMap((one) => one.commands)]) command.copyInheritedSettings(program);
  // Puts Commander's own `help` into the last group. Before the copy, the subcommands would inherit that heading.
  return program.helpCommand(true);
}

function isInterruption(error: unknown): boolean {
  return error instanceof InterruptedError || (error instanceof Error && error.cause instanceof InterruptedError);
}

/**
 * Names of the errors that the node and the client throw for wrong settings and options. Importing their classes would load the client,
 * which takes time.
 */
const usageErrors: ReadonlySet<string> = new Set(["ConfigError", "OptionError"]);

/** Prints an expected error as one line. Anything else is a bug, and is rethrown so that its stack is shown. */
function report(error: unknown, command: string | undefined, terminal: Terminal): number {
  if (error instanceof CommanderError) return error.exitCode === 0 ? exitCodes.ok : exitCodes.usage;
  if (error instanceof OutputClosedError) return exitCodes.ok;
  if (!(error instanceof Error)) throw error;
  if (error instanceof TypeError || error instanceof RangeError || error.name === "AssertionError") throw error;
  terminal.error(`ottla: ${error.message}${refusalAdvice(error, command)}\n`);
  return error instanceof UsageError || usageErrors.has(error.name) ? exitCodes.usage : exitCodes.failed;
}
