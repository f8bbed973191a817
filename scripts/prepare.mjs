// npm runs `prepare` before it packs this repository or installs it from a git address, and then names what it packs in the environment.
// It runs it after `npm install` in a checkout too, where every command that needs a build makes one.
import { execSync } from "node:child_process";

if (process.env["npm_package_resolved"] !== undefined) {
  console.error("Building the ottla command and its packages");
  execSync("npm run --silent build", { stdio: ["ignore", 2, 2] });
}
