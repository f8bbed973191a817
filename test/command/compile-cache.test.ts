// The command runs the compiled code that it finds in its cache, so nobody but its own user may be able to write there.
import { execFile } from "node:child_process";
import { chmod, chown, mkdir, readdir, stat, symlink, truncate, writeFile } from "node:fs/promises";
import { join, relative } from "node:path";
import { promisify } from "node:util";
import { version } from "@ottla/protocol";
import { expect, test } from "vitest";
import { command } from "../rigs/node-process.ts";
import { temporaryDirectory } from "./ottla.ts";

const uid = process.getuid?.();
const OTHER_USER = 4321;
const cacheName = `ottla-compile-cache-${uid}`;
const onPosix = { tags: "slow", skip: uid === undefined };

/** Runs the command, which must work whatever it finds in the temporary directory, and returns the files that are there afterwards. */
async function filesAfterRun(temporary: string): Promise<string[]> {
  const output = await promisify(execFile)(process.execPath, [command, "--version"], { env: { TMPDIR: temporary } });
  expect(output).toEqual({ stdout: `${version}\n`, stderr: "" });
  const entries = await readdir(temporary, { recursive: true, withFileTypes: true });
  return entries.filter((entry) => entry.isFile()).map(({ parentPath, name }) => relative(temporary, join(parentPath, name)));
}

async function makeShared(directory: string): Promise<void> {
  await mkdir(directory);
  await chmod(directory, 0o777);
}

test("the cache is in a private directory, not in the one that Node.js shares among all users", onPosix, async () => {
  await using temporary = await temporaryDirectory();
  await makeShared(join(temporary.path, "node-compile-cache"));
  const files = await filesAfterRun(temporary.path);
  expect(new Set(files.map((file) => file.split("/")[0]))).toEqual(new Set([cacheName]));
  expect((await stat(join(temporary.path, cacheName))).mode & 0o777).toBe(0o700);
});

test("the command runs without a cache if others can write to the cache's directory", onPosix, async () => {
  await using temporary = await temporaryDirectory();
  await makeShared(join(temporary.path, cacheName));
  expect(await filesAfterRun(temporary.path)).toEqual([]);
});

test("the command runs without a cache if a link has the name of the cache's directory", onPosix, async () => {
  await using temporary = await temporaryDirectory();
  await mkdir(join(temporary.path, "elsewhere"), { mode: 0o700 });
  await symlink("elsewhere", join(temporary.path, cacheName));
  expect(await filesAfterRun(temporary.path)).toEqual([]);
});

test("the command runs without a cache if a file has the name of the cache's directory", onPosix, async () => {
  await using temporary = await temporaryDirectory();
  await writeFile(join(temporary.path, cacheName), "", { mode: 0o600 });
  expect(await filesAfterRun(temporary.path)).toEqual([cacheName]);
});

// Only root can give a directory away.
test.for([
  ["the cache's directory", cacheName],
  ["the temporary directory, as after sudo -E", "."],
] as const)("root runs without a cache if another user owns %s", { tags: "slow", skip: uid !== 0 }, async ([, owned]) => {
  await using temporary = await temporaryDirectory();
  await mkdir(join(temporary.path, cacheName), { mode: 0o700 });
  await chown(join(temporary.path, owned), OTHER_USER, OTHER_USER);
  expect(await filesAfterRun(temporary.path)).toEqual([]);
});

test("the command replaces a damaged cache", onPosix, async () => {
  await using temporary = await temporaryDirectory();
  const files = await filesAfterRun(temporary.path);
  expect(files).not.toEqual([]);
  for (const file of files) await truncate(join(temporary.path, file), 100);
  expect(await filesAfterRun(temporary.path)).toEqual(files);
  for (const file of files) expect((await stat(join(temporary.path, file))).size).toBeGreaterThan(100);
});
