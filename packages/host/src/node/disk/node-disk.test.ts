import { execFileSync, spawn } from "node:child_process";
import { lookup } from "node:dns/promises";
import { once } from "node:events";
import fs from "node:fs";
import { mkdtemp, readdir, readFile, symlink, writeFile } from "node:fs/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import { diskContract } from "../../contract/disk-contract.ts";
import { temporaryDirectory } from "../../contract/temporary-directory.ts";
import { openFilesLimit } from "../node-host.ts";
import { NodeDisk } from "./node-disk.ts";

const root = temporaryDirectory();
const open = async (): Promise<{ disk: NodeDisk; directory: string }> => ({ disk: new NodeDisk(), directory: await mkdtemp(`${root}/`) });

diskContract("real", open);

test.skipIf(process.platform === "win32")("syncs that hang leave a thread for resolving host names", async () => {
  const { disk, directory } = await open();
  const files = await Promise.all(Array.from({ length: 40 }, (_, at) => disk.open(`${directory}/${at}`, "create")));
  // Opening a pipe that has no writer holds a thread of the pool, as a sync on a hung disk does.
  const pipe = `${directory}/pipe`;
  execFileSync("mkfifo", [pipe]);
  const hang = vi.spyOn(fs, "fdatasync").mockImplementation((_, done) => fs.open(pipe, "r", (_error, fd) => fs.close(fd, done)));
  const syncs = Promise.all(files.map((file) => file.sync()));
  onTestFinished(async () => {
    const writer = fs.openSync(pipe, "r+");
    await syncs;
    fs.closeSync(writer);
    hang.mockRestore();
    await Promise.all(files.map((file) => file.close()));
  });
  await expect(lookup("localhost", { family: 4 })).resolves.toMatchObject({ address: "127.0.0.1" });
  expect(hang).toHaveBeenCalled();
});

test("what is done in the background never holds up the event loop", async () => {
  const { disk, directory } = await open();
  const held = (["readSync", "writeSync", "writevSync"] as const).map((name) => vi.spyOn(fs, name));
  try {
    const file = await disk.open(`${directory}/file`, "create", { background: true });
    await file.write([Buffer.from("one "), Buffer.from("two")], 0);
    await file.write([Buffer.from("t")], 0);
    const read = Buffer.alloc(7);
    expect([await file.read(read, 0), String(read)]).toEqual([7, "tne two"]);
    await file.close();
    for (const call of held) expect(call).not.toHaveBeenCalled();
  } finally {
    for (const call of held) call.mockRestore();
  }
});

test("the limit of open files is the hard limit, or undefined without one", async () => {
  await writeFile(`${root}/limits`, "Max open files            1024                 4096                 files     \n");
  expect(openFilesLimit(`${root}/limits`)).toBe(4096);
  await writeFile(`${root}/limits`, "Max open files            1024                 unlimited            files     \n");
  expect(openFilesLimit(`${root}/limits`)).toBeUndefined();
});

test.runIf(process.platform === "linux")("without /proc, as on macOS, the limit of open files is found too", () => {
  expect(openFilesLimit("/no/such/file")).toBe(openFilesLimit());
});

test("of many processes that want the lock of a dead one, exactly one takes it over", async () => {
  const { disk, directory } = await open();
  const child = spawn(process.execPath, ["-e", ""]);
  await once(child, "exit");
  await writeFile(`${directory}/.lock`, `${child.pid} 1 some-boot`);
  const outcomes = await Promise.allSettled(Array.from({ length: 8 }, () => disk.lock(directory)));
  expect(outcomes.filter((outcome) => outcome.status === "fulfilled")).toHaveLength(1);
  for (const outcome of outcomes) if (outcome.status === "rejected") expect(outcome.reason).toMatchObject({ code: "EBUSY" });
  expect(await readdir(directory)).toEqual([".lock", ".lock-kernel"]);
  expect(await readFile(`${directory}/.lock`, "utf8")).toMatch(new RegExp(`^${process.pid}( |$)`));
});

test.skipIf(process.platform !== "linux")(
  "locking an unwritable directory reports a permission error, not a missing directory (Linux only: uses /sys)",
  async () => {
    await expect(new NodeDisk().lock("/sys")).rejects.toMatchObject({ code: expect.stringMatching(/^(EACCES|EPERM|EROFS)$/) });
  },
);

test("a lock file with the pid of a live process but another start time is taken over", async () => {
  const { disk, directory } = await open();
  await writeFile(`${directory}/.lock`, `${process.ppid} 12345 another-boot`);
  await (await disk.lock(directory)).release();
  expect(await readdir(directory)).toEqual([".lock-kernel"]);
});

