import { execFile } from "node:child_process";
import { cp, mkdtemp, readdir, readFile, rm, truncate, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { nodeHost } from "@ottla/host";
import { DamagedStateError } from "./damage.ts";
import { LevelState } from "./level-state.ts";
import type { Write } from "./store.ts";

const part = { store: "counts", partition: 0 };
const CHANGELOG = 1_500;
/** Up to there it is read before work on it begins. */
const RESTORED = 1_000;
/** How many bytes of each file are changed, one at a time. */
const FLIPS = 20 / Number(process.env["SWEEP_STRIDE"]);
const host = nodeHost();

/** Each offset of the changelog has a key of its own: small values, and large ones that stay in a file while they are restored. */
function changes(from: number, until: number): Write[] {
  return Array.from({ length: until - from }, (_, at) => ({
    key: Buffer.from(`key ${from + at}`),
    value: Buffer.from(`${from + at} ${"x".repeat((from + at) % 2 === 0 ? 10 : 400)}`),
  }));
}

async function writeState(directory: string): Promise<void> {
  const position = (offset: number) => ({ changelog: "c", offset, writtenMs: 1 });
  // What is in LevelDB's log when it is opened becomes a table.
  for (const [from, until] of [
    [0, RESTORED],
    [RESTORED, 1_200],
    [1_200, CHANGELOG],
  ] as const) {
    await using state = await LevelState.open(host, directory, "one");
    if (from === 0) await state.prepareRestore(part, position(0), RESTORED);
    for (let offset = from; offset < until; offset += 100)
      await state.write([{ ...part, writes: changes(offset, offset + 100), position: position(offset + 100) }]);
  }
}

/** Compares a state with the changelog up to its position.
 * @returns what is wrong in it, or the offset that it has come to */
async function readState(directory: string): Promise<number | string> {
  const told: string[] = [];
  await using state = await LevelState.open(host, directory, "two", (text) => told.push(text));
  const read = async (): Promise<number | string> => {
    const { offset, changelog } = state.positionOf(part) ?? { offset: 0, changelog: "" };
    if (changelog === "") return told.length === 0 ? "removed without a word" : 0;
    const { get, scan } = state.committedEntries(part);
    let count = 0;
    for await (const _ of scan(null, null)) count++;
    const isRight = changes(0, offset).every(
      ({ key, value }) => value !== null && Buffer.compare(get(key) ?? Buffer.alloc(0), value) === 0,
    );
    if (count !== offset || !isRight) return `${count} entries at offset ${offset}`;
    return offset;
  };
  try {
    return await read();
  } catch (error) {
    if (!(error instanceof DamagedStateError)) throw error;
    await state.rebuild();
    told.push(error.message);
    return await read();
  }
}

test("a state of which any file is missing, cut or changed never gives a wrong value", async () => {
  const directory = await mkdtemp(join(tmpdir(), "ottla-state-"));
  try {
    const [whole, damaged] = [join(directory, "whole"), join(directory, "damaged")];
    await writeState(whole);
    expect(await readState(whole)).toBe(CHANGELOG);
    const files = (await readdir(whole, { recursive: true, withFileTypes: true })).filter(
      (entry) => entry.isFile() && !entry.name.startsWith("LOG"), // LevelDB tells there what it does
    );
    expect(files.map(({ name }) => name)).toEqual(
      expect.arrayContaining([expect.stringMatching(/\.ldb$/), expect.stringMatching(/\.log$/), expect.stringMatching(/^restored-/)]),
    );
    const outcomes = new Map<string, number | string>();
    for (const { name, parentPath } of files) {
      const bytes = await readFile(join(parentPath, name));
      const file = join(damaged, parentPath.slice(whole.length), name);
      const flip = (at: number) => async () => {
        bytes.writeUInt8(bytes.readUInt8(at) ^ 16, at);
        await writeFile(file, bytes);
        bytes.writeUInt8(bytes.readUInt8(at) ^ 16, at);
      };
      const kinds: [string, () => Promise<void>][] = [["missing", () => rm(file)]];
      if (bytes.length > 0) kinds.push(["cut", () => truncate(file, bytes.length >> 1)], ["empty", () => truncate(file, 0)]);
      for (let count = 0; count < FLIPS && bytes.length > 0; count++) {
        const at = Math.floor(((count + 0.5) / FLIPS) * bytes.length);
        kinds.push([`changed at ${at}`, flip(at)]);
      }
      for (const [kind, damage] of kinds) {
        await rm(damaged, { recursive: true, force: true });
        await cp(whole, damaged, { recursive: true });
        await damage();
        outcomes.set(`${name} ${kind}`, await readState(damaged));
      }
    }
    expect([...outcomes].filter(([, outcome]) => typeof outcome === "string")).toEqual([]);
  } finally {
    await rm(directory, { recursive: true });
  }
});

test("two programs in one process have separate states, which no other process can open", async () => {
  const directory = await mkdtemp(join(tmpdir(), "ottla-state-"));
  try {
    await using one = await LevelState.open(host, directory, "one");
    await using two = await LevelState.open(host, directory, "two");
    expect([one.name, two.name]).toEqual(["one", "two"]);
    const open = `const { nodeHost } = await import("@ottla/host");
      const outcome = await nodeHost().stores.openCache(process.argv[1]).then(() => "opened", ({ code }) => code);
      process.stdout.write(outcome, () => process.exit());`;
    const source = ["--import", "tsx", "--conditions=ottla-source", "--input-type=module", "-e", open];
    const { stdout } = await promisify(execFile)(process.execPath, [...source, join(directory, "1")], { cwd: import.meta.dirname });
    expect(stdout).toBe("LEVEL_LOCKED");
  } finally {
    await rm(directory, { recursive: true });
  }
});
