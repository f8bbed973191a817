import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { mkdtemp, rename, rm } from "node:fs/promises";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { build as bundle } from "esbuild";
import { withoutPlugins } from "../../scripts/support/bundle-options.ts";

const run = promisify(execFile);
const repository = join(dirname(fileURLToPath(import.meta.url)), "../..");

interface Revision {
  readonly commit: string;
  /** A checkout of the commit that has been built already. */
  readonly given: string | undefined;
}

/** The last release, 0.1.0, whose nodes are upgraded. */
const LAST_RELEASE: Revision = { commit: "75b6517", given: process.env["EARLIER_BUILD"] };

export interface EarlierBuild {
  /** Starts its `ottla` command. */
  readonly launcher: string;
  readonly client: typeof import("@ottla/client");
}

/** Says why the last release cannot be built, or returns null. */
export async function whyNoLastRelease(): Promise<string | null> {
  const { commit, given } = LAST_RELEASE;
  if (given !== undefined) return null;
  return run("git", ["cat-file", "-e", `${commit}^{commit}`], { cwd: repository }).then(
    () => null,
    () => `this checkout does not have the last release's commit ${commit}`,
  );
}

/** Builds the last release from the repository's history. It is kept in the temporary directory for the next run. `EARLIER_BUILD` names a
 * checkout of it that has been built already.
 * @param directory gets the client as one file: the tests' processes resolve packages to TypeScript sources, which Node cannot load */
export async function lastRelease(directory: string): Promise<EarlierBuild> {
  const folder = await builtCheckout(LAST_RELEASE);
  const client = join(directory, "client.cjs");
  const entryPoints = [join(folder, "packages/client/dist/index.cjs")];
  await bundle({ bundle: true, platform: "node", external: withoutPlugins.external, entryPoints, outfile: client });
  return { launcher: await earlierLauncher(LAST_RELEASE), client: createRequire(client)(client) as EarlierBuild["client"] };
}

/** The launcher of an earlier build's `ottla` command. */
export async function earlierLauncher(revision: Revision): Promise<string> {
  return join(await builtCheckout(revision), "packages/cli/bin/ottla.cjs");
}

async function builtCheckout({ commit, given }: Revision): Promise<string> {
  const folder = given ?? join(tmpdir(), `ottla-build-${commit}`);
  if (!existsSync(folder)) await build(commit, folder);
  return folder;
}

async function build(commit: string, folder: string): Promise<void> {
  const unfinished = await mkdtemp(`${folder}-`);
  const options = { cwd: unfinished, timeout: 240_000, maxBuffer: 64 << 20 };
  try {
    await run("git", ["archive", "--output", join(unfinished, "build.tar"), commit], { cwd: repository });
    await run("tar", ["-xf", "build.tar"], options);
    await run("npm", ["ci", "--prefer-offline", "--no-audit", "--no-fund"], options);
    await run("npm", ["run", "build"], options);
    await rename(unfinished, folder);
  } finally {
    await rm(unfinished, { recursive: true, force: true });
  }
}