test("an empty lock file, as a power failure leaves it, is taken over", async () => {
  const { disk, directory } = await open();
  await writeFile(`${directory}/.lock`, "");
  await (await disk.lock(directory)).release();
});

test("another process keeps its lock until it ends, and the error names it, also in another pid namespace", async () => {
  const { disk, directory } = await open();
  await (await disk.lock(directory)).release();
  const script = `new (require("level").Level)(process.argv[1]).open().then(() => console.log("locked")); process.stdin.resume()`;
  const other = spawn(process.execPath, ["-e", script, `${directory}/.lock-kernel`], { cwd: import.meta.dirname });
  await once(other.stdout, "data");
  await writeFile(`${directory}/.lock`, "999999991 1 b");
  await expect(disk.lock(directory)).rejects.toThrow("process 999999991 of another container or pid namespace holds it");
  await writeFile(`${directory}/.lock`, await lockOf(other.pid as number));
  await expect(disk.lock(directory)).rejects.toThrow(`process ${other.pid} holds it`);
  other.kill("SIGKILL");
  await once(other, "exit");
  await (await disk.lock(directory)).release();
});

test("after a crash the lock is free, even if another live process got the same pid", async () => {
  const { disk, directory } = await open();
  const held = await disk.lock(directory);
  await held.release();
  // This is the file that a crash leaves where there is no /proc: it holds only the pid.
  await writeFile(`${directory}/.lock`, `${process.ppid}`);
  await (await disk.lock(directory)).release();
});

test("a kernel lock works again after a power failure damaged its LevelDB store", async () => {
  const { disk, directory } = await open();
  await (await disk.lock(directory)).release();
  await writeFile(`${directory}/.lock-kernel/CURRENT`, "");
  await (await disk.lock(directory)).release();
});

test("a process cannot lock a directory twice through a symbolic link", async () => {
  const { disk, directory } = await open();
  await symlink(directory, `${directory}-too`);
  await using _ = { [Symbol.asyncDispose]: (await disk.lock(directory)).release };
  await expect(disk.lock(`${directory}-too`)).rejects.toThrow("this very process");
});

async function lockOf(pid: number): Promise<string> {
  if (process.platform !== "linux") return String(pid);
  const stat = await readFile(`/proc/${pid}/stat`, "utf8");
  const boot = await readFile("/proc/sys/kernel/random/boot_id", "utf8");
  return `${pid} ${stat.slice(stat.lastIndexOf(")") + 2).split(" ")[19]} ${boot.trim()}`;
}

test("makeDirectory fails with the operating system's error code when the directory cannot be created", async () => {
  const { disk, directory } = await open();
  await writeFile(`${directory}/file`, "");
  await expect(disk.makeDirectory(`${directory}/file`)).rejects.toMatchObject({ code: "EEXIST" });
  await expect(disk.makeDirectory(`${directory}/file/data`)).rejects.toMatchObject({ code: "ENOTDIR" });
  if (process.platform === "linux") await expect(disk.makeDirectory("/proc/ottla/data")).rejects.toMatchObject({ code: "ENOENT" });
});

test("an uncached read goes through the page cache if the system refuses it", async () => {
  const { disk, directory } = await open();
  await writeFile(`${directory}/file`, "content");
  // Under a limit on the address space, Node.js cannot reserve the memory for aligned reads.
  vi.stubGlobal("WebAssembly", {});
  const into = Buffer.alloc(4);
  const file = await disk.open(`${directory}/file`, "read", { uncached: true });
  const read = await file.read(into, 3).finally(() => vi.unstubAllGlobals());
  await file.close();
  expect([read, String(into)]).toEqual([4, "tent"]);
});

test("an uncached read returns the bytes at any position, also those that are not synced yet", async () => {
  const { disk, directory } = await open();
  const content = Buffer.alloc(2_500_001, "0123456789a");
  await writeFile(`${directory}/file`, content);
  const file = await disk.open(`${directory}/file`, "read", { uncached: true });
  for (const [position, length] of [
    [0, 1],
    [4095, 2],
    [7, 2_400_000],
    [2_499_990, 100],
    [2_500_001, 10],
    [9_000_000, 10],
  ] as const) {
    const into = Buffer.alloc(length);
    const read = await file.read(into, position);
    expect(into.subarray(0, read).equals(content.subarray(position, position + length)), `at ${position}`).toBe(true);
  }
  await file.close();
  await expect(disk.open(`${directory}/missing`, "read", { uncached: true })).rejects.toMatchObject({ code: "ENOENT" });
});
