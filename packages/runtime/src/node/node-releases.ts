/** Finds the release of Node that a user needs for a security fix.
 * @param version of Node, such as 22.9.0
 * @param fixedReleases the first release with the fix of each major version that got it, in ascending order
 * @returns null if `version` has the fix */
export function releaseNeededForFix(version: string, fixedReleases: readonly string[]): string | null {
  // A major version without an entry, such as 25, never got the fix, so it is compared with the next higher entry.
  const fixed = fixedReleases.find((release) => Number.parseInt(release, 10) >= Number.parseInt(version, 10));
  return fixed !== undefined && version.localeCompare(fixed, "en", { numeric: true }) < 0 ? fixed : null;
}
