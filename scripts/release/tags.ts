// Which tags a release gets. `npm install` and `docker pull` take `latest`, so only the newest final version may get that tag.
import { isBelow, isPrerelease, lineOf } from "./versions.ts";

/**
 * @param latest the version that is `latest` on npm now, or null before the first release
 * @param requested the value of `--tag`
 * @returns npm's dist-tag
 * @throws Error if `latest` is requested for a version that must not get it
 */
export function distTag(version: string, latest: string | null, requested?: string): string {
  const tag = defaultDistTag(version, latest);
  if (requested === "latest" && tag !== "latest") {
    const reason = isPrerelease(version) ? "is a prerelease" : `is older than ${latest}`;
    throw new Error(`${version} ${reason}, so it must not become latest. Leave out --tag, and it gets the dist-tag ${tag}.`);
  }
  return requested ?? tag;
}

/** @param latest as for {@link distTag}. It may be `version` itself, because the packages are published before the image. */
export function imageTags(version: string, latest: string | null): string[] {
  return defaultDistTag(version, latest) === "latest" ? [version, "latest"] : [version];
}

function defaultDistTag(version: string, latest: string | null): string {
  // A version below `latest` gets a dist-tag such as release-0.1. npm would reject the shorter v0.1, which is also a range of versions.
  if (latest !== null && isBelow(version, latest)) return `${isPrerelease(version) ? "next" : "release"}-${lineOf(version)}`;
  return isPrerelease(version) ? "next" : "latest";
}
