import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { root } from "./installation.ts";

/** A complete program in the manual: a `ts` block that begins with an import. */
export interface Example {
  readonly source: string;
  /** What it prints: the `text` block that follows it. Undefined if there is none. */
  readonly output: string | undefined;
}

/** @param page relative to the repository */
export async function examplesOf(page: string): Promise<Example[]> {
  const text = await readFile(join(root, page), "utf8");
  const matches = text.matchAll(/^```ts\n(import [^]*?)^```\n(?:\n```text\n([^]*?)^```)?/gm);
  return [...matches].map(([, source = "", output]) => ({ source, output }));
}

/** Compiles files in a project with the options that the manual recommends.
 * @returns the compiler's errors, or "" */
export async function typeErrors(folder: string, files: readonly string[]): Promise<string> {
  const [, recommended = ""] = /```json\n([^]*?)```/.exec(await readFile(join(root, "docs/reference/client.md"), "utf8")) ?? [];
  const { compilerOptions }: { compilerOptions: object } = JSON.parse(recommended);
  // NestJS needs the decorators, and the examples of tests import a `.ts` file.
  const extra = { typeRoots: [join(root, "node_modules/@types")], experimentalDecorators: true, allowImportingTsExtensions: true };
  await writeFile(join(folder, "tsconfig.json"), JSON.stringify({ compilerOptions: { ...compilerOptions, ...extra }, files }));
  return promisify(execFile)(process.execPath, [join(root, "node_modules/typescript/bin/tsc"), "-p", folder]).then(
    () => "",
    (error: Error & { stdout?: string }) => error.stdout || error.message,
  );
}

/** Runs an example until it ends. One that handles SIGTERM is a service: it gets that signal once it has printed as many lines as the
 * manual shows.
 * @returns what it printed
 * @throws Error if it fails, or does not end within a minute */
export async function runExample(folder: string, file: string, { source, output = "" }: Example): Promise<string> {
  const tsx = pathToFileURL(join(root, "node_modules/tsx/dist/loader.mjs")).href;
  const env = { ...process.env, PORT: "0", NO_COLOR: "1", HOME: folder, XDG_STATE_HOME: folder };
  const child = spawn(process.execPath, ["--import", tsx, file], { cwd: folder, env, timeout: 60_000, killSignal: "SIGKILL" });
  let [stdout, stderr] = ["", ""];
  child.stderr.on("data", (chunk) => (stderr += chunk));
  child.stdout.on("data", (chunk) => {
    stdout += chunk;
    if (!child.killed && source.includes("SIGTERM") && stdout.split("\n").length >= output.split("\n").length) child.kill("SIGTERM");
  });
  const [code, signal] = await once(child, "close");
  // NestJS raises the signal again after its shutdown hooks.
  if (code !== 0 && signal !== "SIGTERM") throw new Error(`${file} ended with ${code ?? signal}:\n${stdout}${stderr}`);
  return stdout;
}
