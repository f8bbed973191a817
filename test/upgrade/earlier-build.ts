import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { mkdtemp, rename, rm } from "node:fs/promises";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { build as bundle } from "esbuild";
import { bundled } from "../../scripts/support/bundle-command.ts";

const run = promisify(execFile);
const repository = join(dirname(fileURLToPath(import.meta.url)), "../..");

interface Revision {
  readonly commit: string;
  /** A checkout of the commit that has been built already. */
  readonly given: string | undefined;
}

/** The build whose nodes are upgraded. */
const FIRST: Revision = { commit: "fdf1866", given: process.env["EARLIER_BUILD"] };
/** A build of metadata.version 9, which does not know the write journal. */
export const BEFORE_JOURNAL: Revision = { commit: "839a8edb", given: process.env["BUILD_BEFORE_JOURNAL"] };

export interface EarlierBuild {
  /** Starts its `ottla` command. */
  readonly launcher: string;
  readonly client: typeof import("@ottla/client");
}

/** Says why the earlier build cannot be made, or returns null. */
export async function whyNoEarlierBuild({ commit, given }: Revision = FIRST): Promise<string | null> {
  if (given !== undefined) return null;
  return run("git", ["cat-file", "-e", `${commit}^{commit}`], { cwd: repository }).then(
    () => null,
    () => `this checkout does not have the earlier build's commit ${commit}`,
  );
}

/** Makes the earlier build from the repository's history. It is kept in the temporary directory for the next run. `EARLIER_BUILD` names a
 * checkout of it that has been built already.
 * @param directory gets the client as one file: the tests' processes resolve packages to TypeScript sources, which Node cannot load */
export async function earlierBuild(directory: string): Promise<EarlierBuild> {
  const folder = await builtCheckout(FIRST);
  const client = join(directory, "client.cjs");
  // The earlier client names an add-on for zstd, which it does not load on a Node.js that has zstd.
  const external = [...bundled.external, "@mongodb-js/zstd"];
  await bundle({ ...bundled, external, entryPoints: [join(folder, "packages/client/src/index.ts")], outfile: client });
  return { launcher: await earlierLauncher(FIRST), client: createRequire(client)(client) as EarlierBuild["client"] };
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
    // What `npm run build` does after it has compiled the packages, which the command does not need.
    await run("npx", ["tsx", "--conditions=ottla-source", "scripts/build.ts"], options);
    await rename(unfinished, folder);
  } finally {
    await rm(unfinished, { recursive: true, force: true });
  }
}
