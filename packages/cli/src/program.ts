import { version } from "@ottla/protocol";
import { Command, CommanderError } from "commander";
import { refusalAdvice } from "./acls/refusal-advice.ts";
import { aclCommand } from "./commands/acl.ts";
import { applyCommand, exportCommand } from "./commands/apply.ts";
import { backupCommand } from "./commands/backup.ts";
import { benchCommand } from "./commands/bench.ts";
import { brokerCommand } from "./commands/broker.ts";
import { captureCommand } from "./commands/capture.ts";
import { certCommand } from "./commands/cert.ts";
import { clusterCommand } from "./commands/cluster.ts";
import { completeCommand } from "./commands/complete.ts";
import { completionCommand } from "./commands/completion.ts";
import { configCommand } from "./commands/config.ts";
import { consoleCommand } from "./commands/console.ts";
import { consumeCommand } from "./commands/consume.ts";
import { contextCommand } from "./commands/context.ts";
import { controllerCommand } from "./commands/controller.ts";
import { debugCommand } from "./commands/debug.ts";
import { featureCommand } from "./commands/feature.ts";
import { groupCommand } from "./commands/group.ts";
import { kafkaCommand } from "./commands/kafka.ts";
import { mirrorCommand } from "./commands/mirror.ts";
import { offsetsCommand } from "./commands/offsets.ts";
import { partitionCommand } from "./commands/partition.ts";
import { produceCommand } from "./commands/produce.ts";
import { userCommand } from "./commands/user.ts";
import { quotaCommand } from "./commands/quota.ts";
import { recoverCommand } from "./commands/recover.ts";
import { restoreCommand } from "./commands/restore.ts";
import { withPullVersion } from "./commands/schema-pull.ts";
import { scheduleCommand } from "./commands/schedule.ts";
import { schemaCommand } from "./commands/schema.ts";
import { startCommand } from "./commands/start.ts";
import { streamsCommand } from "./commands/streams.ts";
import { testCommand } from "./commands/test.ts";
import { topicCommand } from "./commands/topic.ts";
import { transactionCommand } from "./commands/transaction.ts";
import { CheckFailedError, ExitWithCode, exitCodes, UsageError } from "./exit-codes.ts";
import { InterruptedError, interruptSignal } from "./interrupt.ts";
import type { CommandContext } from "./invocation.ts";
import { OutputClosedError, processTerminal, type Terminal } from "./terminal.ts";

/** The commands by task, in the order of `ottla --help`. */
const commandGroups: Record<string, readonly ((context: CommandContext, program: Command) => Command)[]> = {
  "Run and inspect": [startCommand, clusterCommand, consoleCommand],
  "Topics and records": [topicCommand, produceCommand, consumeCommand, schemaCommand],
  "Groups and transactions": [groupCommand, offsetsCommand, streamsCommand, scheduleCommand, transactionCommand],
  "The set-up as a file": [applyCommand, exportCommand],
  "Scale and configure": [brokerCommand, partitionCommand, controllerCommand, configCommand, featureCommand],
  Security: [certCommand, userCommand, aclCommand, quotaCommand],
  "Backup and recovery": [backupCommand, restoreCommand, recoverCommand],
  "Move between clusters": [mirrorCommand],
  "Test and debug": [testCommand, captureCommand, benchCommand, debugCommand],
  "Setup and help": [contextCommand, completionCommand],
};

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
  const program = createProgram(context);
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

export function createProgram(context: CommandContext): Command {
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
  for (const [heading, commands] of Object.entries(commandGroups)) {
    program.commandsGroup(`${heading}:`);
    for (const createCommand of commands) program.addCommand(createCommand(context, program));
  }
  for (const command of program.commands) {
    const hint = seeAlso.get(command.name());
    if (hint !== undefined) command.addHelpText("after", `\n${hint}`);
  }
  // The shell scripts that `ottla completion` prints call `ottla complete`.
  program.addCommand(completeCommand(context, program), { hidden: true });
  // Runs Ottla's versions of Kafka's tools, as in `ottla kafka kafka-topics --list`.
  program.addCommand(kafkaCommand(context), { hidden: true });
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
