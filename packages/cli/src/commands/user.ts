import type { User } from "@ottla/client";
import { scramMechanisms } from "@ottla/protocol";
import { Command } from "commander";
import { UsageError } from "../exit-codes.ts";
import {
  clusterOptions,
  type ClusterFlags,
  type CommandContext,
  type ClusterOptions,
  withClient,
  withClusterOptions,
} from "../invocation.ts";
import { parseWholeNumber } from "../option-values.ts";
import { printItems } from "../output/show.ts";
import { fileReaderOf } from "../security-flags.ts";

interface SetFlags extends ClusterFlags {
  readonly newPasswordFile?: string;
  readonly iterations: string;
}

const notes = `The password is read from a hidden prompt, or comes from --new-password-file FILE or the environment variable
OTTLA_NEW_PASSWORD. It cannot be passed as an argument, because other users can read command lines.

Kafka's clients authenticate with it by PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512, others by user and password.
Ottla disconnects the clients that use the previous password. To rotate a password without an outage,
add a second user with the same permissions, move the clients to it, and delete the first user.`;

export function userCommand(context: CommandContext): Command {
  const command = new Command("user");
  for (const make of [listCommand, setCommand, deleteCommand]) command.addCommand(withClusterOptions(make(context)));
  return command;
}

function listCommand(context: CommandContext): Command {
  return new Command("list").description("all users").action(async (flags: ClusterFlags) => {
    const cluster = clusterOptions(flags, context);
    await withClient(cluster, async (ottla) => showUsers(cluster, await ottla.admin().listUsers({ signal: context.signal })));
  });
}

function setCommand(context: CommandContext): Command {
  return new Command("set")
    .description("add a user, or change the password")
    .argument("<name>")
    .option("--new-password-file <file>", "the file with the password of the user (OTTLA_NEW_PASSWORD_FILE, or OTTLA_NEW_PASSWORD itself)")
    .option("--iterations <count>", "how often the password is hashed, 4096 to 16384 times", "4096")
    .addHelpText("after", `\n${notes}`)
    .action(async (name: string, flags: SetFlags) => {
      const cluster = clusterOptions(flags, context);
      const iterations = parseWholeNumber("--iterations", flags.iterations, 4096, 16_384);
      const password = await newPassword(name, flags, context);
      const { signal } = context;
      await withClient(cluster, async (ottla) => {
        await ottla.admin().setPasswords([{ name, password, iterations }], { signal });
        // The cluster is not asked for the result, because the command may have just changed its own password.
        await showUsers(cluster, [{ name, mechanisms: scramMechanisms.map((mechanism) => ({ name: mechanism.name, iterations })) }]);
      });
    });
}

function deleteCommand(context: CommandContext): Command {
  return new Command("delete")
    .description("delete users")
    .argument("<names...>")
    .action(async (names: string[], flags: ClusterFlags) => {
      const cluster = clusterOptions(flags, context);
      await withClient(cluster, async (ottla) => {
        await ottla.admin().deleteUsers(names, { signal: context.signal });
        if (!cluster.json) await context.terminal.write(names.map((name) => `Deleted user ${JSON.stringify(name)}\n`).join(""));
      });
    });
}

/** @throws UsageError when no password is given and there is no terminal to prompt on */
async function newPassword(name: string, flags: SetFlags, { env, terminal, signal }: CommandContext): Promise<string> {
  const given = fileReaderOf("--new-password-file", flags.newPasswordFile, "OTTLA_NEW_PASSWORD_FILE", env)?.() ?? env.OTTLA_NEW_PASSWORD;
  const password = given ?? (await promptForPassword(name, terminal, signal));
  if (password === "") throw new UsageError(`The password of user ${JSON.stringify(name)} must not be empty`);
  return password;
}

async function promptForPassword(name: string, { askSecret }: CommandContext["terminal"], signal: AbortSignal): Promise<string> {
  if (askSecret === undefined)
    throw new UsageError("There is no terminal to ask for the password; name its file with --new-password-file, or set OTTLA_NEW_PASSWORD");
  const password = await askSecret(`New password of user ${JSON.stringify(name)}: `, signal);
  if ((await askSecret("The same again: ", signal)) !== password) throw new UsageError("The passwords differ; nothing was changed");
  return password;
}

async function showUsers({ context, json }: ClusterOptions, users: readonly User[]): Promise<void> {
  await printItems(context.terminal, json, users, {
    emptyMessage: "There are no users; add one with: ottla user set NAME",
    columns: [{ title: "USER" }, { title: "MECHANISMS" }],
    row: ({ name, mechanisms }) => [
      // Escapes control characters in the name, without adding quotes.
      JSON.stringify(name).slice(1, -1),
      mechanisms.map((mechanism) => `${mechanism.name} (${mechanism.iterations})`).join(" "),
    ],
  });
}
