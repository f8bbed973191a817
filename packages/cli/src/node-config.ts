import { type ConfigSources, type LoadedConfig, loadNodeConfig } from "@ottla/settings";
import type { CommandContext } from "./invocation.ts";
import { readSettingsFile, readValueFile } from "./text-files.ts";
import { nodeEnvironment } from "./security-flags.ts";

/** Loads the settings of a node from flags, the environment and a file, in this order of precedence.
 * @param flags settings by their dotted names
 * @param implied the settings that a flag such as --secure stands for; all other sources override them
 * @throws ConfigError listing every wrong setting */
export async function nodeConfig(
  flags: Readonly<Record<string, string>>,
  file: string | undefined,
  env: CommandContext["env"],
  implied?: ConfigSources["implied"],
): Promise<LoadedConfig> {
  const sources = { env: nodeEnvironment(env), flags, readFile: readValueFile, ...(implied && { implied }) };
  if (file === undefined) return loadNodeConfig(sources);
  return loadNodeConfig({ ...sources, file: { path: file, text: await readSettingsFile(file) } });
}
