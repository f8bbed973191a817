// Makes a release: docs/internals/development.md#releasing. Every step can be repeated, so the same command continues after a failure.
import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { claimName, PLACEHOLDER_VERSION } from "./release/claim-name.ts";
import { type Release, releaseEdits } from "./release/edits.ts";
import { Git } from "./release/git.ts";
import { publish, requireNeverUnpublished } from "./release/publish.ts";
import { Registry } from "./release/registry.ts";
import { type RepositoryField, webAddress } from "./release/repository.ts";
import { distTag } from "./release/tags.ts";
import { checkVersion, dropInVersion, isPrerelease } from "./release/versions.ts";
import { npm } from "./support/npm.ts";
import { type PublicPackage, publicPackages } from "./support/public-packages.ts";

const USAGE = `npm run release -- VERSION --repository URL   sets the version, checks, commits, tags and publishes
npm run release -- --as-is --registry URL     publishes this checkout as it is, for a registry of your own
  --registry URL                by default the one that npm uses
  --tag NAME                    npm's dist-tag; by default latest, except for a prerelease or an older line
  --command-package @ottla/cli  if the registry refuses the name ottla
  --no-publish                  stops after the git tag, for the workflow to publish
  --dry-run                     says what it would do
  --no-checks, --no-build`;

const root = join(import.meta.dirname, "..");
const git = new Git(root);
const current: { version: string; repository?: RepositoryField; config?: { commandPackage?: string } } = JSON.parse(
  readFileSync(join(root, "package.json"), "utf8"),
);
const scratch = mkdtempSync(join(tmpdir(), "ottla-release-"));
try {
  await run(readOptions());
} catch (error) {
  console.error(error instanceof Error ? error.message : error);
  process.exitCode = 1;
} finally {
  rmSync(scratch, { recursive: true, force: true });
}

interface Options {
  /** Null to publish the checkout as it is. */
  readonly release: Release | null;
  readonly registry: Registry;
  readonly commandPackage: string;
  readonly tag: string | undefined;
  readonly isDryRun: boolean;
  readonly steps: { readonly checks: boolean; readonly build: boolean; readonly publish: boolean };
}

function readOptions(): Options {
  const [text, flag] = [{ type: "string" }, { type: "boolean", default: false }] as const;
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      repository: text,
      registry: text,
      tag: text,
      "command-package": text,
      "as-is": flag,
      "dry-run": flag,
      "no-checks": flag,
      "no-build": flag,
      "no-publish": flag,
      help: flag,
    },
  });
  const [version, ...others] = positionals;
  if (values.help || others.length > 0) throw new Error(USAGE);
  if (values["as-is"] !== (version === undefined)) throw new Error(`Give either a version or --as-is:\n${USAGE}`);
  if (values["as-is"] && values.registry === undefined) throw new Error("Name the registry to publish to with --registry");
  const commandPackage = values["command-package"] ?? current.config?.commandPackage ?? "ottla";
  if (commandPackage !== "ottla" && commandPackage !== "@ottla/cli")
    throw new Error(`--command-package must be ottla or @ottla/cli, but is "${commandPackage}"`);
  if (version !== undefined) checkVersion(version, current.version);
  return {
    release:
      version === undefined ? null : { version, repository: webAddress(values.repository ?? current.repository?.url), commandPackage },
    registry: new Registry(values.registry ?? npm(["config", "get", "registry"]).stdout.trim()),
    commandPackage,
    // npm keeps the options that stand before the `--` for itself, and passes them on in the environment.
    tag: values.tag ?? process.env["npm_config_tag"],
    isDryRun: values["dry-run"] || process.env["npm_config_dry_run"] === "true",
    steps: { checks: !values["no-checks"], build: !values["no-build"], publish: !values["no-publish"] },
  };
}

