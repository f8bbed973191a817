import { memoryHost, nodeHost, silentLogger, type Logger } from "@ottla/host";
import { expect, test } from "vitest";
import { DataDirectory } from "./data-directory.ts";

const at = "/data";
const file = `${at}/meta.properties`;
const copy = `${file}.copy`;
type Disk = ReturnType<typeof memoryHost>["disk"];

const open = (disk: Disk, nodeId: number, logger: Logger = silentLogger): Promise<DataDirectory> =>
  DataDirectory.open(disk, at, nodeId, logger);

async function write(disk: Disk, bytes: string | Uint8Array, path = file): Promise<void> {
  await disk.makeDirectory(at);
  const opened = await disk.open(path, "create");
  await opened.truncate(0);
  await opened.write([typeof bytes === "string" ? new TextEncoder().encode(bytes) : bytes], 0);
  await opened.close();
}

async function read(disk: Disk, path: string): Promise<Uint8Array> {
  const opened = await disk.open(path, "read");
  const bytes = new Uint8Array(await opened.size());
  await opened.read(bytes, 0);
  await opened.close();
  return bytes;
}

async function used(disk: Disk): Promise<void> {
  await using directory = await open(disk, 7);
  await directory.join("cluster-a");
}

test("a directory remembers its node and its cluster", async () => {
  const { disk } = memoryHost();
  await used(disk);
  await using again = await open(disk, 7);
  await again.join("cluster-a");
  await expect(again.join("cluster-b")).rejects.toThrow("belongs to cluster cluster-a, this is cluster cluster-b; set another data.dir");
});

test("another node's directory is refused with both numbers and the setting, and can be opened by its own afterwards", async () => {
  const { disk } = memoryHost();
  await used(disk);
  await expect(open(disk, 8)).rejects.toThrow("it belongs to node 7, this is node 8; set node.id=7 or another data.dir");
  await using own = await open(disk, 7);
  expect(own.path).toBe(at);
});

test("a directory in use is refused", async () => {
  const { disk } = memoryHost();
  await using _first = await open(disk, 1);
  await expect(open(disk, 1)).rejects.toThrow("Cannot use data directory /data");
});

test("a path at which no directory can be made is refused with the reason", async () => {
  const { disk } = nodeHost();
  const here = import.meta.filename;
  const opened = (path: string): Promise<DataDirectory> => DataDirectory.open(disk, path, 1, silentLogger);
  await expect(opened(here)).rejects.toThrow(`Cannot use data directory ${here}: it is a file; set another data.dir`);
  await expect(opened(`${here}/data`)).rejects.toThrow("a part of its path is a file; set another data.dir");
  if (process.platform === "linux") await expect(opened("/proc/ottla")).rejects.toThrow("no directory can be created there");
});

test("on a full disk the advice is to free space", async () => {
  for (const operation of ["lock", "write"] as const) {
    const { disk } = memoryHost();
    disk.failNext(operation, "ENOSPC");
    await expect(open(disk, 1)).rejects.toThrow(
      "Cannot use data directory /data: ENOSPC; its disk is full: free some space there or set another data.dir",
    );
  }
});

test("on a disk that has failed the advice is not to change rights", async () => {
  const { disk } = memoryHost();
  disk.failNext("lock", "EIO");
  await expect(open(disk, 1)).rejects.toThrow("Cannot use data directory /data: EIO; its disk has failed");
});

test("a newer format is refused by its number, whichever copy has it", async () => {
  for (const path of [file, copy]) {
    const { disk } = memoryHost();
    await used(disk);
    await write(disk, "version=2\nnode.id=7\n", path);
    await expect(open(disk, 7)).rejects.toThrow("its format is version 2, this Ottla reads up to 1");
  }
});

test.each([
  "",
  "version=1\n",
  "version=one\nnode.id=1\n",
  "version=1\nnode.id=x\n",
  "version=1\nnode.id=\n",
  "version=1\nnode.id=1\ncrc=00000000\n",
])("when both copies of meta.properties are damaged, opening fails and names both files: %j", async (text) => {
  const { disk } = memoryHost();
  await write(disk, text);
  await expect(open(disk, 1)).rejects.toThrow("Cannot read /data/meta.properties and /data/meta.properties.copy: both are damaged");
});

test("a hand-written meta.properties without a checksum is accepted", async () => {
  const { disk } = memoryHost();
  await write(disk, "# after the fire\nversion=1\nnode.id=7\ncluster.id=cluster-a\n");
  await using directory = await open(disk, 7);
  expect(directory.clusterId).toBe("cluster-a");
});

test.each([file, copy])("any flipped bit in %s is repaired from the other copy", { tags: "slow" }, async (path) => {
  const { disk } = memoryHost();
  await used(disk);
  const whole = await read(disk, path);
  for (let bit = 0; bit < whole.length * 8; bit += 1) {
    const flipped = whole.slice();
    flipped[bit >> 3] = (flipped[bit >> 3] ?? 0) ^ (1 << (bit & 7));
    await write(disk, flipped, path);
    await using directory = await open(disk, 7);
    expect(directory.clusterId, `bit ${bit}`).toBe("cluster-a");
  }
  await write(
    disk,
    whole.map((byte) => byte ^ 1),
    path,
  );
  const told: string[] = [];
  await (await open(disk, 7, { ...silentLogger, warn: (_: object, text: string) => told.push(text) }))[Symbol.asyncDispose]();
  expect(told).toEqual([`${path} is damaged; the node has repaired the file from its second copy`]);
  expect(await read(disk, path)).toEqual(whole);
});

test.each([file, copy])("a missing %s is restored from the other copy", async (path) => {
  const { disk } = memoryHost();
  await used(disk);
  const whole = await read(disk, path);
  await disk.remove(path);
  await using directory = await open(disk, 7);
  expect(directory.clusterId).toBe("cluster-a");
  expect(await read(disk, path)).toEqual(whole);
});

test("after a power failure between writing meta.properties and its copy, meta.properties wins and the copy is updated", async () => {
  const { disk } = memoryHost();
  await (await open(disk, 7))[Symbol.asyncDispose]();
  const before = await read(disk, copy);
  await used(disk);
  await write(disk, before, copy);
  await using directory = await open(disk, 7);
  expect(directory.clusterId).toBe("cluster-a");
  expect(await read(disk, copy)).toEqual(await read(disk, file));
});
