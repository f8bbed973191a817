import { randomUUID } from "node:crypto";
import fs from "node:fs";
import path from "node:path";
import { pathToFileURL } from "node:url";
import { nodeClock } from "@ottla/runtime";
import { expect, test } from "vitest";
import { listed, objectStoreContract } from "../../contract/object-store-contract.ts";
import { temporaryDirectory } from "../../contract/temporary-directory.ts";
import { nodeHost } from "../node-host.ts";
import { nodeObjectStores } from "./node-object-stores.ts";

const { signal } = new AbortController();
const root = temporaryDirectory();
const stores = nodeObjectStores({ disk: nodeHost().disk, clock: nodeClock, environment: {} });
const newDirectory = (): string => path.join(root, randomUUID(), "my backups");

objectStoreContract("a directory", () => stores.open(pathToFileURL(newDirectory()).href), 205);

test("a plain path names the same store, whose files other users cannot read", async () => {
  const directory = newDirectory();
  await stores.open(directory).put("a/b", [Buffer.from("x")], signal);
  expect(await listed(stores.open(pathToFileURL(directory).href))).toEqual([{ key: "a/b", sizeBytes: 1 }]);
  if (process.platform !== "win32")
    for (const name of ["", "a", "a/b"]) expect(fs.statSync(path.join(directory, name)).mode & 0o007).toBe(0);
});

test("a folder sorts as its keys do, and foreign files are left out", async () => {
  const directory = newDirectory();
  const store = stores.open(directory);
  for (const key of ["a/b", "a-b", "a0"]) await store.put(key, [], signal);
  fs.writeFileSync(path.join(directory, "a", ".nfs0001"), "");
  expect((await listed(store)).map(({ key }) => key)).toEqual(["a-b", "a/b", "a0"]);
});

test("empty folders and abandoned uploads are removed", async () => {
  const directory = newDirectory();
  const uploads = path.join(directory, ".uploads");
  fs.mkdirSync(uploads, { recursive: true });
  for (const name of ["abandoned", "running"]) fs.writeFileSync(path.join(uploads, name), "half");
  fs.utimesSync(path.join(uploads, "abandoned"), 1000, 1000);
  const store = stores.open(directory);
  await store.put("a/b/c", [], signal);
  await store.remove(["a/b/c"], signal);
  expect(fs.readdirSync(directory, { recursive: true })).toEqual([".uploads", path.join(".uploads", "running")]);
});

test("uploads succeed while their folder is being removed", async () => {
  const store = stores.open(newDirectory());
  for (let at = 0; at < 30; at++) await Promise.all([store.put(`a/b/${at}`, [], signal), store.remove([`a/b/${at - 1}`], signal)]);
  expect(await listed(store)).toEqual([{ key: "a/b/29", sizeBytes: 0 }]);
});

test("a directory that disappears, as when it is unmounted, is neither created again nor taken for empty", async () => {
  const directory = newDirectory();
  const store = stores.open(directory);
  await store.put("a", [], signal);
  fs.rmSync(directory, { recursive: true });
  const unmounted = { kind: "unavailable", message: expect.stringContaining("is mounted") };
  await expect(store.put("b", [], signal)).rejects.toMatchObject(unmounted);
  await expect(store.get("a", null, signal)).rejects.toMatchObject(unmounted);
  await expect(listed(store)).rejects.toMatchObject({ ...unmounted, isStoreGone: true });
  expect(fs.existsSync(directory)).toBe(false);
});

// On Windows the file would not be sparse.
test.skipIf(process.platform === "win32")("a file that is too large for an object is refused", async () => {
  const directory = newDirectory();
  const store = stores.open(directory);
  await store.put("a", [], signal);
  fs.truncateSync(path.join(directory, "a"), 3 * 2 ** 30);
  await expect(store.get("a", null, signal)).rejects.toMatchObject({ kind: "refused", message: expect.stringContaining("the limit is") });
});

test("a file in the place of the directory is refused", async () => {
  const file = path.join(root, "file");
  fs.writeFileSync(file, "");
  await expect(stores.open(file).put("a", [], signal)).rejects.toThrow(`Cannot write a in ${file}`);
});
