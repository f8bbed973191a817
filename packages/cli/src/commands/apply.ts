import { Command } from "commander";
import { CheckFailedError, UsageError } from "../exit-codes.ts";
import { type ClusterFlags, type CommandContext, withClusterOptions } from "../invocation.ts";
import { type RegistryFlags, withRegistryOptions } from "../schemas/registry-options.ts";

export interface SetupFlags extends ClusterFlags, RegistryFlags {
  /** False with --no-schemas. */
  readonly schemas: boolean;
}

export interface ApplyFlags extends SetupFlags {
  readonly check: boolean;
  readonly execute: boolean;
}

export function applyCommand(context: CommandContext): Command {
  const command = new Command("apply")
    .argument("<file>", "JSON, as ottla export prints it, or a TypeScript or JavaScript module with the set-up as its default export")
    .option("--check", "only print the differences; exit with 1 if there are any, and with 2 or 3 if the check itself fails", false)
    .option(
      "--execute",
      "do not ask before a change that deletes records, moves keys to other partitions, cuts off a client or revokes the permissions of a user who is not in the file",
      false,
    );
  return withSetupOptions(command).action(async (file: string, flags: ApplyFlags) => {
    if (flags.check && flags.execute) throw new UsageError("--check changes nothing, so it does not go together with --execute");
    const { applyFile, checkFile } = await import("../setup/apply-file.ts");
    if (flags.check) await checkFile(file, flags, context).catch((error: unknown) => Promise.reject(new CheckFailedError(error)));
    else await applyFile(file, flags, context);
  });
}

export function exportCommand(context: CommandContext): Command {
  const command = new Command("export");
  return withSetupOptions(command).action(async (flags: SetupFlags) => (await import("../setup/apply-file.ts")).exportFile(flags, context));
}

function withSetupOptions(command: Command): Command {
  return withRegistryOptions(withClusterOptions(command.option("--no-schemas", "leave out the schemas, and do not contact a registry")));
}
