import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

/** Builds the repository's HEAD in another folder, so that edits and builds in the repository cannot disturb a search.
 * @returns the commit */
export function checkOut(repository: string, folder: string): string {
  const run = (command: string, ...args: string[]): string => execFileSync(command, args, { cwd: folder, encoding: "utf8" }).trim();
  mkdirSync(folder, { recursive: true });
  run("git", "init", "--quiet");
  run("git", "fetch", "--quiet", "--update-shallow", repository, "HEAD");
  run("git", "checkout", "--quiet", "--force", "--detach", "FETCH_HEAD");
  const lock = run("git", "rev-parse", "HEAD:package-lock.json");
  const installed = join(folder, "node_modules/.installed-lock");
  if (!existsSync(installed) || readFileSync(installed, "utf8") !== lock) {
    run("npm", "ci", "--silent");
    writeFileSync(installed, lock);
  }
  // Runs that start together would otherwise each install them.
  run("npx", "tsx", "scripts/install-extras.ts");
  run("npm", "run", "--silent", "build");
  return run("git", "rev-parse", "--short", "HEAD");
}
