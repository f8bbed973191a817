import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pack } from "../support/npm.ts";
import { tarballOf } from "../support/public-packages.ts";
import type { Release } from "./edits.ts";
import { fixOf, type Registry } from "./registry.ts";
import { repositoryField } from "./repository.ts";

export const PLACEHOLDER_VERSION = "0.0.0";
const FALLBACK = 'To publish the command as @ottla/cli instead, add "--command-package @ottla/cli". The command is still named ottla.';

/**
 * npm tells only at publication whether it accepts a name. The command's package needs all others, so it cannot go first, and an empty
 * version 0.0.0 asks in its place.
 * @param description that of the command's package, by which its earlier versions are recognized
 * @param scratch a temporary directory
 * @throws Error if the name is refused or belongs to somebody else
 */
export function claimName(registry: Registry, release: Release, description: string | undefined, scratch: string): void {
  const { commandPackage: name } = release;
  const repository = repositoryField(release.repository);
  const existing = registry.find(name);
  if (existing !== null) {
    if (existing.repository?.url === repository.url || existing.description === description) return;
    throw new Error(`${name} is another project's package at ${registry.url}. Nothing was published. ${FALLBACK}`);
  }
  const manifest = { name, version: PLACEHOLDER_VERSION, description, license: "Apache-2.0", repository };
  const directory = join(scratch, "placeholder");
  mkdirSync(directory);
  writeFileSync(join(directory, "package.json"), JSON.stringify(manifest));
  writeFileSync(join(directory, "README.md"), `This version is empty. It holds the name for [Ottla](${release.repository}).\n`);
  pack([directory], scratch);
  const result = registry.publish(join(scratch, tarballOf(manifest)), undefined);
  if (result === "published" || result === "version-used") return;
  const fix = result === "name-refused" ? FALLBACK : fixOf(result);
  throw new Error(`${registry.url} did not accept ${name}. Nothing was published. ${fix}`);
}