async function run(options: Options): Promise<void> {
  const { release, registry, commandPackage, isDryRun, steps } = options;
  const version = release?.version ?? current.version;
  const tag = distTag(version, registry.latestVersion(), options.tag);
  console.log(`${isDryRun ? "Would release" : "Releasing"} ${version} to ${registry.url} with the dist-tag ${tag}`);
  await requireNeverUnpublished(
    registry,
    publicPackages().map(({ manifest: { name } }) => ({
      name: name === "ottla" ? commandPackage : name,
      version: name === "@ottla/kafkajs" ? dropInVersion(version) : version,
    })),
  );
  if (release !== null) {
    const { edits, isTagged } = plan(release, registry, tag);
    if (isDryRun && !isTagged)
      return console.log(`Would change ${edits.size} files, tag v${version} and publish ${publicPackages().length} packages`);
    // Also with a tag, which may be from a rehearsal with another registry.
    const command = publicPackages().find(({ manifest }) => manifest.name === "ottla");
    if (!isDryRun) claimName(registry, release, command?.manifest.description, scratch);
    if (!isTagged) commitAndTag(release, edits, steps);
    else if (steps.publish) build(steps);
  } else build(steps);
  if (steps.publish) await publish(publicPackages(), { ...options, tag, scratch });
  if (release !== null && !isDryRun) console.log("Done. Now run on your branch: git push --follow-tags");
}

/** Finds what can be wrong before anything is changed. */
function plan(release: Release, registry: Registry, tag: string): { edits: Map<string, string>; isTagged: boolean } {
  const { version, commandPackage } = release;
  git.requireClean();
  if (tag !== "latest" && (registry.find(`${commandPackage}@latest`)?.version ?? PLACEHOLDER_VERSION) === PLACEHOLDER_VERSION) {
    const needed = isPrerelease(version) ? "cannot be a prerelease" : "needs --tag latest";
    throw new Error(`The first release ${needed}, or "npx ${commandPackage}" would find only the empty ${PLACEHOLDER_VERSION}`);
  }
  const isTagged = git.hasTagAtHead(`v${version}`);
  const edits = releaseEdits(root, git.files(), release, current.repository && webAddress(current.repository.url));
  if (isTagged && edits.size === 0) return { edits, isTagged };

  const published = ["@ottla/runtime", "@ottla/protocol", commandPackage].find((name) => registry.find(`${name}@${version}`) !== null);
  if (isTagged) {
    const fix = published === undefined ? `To change them, run "git tag -d v${version}" first` : "It is published, so leave them out";
    throw new Error(`v${version} was tagged with another --repository or --command-package. ${fix}.`);
  }
  if (published !== undefined)
    throw new Error(`${published}@${version} is published, but has no git tag here. Run "git fetch --tags", or choose a new version.`);
  git.requireAuthor();
  return { edits, isTagged };
}

function commitAndTag(release: Release, edits: ReadonlyMap<string, string>, steps: Options["steps"]): void {
  for (const [path, text] of edits) writeFileSync(join(root, path), text);
  runNpm("exec", "--no", "--", "oxfmt", "package.json", "packages/*/package.json");
  git.commitChanges(`Release ${release.version}`);
  if (steps.checks) for (const script of ["check", "test"]) runNpm("run", script);
  build(steps);
  git.tag(`v${release.version}`, `Ottla ${release.version}`);
}

function build(steps: Options["steps"]): void {
  const packages = publicPackages();
  checkDependencies(packages);
  if (steps.build) {
    // Whatever an earlier build has left there would be published too.
    for (const { directory } of packages) rmSync(join(directory, "dist"), { recursive: true, force: true });
    // The build alone does not check types.
    runNpm("exec", "--no", "--", "tsc", "-b", "tsconfig.packages.json");
    runNpm("run", "--silent", "build");
  }
  const built = execFileSync(process.execPath, [join(root, "packages/cli/bin/ottla.cjs"), "--version"], { encoding: "utf8" }).trim();
  const wanted = packages.find(({ manifest }) => manifest.name === "ottla")?.manifest.version;
  if (built !== wanted) throw new Error(`The build is of version ${built}, not ${wanted}: leave out --no-build`);
}

/** A package that depends on another version of a neighbour would install old code, or not install at all. */
function checkDependencies(packages: readonly PublicPackage[]): void {
  for (const { manifest } of packages)
    for (const { manifest: other } of packages) {
      const wanted = manifest.dependencies?.[other.name] ?? manifest.peerDependencies?.[other.name] ?? other.version;
      if (wanted !== other.version)
        throw new Error(
          `${manifest.name} depends on ${other.name}@${wanted}, but this release has ${other.version}. Update its package.json.`,
        );
    }
}

function runNpm(...args: string[]): void {
  if (!npm(args, { cwd: root, stdio: "inherit" }).succeeded)
    throw new Error(`"npm ${args.join(" ")}" has failed. Fix the cause, commit that, and run the same command again.`);
}
