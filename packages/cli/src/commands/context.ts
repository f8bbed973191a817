import { statSync } from "node:fs";
import { resolve } from "node:path";
import { Command, Option } from "commander";
import { withConnectionOptions } from "../connection/connection-flags.ts";
import {
  contextFile,
  contextNames,
  pathFields,
  readContext,
  removeContext,
  type SavedContext,
  variableFields,
  writeContext,
} from "../connection/contexts.ts";
import { resolveContext } from "../connection/resolve-connection.ts";
import { UsageError } from "../exit-codes.ts";
import type { CommandContext } from "../invocation.ts";
import { setVariableCommand } from "../output/shell-variable.ts";
import { printItems, showJson } from "../output/show.ts";
import { alignColumns } from "../output/table.ts";
import { withRegistryOptions } from "../schemas/registry-options.ts";
import type { Environment } from "../security-flags.ts";

type Field = keyof SavedContext;

const examples = `
Examples:
  ottla context add prod -b broker:9092 --tls --user ann --password-env PROD_PASSWORD --registry https://registry:8081
  ottla context add staging --command-config client.properties
  ottla topic list --context prod

A context saves only these flags, not the OTTLA_… variables, and no secret: it names files and variables.`;

export function contextCommand(context: CommandContext): Command {
  const command = new Command("context");
  for (const make of [addCommand, listCommand, showCommand, removeCommand]) command.addCommand(make(context));
  return command;
}

function addCommand({ terminal, env }: CommandContext): Command {
  const command = withRegistryOptions(withConnectionOptions(new Command("add")));
  // The variables and defaults that these descriptions name do not apply here.
  for (const option of command.options) option.description = option.description.replace(/ \(OTTLA_[^)]*\)/, "");
  for (const field of variableFields) {
    const fileFlag = flagOf(field).replace(/env$/, "file");
    const option = new Option(`${flagOf(field)} <variable>`, `instead of ${fileFlag}`).conflicts(field.replace(/Env$/, "File"));
    command.addOption(option.helpGroup("Secrets in environment variables:"));
  }
  return command
    .description("save a connection; it is not tried")
    .argument("<name>")
    .option("--replace", "overwrite a context with this name")
    .addHelpText("after", examples)
    .action(async (name: string, { replace = false, ...flags }: SavedContext & { replace?: boolean }) => {
      checkCombinations(flags);
      checkNoSecrets(flags);
      const saved = withAbsolutePaths(flags);
      await checkUsable(name, saved);
      writeContext(name, saved, env, { replace });
      terminal.error(
        `Saved context "${name}" in ${contextFile(name, env)}\nUse it with --context ${name}, or in this shell: ${setVariableCommand("OTTLA_CONTEXT", name)}\n`,
      );
    });
}

function checkCombinations(flags: SavedContext): void {
  const given = (fields: readonly Field[]): Field | undefined => fields.find((field) => flags[field] !== undefined);
  const need = (fields: readonly Field[], needed: readonly Field[]): void => {
    const field = given(fields);
    if (field !== undefined && given(needed) === undefined)
      throw new UsageError(`${flagOf(field)} needs ${needed.map(flagOf).join(" or ")}`);
  };
  const exclude = (user: Field, tokens: readonly Field[]): void => {
    const token = given(tokens);
    if (token !== undefined && flags[user] !== undefined)
      throw new UsageError(`${flagOf(user)} and ${flagOf(token)} exclude each other; give one`);
  };
  if (given(["bootstrap", "commandConfig"]) === undefined)
    throw new UsageError("Name the cluster with --bootstrap HOST:PORT or --command-config FILE");
  need(["user"], ["passwordFile", "passwordEnv"]);
  need(["passwordFile", "passwordEnv"], ["user"]);
  need(["tlsKeyPasswordFile", "tlsKeyPasswordEnv"], ["tlsCert"]);
  need(["registryUser"], ["registryPasswordFile", "registryPasswordEnv"]);
  need(["registryPasswordFile", "registryPasswordEnv"], ["registryUser"]);
  need(["registryUser", "registryTokenFile", "registryTokenEnv", "registryCa"], ["registry"]);
  exclude("user", ["tokenFile", "tokenEnv"]);
  exclude("registryUser", ["registryTokenFile", "registryTokenEnv"]);
}

