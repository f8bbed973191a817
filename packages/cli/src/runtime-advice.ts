import { isEarlierRelease } from "@ottla/host";

/** The first release of Node whose HTTP/2 has no known vulnerabilities: the security release of 11 November 2026.
 * @see https://nodejs.org/en/blog/vulnerability */
const FIXED_RELEASE = "26.13.1";

/** @param version of Node, such as 26.9.0
 * @returns a warning when the version has known vulnerabilities that matter to a node, else null */
export function runtimeAdvice(version: string): string | null {
  if (!isEarlierRelease(version, FIXED_RELEASE)) return null;
  return `Node ${version} has known vulnerabilities in its HTTP/2, which Ottla uses for clients and other nodes: use ${FIXED_RELEASE} or later`;
}
