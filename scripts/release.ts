// npm run release -- --registry URL [--tag NAME] [--dry-run] [--no-build]: builds, packs and publishes all public packages.
import { createHash } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { npm, pack } from "./support/npm.ts";
import { type PublicPackage, publicPackages } from "./support/public-packages.ts";
import { checkTag } from "./support/release-tag.ts";

const USAGE = "npm run release -- --registry URL [--tag NAME] [--dry-run] [--no-build]";
const root = join(import.meta.dirname, "..");

try {
  release();
} catch (error) {
  console.error(error instanceof Error ? error.message : error);
  process.exitCode = 1;
}

function release(): void {
  const { values } = parseArgs({
    options: {
      registry: { type: "string" },
      tag: { type: "string" },
      // npm keeps a --dry-run that stands before the `--` for itself, and passes it on in the environment.
      "dry-run": { type: "boolean", default: process.env["npm_config_dry_run"] === "true" },
      "no-build": { type: "boolean", default: false },
    },
  });
  const registry = registryOptions(values.registry);
  const packages = publicPackages();
  checkVersions(packages);
  checkTag(
    packages.map(({ manifest }) => manifest),
    values.tag ?? process.env["npm_config_tag"],
  );
  if (!values["no-build"]) build(packages);

  const tarballs = mkdtempSync(join(tmpdir(), "ottla-release-"));
  try {
    pack(
      packages.map(({ directory }) => directory),
      tarballs,
    );
    for (const { manifest, tarball } of packages) {
      const id = `${manifest.name}@${manifest.version}`;
      const published = publishedChecksum(id, registry);
      if (published !== undefined) {
        const checksum = createHash("sha1")
          .update(readFileSync(join(tarballs, tarball)))
          .digest("hex");
        console.log(`Skipped ${id}: already published${published === checksum ? "" : ", with contents that differ from this build"}`);
      } else if (values["dry-run"]) console.log(`Would publish ${id}`);
      else {
        const tag = values.tag === undefined ? [] : [`--tag=${values.tag}`];
        // With the terminal, npm can ask for a one-time password.
        if (!npm(["publish", join(tarballs, tarball), "--loglevel=warn", ...registry, ...tag], { stdio: "inherit" }).succeeded)
          throw new Error(`Could not publish ${id}. Fix the cause and run the same command again: it skips what is already published.`);
      }
    }
  } finally {
    rmSync(tarballs, { recursive: true, force: true });
  }
}

function registryOptions(url: string | undefined): string[] {
  if (url === undefined) throw new Error(`Name the registry to publish to; there is no default: ${USAGE}`);
  if (!URL.canParse(url) || !/^https?:$/.test(new URL(url).protocol))
    throw new Error(`--registry must be an http or https URL, but is "${url}"`);
  // A registry that an .npmrc sets for the scope would win over --registry.
  return [`--registry=${url}`, `--@ottla:registry=${url}`];
}

/** A package that depends on another version of a neighbour would install old code, or not install at all. */
function checkVersions(packages: readonly PublicPackage[]): void {
  for (const { manifest } of packages)
    for (const { manifest: other } of packages) {
      const wanted = manifest.dependencies?.[other.name] ?? other.version;
      if (wanted !== other.version)
        throw new Error(
          `${manifest.name} depends on ${other.name}@${wanted}, but this release has ${other.version}. Update its package.json.`,
        );
    }
}

function build(packages: readonly PublicPackage[]): void {
  // Whatever an earlier build has left there would be published too.
  for (const { directory } of packages) rmSync(join(directory, "dist"), { recursive: true, force: true });
  // The build alone does not check types.
  const commands = [
    ["exec", "--", "tsc", "-b", "tsconfig.packages.json"],
    ["run", "--silent", "build"],
  ];
  for (const command of commands)
    if (!npm(command, { cwd: root, stdio: "inherit" }).succeeded) throw new Error("The build failed. Nothing was published.");
}

/** @returns the SHA-1 of the tarball that the registry has for this version, or undefined if it has none */
function publishedChecksum(id: string, registry: readonly string[]): string | undefined {
  const { succeeded, stdout } = npm(["view", id, "dist.shasum", "--json", "--prefer-online", "--fetch-retries=0", ...registry]);
  // Older versions of npm print nothing for an unknown version of a known package.
  const answer: string | { error?: { code?: string; summary?: string } } | undefined =
    stdout.trim() === "" ? undefined : JSON.parse(stdout);
  if (typeof answer === "string") return answer;
  if (answer === undefined ? succeeded : answer.error?.code === "E404") return undefined;
  throw new Error(`Could not ask the registry for ${id}: ${answer?.error?.summary ?? "npm view failed"}`);
}
