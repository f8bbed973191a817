// `@ottla/sql`, `@ottla/schemas` and `@ottla/streams` use the client's internals, which may change in any version. npm rejects a client of
// another version when it installs them, but the other package managers at most warn, so these packages also check when they run.
import { version } from "@ottla/protocol";

/** The version of `@ottla/client`. It can be read from `@ottla/protocol`, because the client pins that package to its own version. */
export const clientVersion: string = version;

/**
 * Packages of other versions call this function, so its name and parameters must never change.
 * @param name a package that uses the client's internals
 * @param usedClientVersion by default the version of the client that the package has loaded
 * @throws Error if the versions differ
 */
export function requireSameVersion(name: string, packageVersion: string, usedClientVersion: string = clientVersion): void {
  if (usedClientVersion === packageVersion) return;
  const fix = 'Install ottla and all @ottla packages in the same version. "npm ls @ottla/client" shows which package needs which version.';
  throw new Error(`${name} ${packageVersion} cannot work with @ottla/client ${usedClientVersion}. ${fix}`);
}
