import { execFile } from "node:child_process";
import { copyFile, mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";

/** Bun's binary alone, which needs no install script. */
const BUN = `@oven/bun-${process.platform}-${process.arch === "arm64" ? "aarch64" : process.arch}`;
const DENO = `@deno/${process.platform}-${process.arch}${process.platform === "linux" ? "-glibc" : ""}`;

const VERSIONS = {
  "@arethetypeswrong/core": "0.18.5",
  "@yarnpkg/cli-dist": "4.19.0",
  [BUN]: "1.5.0",
  [DENO]: "2.9.10",
  pnpm: "10.34.10",
  publint: "0.3.25",
  typescript: "5.9.3",
  verdaccio: "6.10.4",
  yarn: "1.22.22",
};

export const root = join(import.meta.dirname, "../..");
const folder = join(root, "node_modules/.cache/publish-tools");

/** A program and its first arguments. */
export type Command = readonly [string, ...string[]];

const script = (path: string): Command => [process.execPath, join(folder, "node_modules", path)];

export const tools = {
  bun: [join(folder, "node_modules", BUN, "bin/bun")],
  deno: [join(folder, "node_modules", DENO, "deno")],
  lintTarballs: [process.execPath, join(folder, "lint-tarballs.mjs")],
  pnpm: script("pnpm/bin/pnpm.cjs"),
  tsc5: script("typescript/bin/tsc"),
  verdaccio: script("verdaccio/bin/verdaccio"),
  yarnBerry: script("@yarnpkg/cli-dist/bin/yarn.js"),
  yarnClassic: script("yarn/bin/yarn.js"),
} satisfies Record<string, Command>;

export async function installTools(): Promise<void> {
  await mkdir(folder, { recursive: true });
  await writeFile(join(folder, "package.json"), JSON.stringify({ private: true, dependencies: VERSIONS }));
  await copyFile(join(import.meta.dirname, "lint-tarballs.mjs"), join(folder, "lint-tarballs.mjs"));
  await run(["npm", "install", "--prefix", folder, "--prefer-offline", "--ignore-scripts", "--no-bin-links", "--no-audit", "--no-fund"]);
}

/** @returns what the command wrote to standard output
 * @throws Error with all its output, if it fails */
export async function run([program, ...args]: Command, options: { cwd?: string; env?: NodeJS.ProcessEnv } = {}): Promise<string> {
  try {
    return (await promisify(execFile)(program, args, { ...options, timeout: 280_000, maxBuffer: 64 << 20 })).stdout;
  } catch (error) {
    const { message, stdout } = error as Error & { stdout?: string };
    throw new Error(`${message}\n${stdout}`, { cause: error });
  }
}
