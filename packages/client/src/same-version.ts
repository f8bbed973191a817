// Ottla's packages use each other's internals, which may change in any version, so a program needs all of them in one version. Package
// managers at most warn if the versions differ.
//
// Other versions of the packages use `requireSameVersion` and the global key below, so these two must never change.
import { version } from "@ottla/protocol";

/** The client depends on exactly its own version of `@ottla/protocol`. */
export const clientVersion: string = version;

const LOADED_VERSIONS = Symbol.for("@ottla/client loaded versions");
const FIX = 'Install ottla and all @ottla packages in the same version. "npm ls @ottla/client" shows which package needs which.';

/**
 * @param name a package that uses the client's internals
 * @param used the version of the client that this package works with; by default the client that it has loaded
 * @throws Error if the versions differ
 */
export function requireSameVersion(name: string, packageVersion: string, used: string = clientVersion): void {
  if (used !== packageVersion) throw new Error(`${name} ${packageVersion} cannot work with @ottla/client ${used}. ${FIX}`);
}

/**
 * Two versions in one process work as long as they share only topics and codecs, so this is no error. But a program that tests for an
 * error class of one version would silently miss the errors of the other.
 */
export function warnOfOtherVersions(): void {
  const shared: typeof globalThis & { [LOADED_VERSIONS]?: Set<string> } = globalThis;
  const loaded = (shared[LOADED_VERSIONS] ??= new Set());
  if (loaded.has(clientVersion)) return;
  loaded.add(clientVersion);
  if (loaded.size === 1) return;
  // oxlint-disable-next-line no-restricted-globals -- This runs when the package loads, before there is a host or a logger.
  process.emitWarning(
    `This process has loaded @ottla/client in the versions ${[...loaded].join(" and ")}, so instanceof does not recognize all of their errors. ${FIX}`,
    { code: "OTTLA_MIXED_VERSIONS" },
  );
}
