// Extras are large packages that only some folders need. Each of those has a package.json outside the workspaces, so `npm ci` skips them.
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

const root = join(import.meta.dirname, "../..");

/** Relative to the repository. */
export const FOLDERS_WITH_EXTRAS: readonly string[] = ["examples", "examples/feed-warehouse", "examples/invoice-orders", "scripts", "test"];

/** Installs what the folder's lock file names, unless that is done already. */
export function installExtras(folder: string): void {
  const lock = readFileSync(join(root, folder, "package-lock.json"), "utf8");
  const stamp = join(root, folder, "node_modules/.installed-lock");
  if (existsSync(stamp) && readFileSync(stamp, "utf8") === lock) return;
  console.error(`Installing the packages of ${folder}/package.json`);
  // Peer dependencies come from the repository's own node_modules: a second copy of OpenTelemetry's API would have its own state.
  const options = "--prefix . --legacy-peer-deps --ignore-scripts --no-audit --no-fund --loglevel error";
  const { status } = spawnSync(`npm ci ${options}`, { cwd: join(root, folder), shell: true, stdio: ["ignore", "ignore", "inherit"] });
  if (status !== 0) throw new Error(`Cannot install the packages of ${folder}/package.json: fix what npm reports above, and try again`);
  writeFileSync(stamp, lock);
}
