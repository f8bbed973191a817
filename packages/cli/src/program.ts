import { version } from "@ottla/protocol";
import { Command, CommanderError } from "commander";
import { refusalAdvice } from "./acls/refusal-advice.ts";
import { CheckFailedError, ExitWithCode, exitCodes, UsageError } from "./exit-codes.ts";
import { InterruptedError, interruptSignal } from "./interrupt.ts";
import type { CommandContext } from "./invocation.ts";
import { OutputClosedError, processTerminal, type Terminal } from "./terminal.ts";

/** Imports the module of a command, and returns the function that creates the command. */
type CommandLoader = () => Promise<(context: CommandContext, program: Command) => Command>;

/** The commands by task and name, in the order of `ottla --help`. */
const commandGroups: Record<string, Record<string, CommandLoader>> = {
  "Run and inspect": {
    start: async () => (await import("./commands/start.ts")).startCommand,
    cluster: async () => (await import("./commands/cluster.ts")).clusterCommand,
    console: async () => (await import("./commands/console.ts")).consoleCommand,
  },
  "Topics and records": {
    topic: async () => (await import("./commands/topic.ts")).topicCommand,
    produce: async () => (await import("./commands/produce.ts")).produceCommand,
    consume: async () => (await import("./commands/consume.ts")).consumeCommand,
    schema: async () => (await import("./commands/schema.ts")).schemaCommand,
  },
  "Groups and transactions": {
    group: async () => (await import("./commands/group.ts")).groupCommand,
    offsets: async () => (await import("./commands/offsets.ts")).offsetsCommand,
    streams: async () => (await import("./commands/streams.ts")).streamsCommand,
    schedule: async () => (await import("./commands/schedule.ts")).scheduleCommand,
    transaction: async () => (await import("./commands/transaction.ts")).transactionCommand,
  },
  "The set-up as a file": {
    apply: async () => (await import("./commands/apply.ts")).applyCommand,
    export: async () => (await import("./commands/apply.ts")).exportCommand,
  },
  "Scale and configure": {
    broker: async () => (await import("./commands/broker.ts")).brokerCommand,
    partition: async () => (await import("./commands/partition.ts")).partitionCommand,
    controller: async () => (await import("./commands/controller.ts")).controllerCommand,
    config: async () => (await import("./commands/config.ts")).configCommand,
    feature: async () => (await import("./commands/feature.ts")).featureCommand,
  },
  Security: {
    cert: async () => (await import("./commands/cert.ts")).certCommand,
    user: async () => (await import("./commands/user.ts")).userCommand,
    acl: async () => (await import("./commands/acl.ts")).aclCommand,
    quota: async () => (await import("./commands/quota.ts")).quotaCommand,
  },
  "Backup and recovery": {
    backup: async () => (await import("./commands/backup.ts")).backupCommand,
    restore: async () => (await import("./commands/restore.ts")).restoreCommand,
    recover: async () => (await import("./commands/recover.ts")).recoverCommand,
  },
  "Move between clusters": {
    mirror: async () => (await import("./commands/mirror.ts")).mirrorCommand,
  },
  "Test and debug": {
    test: async () => (await import("./commands/test.ts")).testCommand,
    capture: async () => (await import("./commands/capture.ts")).captureCommand,
    bench: async () => (await import("./commands/bench.ts")).benchCommand,
    debug: async () => (await import("./commands/debug.ts")).debugCommand,
  },
  "Setup and help": {
    context: async () => (await import("./commands/context.ts")).contextCommand,
    completion: async () => (await import("./commands/completion.ts")).completionCommand,
  },
};

/** The commands that `ottla --help` leaves out. */
const hiddenCommands: Record<string, CommandLoader> = {
  // The shell scripts that `ottla completion` prints call `ottla complete`.
  complete: async () => (await import("./commands/complete.ts")).completeCommand,
  // Runs Ottla's versions of Kafka's tools, as in `ottla kafka kafka-topics --list`.
  kafka: async () => (await import("./commands/kafka.ts")).kafkaCommand,
};

const commandNames: readonly string[] = [...Object.values(commandGroups), hiddenCommands].flatMap((commands) => Object.keys(commands));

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

/**
 * A command line that starts with a command needs only that one. The help, the suggestion for a mistyped command and the completion of
 * words need them all.
 */
function commandsNeededBy([first = "", second]: readonly string[]): readonly string[] {
  if (first === "--version" || first === "-V") return [];
  const completesWords = first === "completion" || (first === "complete" && second === "line");
  return commandNames.includes(first) && !completesWords ? [first] : commandNames;
}

/** Commander gives `--version` to the program wherever it stands, which would print Ottla's version and succeed. */
function withPullVersion(argv: readonly string[]): readonly string[] {
  return argv[0] === "schema" && argv[1] === "pull" ? argv.map((word) => word.replace(/^--version(?==|$)/, "--schema-version")) : argv;
}

/** @param names the commands to load */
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
  const add = async (commands: Record<string, CommandLoader>, hidden: boolean): Promise<void> => {
    for (const [name, load] of Object.entries(commands))
      if (names.includes(name)) program.addCommand((await load())(context, program), { hidden });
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
