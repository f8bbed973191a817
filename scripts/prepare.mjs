// npm runs `prepare` before it packs this repository or installs it from a git address, and then names what it packs in the environment.
// It runs it after `npm install` in a checkout too, where every command that needs a build makes one.
import { execSync } from "node:child_process";

const commands = [
  // Whoever installs gets the types of the packages. Checking all sources, with their tests, is up to those who change them.
  "tsc -b packages/cli --noCheck",
  "tsx --conditions=ottla-source scripts/build.ts",
];

if (process.env["npm_package_resolved"] !== undefined) {
  console.error("Building the ottla command and its packages");
  for (const command of commands) execSync(command, { stdio: ["ignore", 2, 2] });
}
