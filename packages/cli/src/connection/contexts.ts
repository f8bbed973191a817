import { randomUUID } from "node:crypto";
import { linkSync, mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { homedir } from "node:os";
import { isAbsolute, join } from "node:path";
import { messageOf } from "@ottla/host";
import { UsageError } from "../exit-codes.ts";
import { type Environment, saslMechanisms } from "../security-flags.ts";
import { readValueFile } from "../text-files.ts";
import { type ConnectionFlags, protocols } from "./connection-flags.ts";

/** The fields of a context that are paths. They are stored as absolute paths. */
export const pathFields = [
  "commandConfig",
  "tlsCa",
  "tlsCrl",
  "tlsCert",
  "tlsKey",
  "tlsKeyPasswordFile",
  "passwordFile",
  "tokenFile",
  "registryPasswordFile",
  "registryTokenFile",
  "registryCa",
] as const;

/** The fields that name the environment variable with a secret. */
export const variableFields = ["passwordEnv", "tokenEnv", "tlsKeyPasswordEnv", "registryPasswordEnv", "registryTokenEnv"] as const;

const textFields = ["bootstrap", "user", "registry", "registryUser", ...pathFields, ...variableFields] as const;

/** A named connection: the flags of `ottla context add`. It holds no secret. */
export type SavedContext = Partial<Record<(typeof textFields)[number], string>> &
  Pick<ConnectionFlags, "protocol" | "tls" | "saslMechanism">;

/** Safe as a file name on every platform, and as a word in a shell. */
const NAME = /^[a-z0-9][a-z0-9._-]{0,63}$/i;

/** Each context is a file of its own, so that two commands that add one each cannot lose the other's. */
export function contextsDirectory(env: Environment, platform: NodeJS.Platform = process.platform): string {
  const { XDG_CONFIG_HOME: xdg, APPDATA: appData } = env;
  if (xdg !== undefined && isAbsolute(xdg)) return join(xdg, "ottla", "contexts");
  if (platform === "win32") return join(appData ?? join(homedir(), "AppData", "Roaming"), "ottla", "contexts");
  return join(env.HOME ?? homedir(), platform === "darwin" ? "Library/Application Support" : ".config", "ottla", "contexts");
}

export function contextNames(env: Environment): string[] {
  try {
    const names = readdirSync(contextsDirectory(env)).flatMap((file) => /^(.*)\.json$/.exec(file)?.[1] ?? []);
    return names.filter((name) => NAME.test(name)).sort();
  } catch (error) {
    if (hasCode(error, "ENOENT")) return [];
    throw error;
  }
}

/** @throws UsageError for an invalid name */
export function contextFile(name: string, env: Environment): string {
  if (NAME.test(name)) return join(contextsDirectory(env), `${name}.json`);
  throw new UsageError(
    `${JSON.stringify(name)} is not a name for a context: use up to 64 letters, digits, ".", "_" and "-", and begin with a letter or digit`,
  );
}

/** @throws UsageError if there is no such context, or its file is damaged */
export function readContext(name: string, env: Environment): SavedContext {
  const file = contextFile(name, env);
  const damaged = (why: string): UsageError =>
    new UsageError(`Cannot read context "${name}" from ${file}: ${why}. Fix the file, or use ottla context add ${name} --replace`);
  let parsed: unknown;
  try {
    parsed = JSON.parse(readValueFile(file));
  } catch (error) {
    if (hasCode(error, "ENOENT")) throw unknownContext(name, env);
    // A SyntaxError quotes the text, into which somebody may have typed a password.
    throw damaged(error instanceof SyntaxError ? "it is not valid JSON" : messageOf(error));
  }
  if (typeof parsed !== "object" || parsed === null) throw damaged("it is not a JSON object");
  const wrong = Object.entries(parsed).find(([field, value]) => !isValidField(field, value));
  if (wrong !== undefined) throw damaged(`the field ${JSON.stringify(wrong[0])} is unknown or has a wrong value`);
  if (!("bootstrap" in parsed || "commandConfig" in parsed)) throw damaged('it has no field "bootstrap"');
  return parsed as SavedContext;
}

function isValidField(field: string, value: unknown): boolean {
  if (field === "tls") return typeof value === "boolean";
  if (field === "protocol") return protocols.some((one) => one === value);
  if (field === "saslMechanism") return saslMechanisms.some((one) => one === value);
  return textFields.some((one) => one === field) && typeof value === "string";
}

/** A reader sees the previous file or the new one, never a part.
 * @throws UsageError if the context exists, unless `replace` is set */
export function writeContext(name: string, saved: SavedContext, env: Environment, { replace }: { readonly replace: boolean }): void {
  const file = contextFile(name, env);
  mkdirSync(contextsDirectory(env), { recursive: true, mode: 0o700 });
  const temporary = `${file}.${randomUUID()}.tmp`;
  try {
    writeFileSync(temporary, `${JSON.stringify(saved, null, 2)}\n`, { mode: 0o600, flush: true });
    // Unlike a rename, a link fails if the name is taken.
    (replace ? renameSync : linkSync)(temporary, file);
  } catch (error) {
    throw hasCode(error, "EEXIST") ? new UsageError(`Context "${name}" already exists: pass --replace to overwrite it`) : error;
  } finally {
    rmSync(temporary, { force: true });
  }
}

/** @throws UsageError if there is no such context */
export function removeContext(name: string, env: Environment): void {
  try {
    rmSync(contextFile(name, env));
  } catch (error) {
    throw hasCode(error, "ENOENT") ? unknownContext(name, env) : error;
  }
}

function unknownContext(name: string, env: Environment): UsageError {
  const names = contextNames(env);
  const source = env.OTTLA_CONTEXT === name ? " (OTTLA_CONTEXT)" : "";
  const fix = names.length === 0 ? `add it with: ottla context add ${name} --bootstrap HOST:PORT` : `the contexts are ${names.join(", ")}`;
  return new UsageError(`There is no context "${name}"${source}; ${fix}`);
}

function hasCode(error: unknown, code: string): boolean {
  return error instanceof Error && "code" in error && error.code === code;
}
