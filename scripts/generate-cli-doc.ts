// Writes docs/reference/cli.md from the help of the `ottla` command. With --check it only compares.
import { Command, Help, type Option } from "commander";
import { withClusterOptions } from "../packages/cli/src/invocation.ts";
import { createProgram } from "../packages/cli/src/program.ts";
import { writeGenerated } from "./support/write-generated.ts";

const REGISTRY_GROUP = "Options for the schema registry:";

const program = await createProgram({
  terminal: { interactive: false, write: async () => {}, error: () => {} },
  env: {},
  signal: new AbortController().signal,
  runsUntilStopped: () => {},
});

const help = new Help();
const pathOf = (command: Command): string => (command.parent === null ? command.name() : `${pathOf(command.parent)} ${command.name()}`);

/** The commands below `parent` that the page lists, without Commander's own `help`. */
function subcommands(parent: Command): Command[] {
  return help.visibleCommands(parent).filter((command) => parent.commands.includes(command));
}

function leaves(command: Command): Command[] {
  const children = subcommands(command);
  return children.length === 0 ? [command] : children.flatMap(leaves);
}

const commands = subcommands(program);

function has(options: readonly Option[], { flags, description }: Option): boolean {
  return options.some((option) => option.flags === flags && option.description === description);
}

// The page lists these two sets once, instead of under each command.
const connectionOptions = withClusterOptions(new Command()).options;
const registryOptions = commands
  .filter((command) => command.name() === "consume")
  .flatMap((command) => command.options.filter((option) => option.helpGroupHeading === REGISTRY_GROUP));

const takesAll = (command: Command, options: readonly Option[]): boolean => options.every((option) => has(command.options, option));

function section(command: Command): string {
  const names = subcommands(command).map((child) => `\`${child.name()}\``);
  const description = command.description().replace(/^./, (first) => first.toUpperCase());
  return `## ${pathOf(command)}\n\n${description}.${names.length === 0 ? "" : ` Commands: ${names.join(", ")}.`}\n`;
}

function table(options: readonly Option[]): string {
  return ["| Option | Description |", "|---|---|", ...options.map(({ flags, description }) => `| \`${flags}\` | ${description} |`)].join(
    "\n",
  );
}

const registryCommands = commands.flatMap(leaves).filter((command) => takesAll(command, registryOptions));

const text = `# CLI reference

<!-- Generated from the help of the commands by npm run generate. Do not edit. -->

This page lists the commands, and the options that they share. \`ottla COMMAND --help\` explains each flag of a command, with its default and examples.


## Connection options

Commands that connect to a cluster accept these options. By default, they connect to the node on this machine.

${table(connectionOptions)}

## Schema registry options

These commands also accept the options below: ${registryCommands.map((command) => `\`${pathOf(command).replace("ottla ", "")}\``).join(", ")}.

${table(registryOptions)}

## Exit codes

| Code | Meaning |
|---|---|
| 0 | Success, including a node that was asked to stop |
| 1 | The command failed or was rejected |
| 2 | Invalid command line or setting |
| 3 | \`ottla apply --check\` failed. For that command, 1 means that it found differences |
| 130 | Interrupted |

## Terminal output

Control characters in names and messages are printed as escapes such as \`\\u001b\`. \`--json\` output still parses to the exact names. Records are escaped only on a terminal, so a file or pipe gets their exact bytes: \`| cat\` shows a log's colors.

Commands that Ottla suggests, here and in the console, are quoted for sh, bash, zsh and fish, but not for cmd.exe. A name with control characters uses \`$'…'\`, which needs bash or zsh.

## Shell completion

The Tab key completes commands, topics and groups after \`source <(ottla completion bash)\`. There are scripts for \`zsh\` and \`fish\` too. In PowerShell, run \`ottla completion powershell | Out-String | Invoke-Expression\`.

${commands.map(section).join("\n")}`;

writeGenerated("docs/reference/cli.md", text);
