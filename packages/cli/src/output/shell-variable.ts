import { shellQuote } from "@ottla/protocol";

/** The command that sets an environment variable: in PowerShell on Windows, elsewhere in a POSIX shell. */
export function setVariableCommand(name: string, value: string, platform: NodeJS.Platform = process.platform): string {
  return platform === "win32" ? `$env:${name} = '${value.replaceAll("'", "''")}'` : `export ${name}=${shellQuote(value)}`;
}
