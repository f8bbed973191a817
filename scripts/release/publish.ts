import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { pack, packWith } from "../support/npm.ts";
import { type Manifest, type PublicPackage, tarballOf } from "../support/public-packages.ts";
import { fixOf, isSameTarball, type Registry } from "./registry.ts";

/** npm lists an accepted version only after it has scanned it for malware, which usually takes five minutes. */
const LISTING = { timeoutMs: 900_000, pauseMs: 5000 };
const NEW_VERSION = "npm never accepts an unpublished version again, and all packages share one version, so release a higher version.";

export interface PublishOptions {
  readonly registry: Registry;
  readonly commandPackage: string;
  /** npm's dist-tag. */
  readonly tag: string;
  readonly isDryRun: boolean;
  /** A temporary directory. */
  readonly scratch: string;
  /** How long to wait for the registry to list a version, and how long to pause between requests. */
  readonly listing?: typeof LISTING;
}

/** @throws Error if the registry will reject one of these versions because it was unpublished */
export async function requireNeverUnpublished(registry: Registry, manifests: readonly Manifest[]): Promise<void> {
  const answers = await Promise.all(manifests.map(({ name, version }) => registry.wasUnpublished(name, version)));
  const ids = manifests.filter((_, at) => answers[at]).map(({ name, version }) => `${name}@${version}`);
  if (ids.length > 0)
    throw new Error(`Unpublished from ${registry.url}: ${ids.join(", ")}. This run has published nothing. ${NEW_VERSION}`);
}

/** Publishes the built packages that the registry lacks, in their order, and waits until it lists them. */
export async function publish(packages: readonly PublicPackage[], options: PublishOptions): Promise<void> {
  const { registry, commandPackage, tag, isDryRun, scratch, listing = LISTING } = options;
  const isRenamed = ({ manifest }: PublicPackage): boolean => manifest.name === "ottla" && commandPackage !== "ottla";
  const manifests = packages.map((each) => (isRenamed(each) ? { ...each.manifest, name: commandPackage } : each.manifest));
  const directories = packages.filter((each) => !isRenamed(each)).map(({ directory }) => directory);
  pack(directories, scratch);
  for (const { directory, manifest } of packages.filter(isRenamed)) packWith(directory, { ...manifest, name: commandPackage }, scratch);

  const accepted: string[] = [];
  for (const [done, manifest] of manifests.entries()) {
    const id = `${manifest.name}@${manifest.version}`;
    const tarball = join(scratch, tarballOf(manifest));
    const published = registry.find(id);
    if (published !== null) {
      console.log(
        `Skipped ${id}: already published${isSameTarball(published, tarball) ? "" : ", with contents that differ from this build"}`,
      );
    } else if (isDryRun) console.log(`Would publish ${id}`);
    else {
      const result = registry.publish(tarball, tag);
      if (result === "published") {
        accepted.push(id);
        continue;
      }
      const failure = `Could not publish ${id}, after ${done} of ${manifests.length} packages.`;
      if (result !== "version-used")
        throw new Error(`${failure} ${fixOf(result)} Then run the same command again: it skips what is already published.`);
      // The remaining packages may depend on this package, so we publish them only after the registry lists this version.
      console.log(
        `The registry says that ${id} was published before. Waiting up to ${listing.timeoutMs / 60_000} minutes until it is listed.`,
      );
      if (!(await becomesListed(registry, id, listing)))
        throw new Error(
          `${failure} The registry rejects this version as already published, but does not list it. If you have just published it, run the same command again when "npm view ${id}" shows it. Otherwise it was unpublished. ${NEW_VERSION}`,
        );
      console.log(`Skipped ${id}: already published`);
    }
  }
  await waitUntilListed(registry, accepted, listing);
}

/**
 * Waits until the registry lists all published versions. npm lists them in any order, and may delay a version. Until that version is
 * listed, users cannot install the packages that depend on it.
 */
async function waitUntilListed(registry: Registry, ids: readonly string[], listing: typeof LISTING): Promise<void> {
  if (ids.length > 0) console.log("Waiting until the registry lists the new versions, which may take minutes.");
  for (const id of ids)
    if (!(await becomesListed(registry, id, listing)))
      throw new Error(
        `The registry has accepted ${id}, but does not list it yet, so the release cannot be installed. Run the same command again when "npm view ${id}" shows it. If npm has blocked the version, fix the cause and release a higher version.`,
      );
}

async function becomesListed(registry: Registry, id: string, { timeoutMs, pauseMs }: typeof LISTING): Promise<boolean> {
  const deadlineMs = performance.now() + timeoutMs;
  while (registry.find(id) === null) {
    if (performance.now() >= deadlineMs) return false;
    await sleep(pauseMs);
  }
  return true;
}
