/** Compares two releases of Node.js, such as 26.9.0 and 26.13.1. */
export function isEarlierRelease(version: string, other: string): boolean {
  return version.localeCompare(other, "en", { numeric: true }) < 0;
}
