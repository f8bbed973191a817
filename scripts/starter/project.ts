import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, dirname, join, relative } from "node:path";
import { parseDocument } from "yaml";
import { firstProgram } from "../support/manual.ts";

const root = join(import.meta.dirname, "../..");
const PNPM_SETTINGS = "pnpm-workspace.yaml";
/** These work without their install scripts. pnpm fails until a project has allowed or refused each. */
const WITH_INSTALL_SCRIPTS = ["classic-level", "esbuild"];

export interface ProjectManifest {
  dependencies?: Record<string, string>;
  devDependencies?: Record<string, string>;
  overrides?: Record<string, unknown>;
  packageManager?: string;
}

/** Writes a project that runs the README's program. Files that exist stay as they are. */
export function createProject(directory: string): void {
  const { tsx, "@types/node": nodeTypes } = readManifest(root).devDependencies ?? {};
  const name = basename(directory)
    .toLowerCase()
    .replaceAll(/[^a-z\d]+/g, "-");
  const compilerOptions = { target: "es2025", module: "nodenext", lib: ["es2025", "esnext.disposable"], types: ["node"] };
  const files = {
    "package.json": toJson({ name, private: true, type: "module", devDependencies: { "@types/node": nodeTypes, tsx } }),
    "tsconfig.json": toJson({ compilerOptions: { ...compilerOptions, strict: true, skipLibCheck: true, noEmit: true } }),
    ".gitignore": "node_modules/\nottla-data/\nottla-cluster/\ncertificates/\n",
    "shop.ts": firstProgram("README.md"),
  };
  mkdirSync(directory, { recursive: true });
  for (const [file, text] of Object.entries(files)) if (!existsSync(join(directory, file))) writeFileSync(join(directory, file), text);
}

export function readManifest(directory: string): ProjectManifest {
  const path = join(directory, "package.json");
  try {
    return JSON.parse(readFileSync(path, "utf8").replace(/^\uFEFF/, ""));
  } catch (cause) {
    throw new Error(`Cannot read ${path}: ${cause instanceof Error ? cause.message : String(cause)}`, { cause });
  }
}

/** Keeps the file's indentation and line ends. */
export function writeManifest(directory: string, manifest: ProjectManifest): void {
  const path = join(directory, "package.json");
  const before = readFileSync(path, "utf8");
  writeFileSync(path, toJson(manifest, /^[ \t]+/m.exec(before)?.[0]).replaceAll("\n", before.includes("\r\n") ? "\r\n" : "\n"));
}

/** The package manager that a project uses. */
export function managerOf(directory: string): string {
  const [named] = readManifest(directory).packageManager?.split("@") ?? [];
  if (named !== undefined) return named;
  const lockFiles = { "package-lock.json": "npm", "pnpm-lock.yaml": "pnpm", "yarn.lock": "yarn", "bun.lock": "bun" };
  const [, locked] = Object.entries(lockFiles).find(([file]) => existsSync(join(directory, file))) ?? [];
  return locked ?? (pnpmWorkspaceOf(directory) === null ? "npm" : "pnpm");
}

/** @param dropIn the path of the tarball that replaces kafkajs in libraries too, if any */
export function configurePnpm(directory: string, dropIn: string | undefined): void {
  const workspace = pnpmWorkspaceOf(directory) ?? directory;
  const path = join(workspace, PNPM_SETTINGS);
  const settings = parseDocument(existsSync(path) ? readFileSync(path, "utf8") : "");
  for (const name of WITH_INSTALL_SCRIPTS) if (!settings.hasIn(["allowBuilds", name])) settings.setIn(["allowBuilds", name], false);
  if (dropIn !== undefined) settings.setIn(["overrides", "kafkajs"], `file:${relative(workspace, dropIn).replaceAll("\\", "/")}`);
  writeFileSync(path, settings.toString());
}

function pnpmWorkspaceOf(directory: string): string | null {
  if (existsSync(join(directory, PNPM_SETTINGS))) return directory;
  return dirname(directory) === directory ? null : pnpmWorkspaceOf(dirname(directory));
}

function toJson(value: object, indentation = "  "): string {
  return `${JSON.stringify(value, null, indentation)}\n`;
}
