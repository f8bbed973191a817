import type { SchemaRegistry } from "@ottla/schemas";
import { Command } from "commander";
import { UsageError } from "../exit-codes.ts";
import { type ClusterFlags, clusterOptions, type CommandContext, withClusterOptions } from "../invocation.ts";
import { showJson } from "../output/show.ts";
import { openRegistry } from "../schemas/registry-options.ts";

type Side = "from" | "to";

type CopyFlags = ClusterFlags & { readonly dryRun: boolean } & Record<Side, string> &
  Partial<Record<`${Side}${"User" | "PasswordFile" | "TokenFile" | "Ca"}`, string>>;

export function copyCommand(context: CommandContext): Command {
  const command = new Command("copy")
    .description("copy a registry into another, with its ids, versions, references, configs and soft-deleted versions")
    .requiredOption("--from <url>", "the registry to read")
    .requiredOption("--to <url>", "the registry to write")
    .option("--dry-run", "look for conflicts and count, but write nothing", false)
    .addHelpText(
      "after",
      "\nA second run copies what is new. The subjects that change are in mode IMPORT meanwhile. Modes, metadata and rule sets are not copied.\n  ottla schema copy --from http://old:8081 --to http://localhost:9094/registry",
    )
    .action((flags: CopyFlags) => copy(flags, context));
  for (const side of ["from", "to"])
    command
      .option(`--${side}-user <name>`, `a user of the registry of --${side}`)
      .option(`--${side}-password-file <file>`, "that user's password")
      .option(`--${side}-token-file <file>`, "a bearer token instead")
      .option(`--${side}-ca <file>`, "trust the certificate authorities in this PEM file");
  return withClusterOptions(command);
}

async function copy(flags: CopyFlags, context: CommandContext): Promise<void> {
  const { signal, terminal } = context;
  if (flags.from.replace(/\/+$/, "") === flags.to.replace(/\/+$/, "")) throw new UsageError("--from and --to name the same registry");
  const [from, to] = [await open("from", flags, context), await open("to", flags, context)];
  const { copyRegistry } = await import("../schemas/copy-registry.ts");
  const result = await copyRegistry(from, to, { dryRun: flags.dryRun, signal });
  for (const warning of result.warnings) terminal.error(`Warning: ${warning}\n`);
  if (flags.json) return showJson(terminal, result);
  const { subjects, copied, present, softDeleted, configs } = result;
  await terminal.write(
    `Subjects: ${subjects}. Versions ${flags.dryRun ? "to copy" : "copied"}: ${copied}, there already: ${present}, soft-deleted: ${softDeleted}. Configs: ${configs}\n`,
  );
}

async function open(side: Side, flags: CopyFlags, context: CommandContext): Promise<SchemaRegistry> {
  const cluster = clusterOptions(flags, context);
  const variables = cluster.registryVariables?.() ?? context.env;
  // With two registries, a login in the variables is only for the URL that OTTLA_SCHEMA_REGISTRY names.
  const env = variables.OTTLA_SCHEMA_REGISTRY === flags[side] ? variables : {};
  const own = {
    registry: flags[side],
    registryUser: flags[`${side}User`],
    registryPasswordFile: flags[`${side}PasswordFile`],
    registryTokenFile: flags[`${side}TokenFile`],
    registryCa: flags[`${side}Ca`],
  };
  try {
    return await openRegistry(own, { ...cluster, registryVariables: undefined, context: { ...context, env } });
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    throw new UsageError(error.message.replaceAll("--registry", `--${side}`).replace(/, or (set )?OTTLA_SCHEMA_REGISTRY_\w+/, ""));
  }
}
