// What a release changes in the repository. Every edit can be repeated, so that an interrupted release can continue. The
// formatter puts the keys of a package.json in order afterwards.
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { repositoryField } from "./repository.ts";
import { dropInVersion, isPrerelease } from "./versions.ts";

export interface Release {
  readonly version: string;
  /** The repository's web address, without `.git`. */
  readonly repository: string;
  /** The name under which the `ottla` command is published. */
  readonly commandPackage: string;
}

/** The parts of a package.json that are edited. The lock file repeats all of them except `config` for each workspace. */
interface Manifest {
  version?: string;
  dependencies?: Record<string, string>;
  devDependencies?: Record<string, string>;
  peerDependencies?: Record<string, string>;
  config?: object;
}

const DROP_IN = "packages/kafkajs";
const REPOSITORY_URL = "<repository-url>";
/** Text for readers of a clone, and the command that takes its place, if any. */
const UNTIL_PUBLISHED = /<!-- until-published -->.*?<!-- \/until-published(?:: (.+?))? -->(\n*)/gs;

/** @param files the paths of the repository's files, from its root
 * @param earlierRepository the web address that an earlier run has written into the pages
 * @returns the new contents of those that change */
export function releaseEdits(root: string, files: readonly string[], release: Release, earlierRepository?: string): Map<string, string> {
  const edits = new Map<string, string>();
  for (const path of files) {
    const edit = editOf(path);
    if (edit === null) continue;
    const before = readFileSync(join(root, path), "utf8");
    const blank = edit === editPage && earlierRepository !== undefined ? before.replaceAll(earlierRepository, REPOSITORY_URL) : before;
    const after = edit(blank, release, dirname(path));
    if (after !== before) edits.set(path, after);
  }
  return edits;
}

type Edit = (text: string, release: Release, directory: string) => string;

function editOf(path: string): Edit | null {
  if (/^(packages\/[^/]+\/)?package\.json$/.test(path)) return editManifest;
  if (path === "package-lock.json") return editLockFile;
  if (path === "packages/protocol/src/version.ts" || path === "api/re-exports.api.md") return editVersionConstant;
  if (path === "CHANGELOG.md") return editChangelog;
  return path.endsWith(".md") && !path.startsWith("docs/internals/") ? editPage : null;
}

function editManifest(text: string, release: Release, directory: string): string {
  const { repository: url, commandPackage } = release;
  const manifest: Manifest = JSON.parse(text);
  setVersions(manifest, directory, release);
  if (directory === "." && commandPackage !== "ottla") manifest.config = { commandPackage };
  const repository = { ...repositoryField(url), ...(directory !== "." && { directory }) };
  return toJson({ ...manifest, homepage: `${url}#readme`, bugs: { url: `${url}/issues` }, repository });
}

function editLockFile(text: string, release: Release): string {
  const lock: { version: string; packages: Record<string, Manifest> } = JSON.parse(text);
  lock.version = release.version;
  for (const [directory, manifest] of Object.entries(lock.packages))
    if (/^(packages\/[^/]+)?$/.test(directory)) setVersions(manifest, directory, release);
  return toJson(lock);
}

function setVersions(manifest: Manifest, directory: string, { version }: Release): void {
  manifest.version = directory === DROP_IN ? dropInVersion(version) : version;
  for (const dependencies of [manifest.dependencies ?? {}, manifest.devDependencies ?? {}, manifest.peerDependencies ?? {}])
    for (const [name, wanted] of Object.entries(dependencies))
      if (name.startsWith("@ottla/") && !wanted.startsWith("file:"))
        dependencies[name] = name === "@ottla/kafkajs" ? dropInVersion(version) : version;
}

function editVersionConstant(text: string, { version }: Release): string {
  return text.replace(/(?<=^export const version = ")[^"]+/m, version);
}

function editChangelog(text: string, { version }: Release): string {
  const edited = text.replace(/^## \S+ \(unreleased\)$/m, `## ${version}`);
  if (!edited.split("\n").includes(`## ${version}`))
    throw new Error(`CHANGELOG.md says nothing about ${version}: add a section "## ${version}", and commit it`);
  // The section stays unreleased until the final version.
  return isPrerelease(version) ? text : edited;
}

function editPage(text: string, { repository, commandPackage }: Release): string {
  return text
    .replace(UNTIL_PUBLISHED, (_: string, command: string | undefined, lineEnds: string) =>
      command === undefined ? "" : `\`\`\`sh\n${command}\n\`\`\`${lineEnds}`,
    )
    .replaceAll(REPOSITORY_URL, repository)
    .replaceAll(/(?<=\bnpm install [^\n`#]*)(?<= )ottla(?=[\s`])|(?<=\bnpx )ottla(?= )/g, commandPackage);
}

function toJson(value: object): string {
  return `${JSON.stringify(value, null, 2)}\n`;
}
