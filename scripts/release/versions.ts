const VERSION = /^(0|[1-9]\d*)\.(0|[1-9]\d?)\.(0|[1-9]\d*)(-[\da-z-]+(?:\.[\da-z-]+)*)?$/i;

interface Version {
  readonly major: number;
  readonly minor: number;
  readonly patch: number;
  /** With its dash; empty for none. */
  readonly prerelease: string;
}

function parseVersion(text: string): Version {
  const match = VERSION.exec(text);
  if (match === null) throw new Error(`"${text}" is no version: write it like 0.2.0 or 0.2.0-rc.1, with a minor version below 100`);
  return { major: Number(match[1]), minor: Number(match[2]), patch: Number(match[3]), prerelease: match[4] ?? "" };
}

/** @throws Error unless `next` is a version, and not below `current`. Prereleases of one version are not compared. */
export function checkVersion(next: string, current: string): void {
  if (isBelow(next, current)) throw new Error(`Cannot release ${next}: this checkout is at ${current} already`);
}

/** Compares only the three numbers, so a prerelease counts as its final version. */
export function isBelow(version: string, other: string): boolean {
  const [left, right] = [parseVersion(version), parseVersion(other)];
  return (left.major - right.major || left.minor - right.minor || left.patch - right.patch) < 0;
}

/** The major and minor version, such as 0.2. */
export function lineOf(version: string): string {
  const { major, minor } = parseVersion(version);
  return `${major}.${minor}`;
}

export function isPrerelease(version: string): boolean {
  return parseVersion(version).prerelease !== "";
}

/** Tracers and frameworks accept only kafkajs 2, so the drop-in counts Ottla's versions in its minor version: 0.1.0 is 2.3.0. */
export function dropInVersion(version: string): string {
  const { major, minor, patch, prerelease } = parseVersion(version);
  return `2.${2 + 100 * major + minor}.${patch}${prerelease}`;
}
