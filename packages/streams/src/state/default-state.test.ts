import { chmod, mkdir, mkdtemp, readdir, rm, stat, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { nodeHost } from "@ottla/host";
import { afterEach, expect, test, vi } from "vitest";
import { openDefaultState, stateRootCandidates } from "./default-state.ts";
import { LevelState } from "./level-state.ts";

const host = nodeHost();
const open = () => openDefaultState({ host, program: "sales", newName: "new", onDamaged: () => {} });

afterEach(() => vi.unstubAllEnvs());

/** A machine with a home and a directory for temporary files of its own. */
async function machine() {
  const root = await mkdtemp(join(tmpdir(), "ottla-default-"));
  const [home, temporary] = [join(root, "home"), join(root, "tmp")];
  await mkdir(temporary);
  // macOS ignores XDG_STATE_HOME.
  vi.stubEnv("HOME", home);
  vi.stubEnv("XDG_STATE_HOME", undefined);
  vi.stubEnv("SUDO_UID", undefined);
  vi.stubEnv("TMPDIR", temporary);
  return { home, temporary, [Symbol.asyncDispose]: () => rm(root, { recursive: true }) };
}

test("state is kept in a directory of the user that nobody else can open", async () => {
  await using rig = await machine();
  await using _ = await open();
  const [root = ""] = stateRootCandidates(process.platform, process.env);
  expect(root).toContain(rig.home);
  expect(await readdir(root)).toEqual(["sales"]);
  expect((await stat(root)).mode & 0o777).toBe(0o700);
  expect(await readdir(rig.temporary)).toEqual([]);
});

test.each([
  ["is no directory", (home: string) => writeFile(home, "")],
  ["takes no directories", (home: string) => symlink("/proc", home)],
])("where the home %s, state is kept among temporary files, and only its user can open it", async (_home, prepare) => {
  await using rig = await machine();
  await prepare(rig.home);
  await using _ = await open();
  const [name = ""] = await readdir(rig.temporary);
  expect((await stat(join(rig.temporary, name))).mode & 0o777).toBe(0o700);
  expect(await readdir(join(rig.temporary, name))).toEqual(["sales"]);
});

test("in a directory that the user supplies, only the program's own folder is restricted, also one that an earlier run has left open", async () => {
  await using rig = await machine();
  const [left, fresh] = [join(rig.temporary, "left"), join(rig.temporary, "fresh")];
  await mkdir(left);
  for (const directory of [rig.temporary, left]) await chmod(directory, 0o755);
  for (const directory of [left, fresh]) await (await LevelState.open(host, directory, "new"))[Symbol.asyncDispose]();
  const modes = await Promise.all([rig.temporary, left, fresh].map(async (directory) => (await stat(directory)).mode & 0o777));
  expect(modes).toEqual([0o755, 0o700, 0o700]);
});

test("a state directory that another user has made first is not used", async () => {
  await using rig = await machine();
  await mkdir(join(rig.temporary, "sales"));
  using _ = vi.spyOn(process as { getuid(): number }, "getuid").mockReturnValue((await stat(rig.temporary)).uid + 1);
  await expect(LevelState.open(host, join(rig.temporary, "sales"), "new")).rejects.toThrow(/belongs to this user.*stateDirectory/);
  await expect(open()).rejects.toThrow(/belongs to this user.*stateDirectory/);
});

test("each system has its own place for state", () => {
  vi.stubEnv("HOME", "/home/ann");
  vi.stubEnv("SUDO_UID", undefined);
  const first = (platform: NodeJS.Platform, env: NodeJS.ProcessEnv = {}) => stateRootCandidates(platform, env)[0];
  expect(first("linux")).toBe("/home/ann/.local/state/ottla-streams");
  expect(first("linux", { XDG_STATE_HOME: "/var/ann" })).toBe("/var/ann/ottla-streams");
  expect(first("darwin")).toBe("/home/ann/Library/Application Support/ottla-streams");
  expect(first("win32", { LOCALAPPDATA: "/Users/ann/AppData/Local" })).toBe("/Users/ann/AppData/Local/ottla-streams");
});