/** These errors do not quote the value, because it may be the secret. */
function checkNoSecrets(flags: SavedContext): void {
  // Lower case is rejected because a shell turns "$PASSWORD" into the password, which often is a valid name too.
  const variable = variableFields.find((field) => !/^[A-Z_][A-Z0-9_]*$/.test(flags[field] ?? "_"));
  if (variable !== undefined)
    throw new UsageError(`${flagOf(variable)} takes the name of a variable in capitals, without $, such as PROD_PASSWORD`);
  if (flags.bootstrap?.includes("@")) throw new UsageError("--bootstrap must be host:port, without a login: use --user");
  if (flags.registry === undefined) return;
  const url = URL.canParse(flags.registry) ? new URL(flags.registry) : null;
  if (url === null || !/^https?:$/.test(url.protocol))
    throw new UsageError("--registry must be a URL that begins with http:// or https://, such as http://registry:8081");
  if (/[@?#]/.test(flags.registry))
    throw new UsageError(
      "A context stores no secrets, so --registry must have no login or query: use --registry-user with --registry-password-file or --registry-password-env",
    );
}

function withAbsolutePaths(flags: SavedContext): SavedContext {
  const saved = { ...flags };
  for (const field of pathFields) {
    const path = flags[field];
    if (path === undefined) continue;
    if (statSync(path, { throwIfNoEntry: false })?.isFile() !== true)
      throw new UsageError(
        `${flagOf(field)} must name a regular file that exists${/(Password|password|oken)/.test(field) ? "" : `: ${path}`}`,
      );
    saved[field] = resolve(path);
  }
  return saved;
}

/** Lets the client check addresses and certificates, without connecting. The variables with secrets need not be set yet. */
async function checkUsable(name: string, saved: SavedContext): Promise<void> {
  const env: Environment = Object.fromEntries(variableFields.map((field) => [saved[field] ?? "", "placeholder"]));
  const { bootstrap, protocol, security } = resolveContext(name, saved, {}, env);
  const { Ottla } = await import("@ottla/client");
  const tls = saved.tlsKeyPasswordEnv === undefined ? security.tls : true;
  await new Ottla({ ...security, tls, bootstrap, ...(protocol !== undefined && { protocol }), logger: false }).close();
}

function listCommand({ terminal, env }: CommandContext): Command {
  return new Command("list")
    .description("the saved contexts; * marks that of OTTLA_CONTEXT")
    .option("--json", "print JSON, for programs", false)
    .action(async ({ json }: { json: boolean }) => {
      const contexts = contextNames(env).flatMap((name) => {
        try {
          return [{ name, current: env.OTTLA_CONTEXT === name, ...readContext(name, env) }];
        } catch (error) {
          if (!(error instanceof UsageError)) throw error;
          terminal.error(`Warning: ${error.message}\n`);
          return [];
        }
      });
      await printItems(terminal, json, contexts, {
        emptyMessage: "No contexts yet; add one with: ottla context add NAME --bootstrap HOST:PORT",
        columns: [{ title: "CONTEXT" }, { title: "CLUSTER" }, { title: "USER" }, { title: "REGISTRY" }],
        row: ({ name, current, bootstrap, commandConfig, user, registry }) => [
          current ? `${name} *` : name,
          bootstrap ?? commandConfig ?? null,
          user ?? null,
          registry ?? null,
        ],
      });
    });
}

function showCommand({ terminal, env }: CommandContext): Command {
  return new Command("show")
    .description("the flags that a context stands for")
    .argument("[context]", "default: OTTLA_CONTEXT")
    .option("--json", "print JSON, for programs", false)
    .action(async (named: string | undefined, { json }: { json: boolean }) => {
      const name = named ?? env.OTTLA_CONTEXT;
      if (!name) throw new UsageError("OTTLA_CONTEXT is not set, so name a context; ottla context list shows all");
      const [saved, file] = [readContext(name, env), contextFile(name, env)];
      if (json) return showJson(terminal, { name, file, ...saved });
      const rows = Object.entries(saved).map(([field, value]) => [`  ${flagOf(field)}`, value === true ? "" : value]);
      await terminal.write(`${name}  ${file}\n${alignColumns(rows).join("\n")}\n`);
    });
}

function removeCommand({ terminal, env }: CommandContext): Command {
  return new Command("remove")
    .description("forget a context; the files that it names stay")
    .argument("<context>")
    .action((name: string) => {
      removeContext(name, env);
      terminal.error(`Removed context "${name}"\n`);
    });
}

function flagOf(field: string): string {
  return `--${field.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`;
}
