import { execFileSync } from "node:child_process";
import { lookup } from "node:dns/promises";
import fs from "node:fs";
import { mkdtemp, readFile } from "node:fs/promises";
import type { DiskFile } from "@ottla/runtime";
import { expect, onTestFinished, test, vi } from "vitest";
import { temporaryDirectory } from "../../contract/temporary-directory.ts";
import { NodeDisk } from "./node-disk.ts";

const root = temporaryDirectory();
const write = (file: DiskFile, text = "x"): Promise<void> => file.write([Buffer.from(text)], 0);

/** Files on a disk that has just written. Time stands still, except for `pass`. */
async function busyDisk(count = 1) {
  const time = { nowMs: 0, idleMs: 0 };
  vi.spyOn(performance, "now").mockImplementation(() => time.nowMs);
  vi.spyOn(performance, "nodeTiming", "get").mockImplementation(() => ({ idleTime: time.idleMs }) as typeof performance.nodeTiming);
  const [disk, directory] = [new NodeDisk(), await mkdtemp(`${root}/`)];
  const files = await Promise.all(Array.from({ length: count }, (_, at) => disk.open(`${directory}/${at}`, "create")));
  const file = files[0] ?? expect.fail("no file");
  await write(file);
  const blocking = (["writeSync", "writevSync", "readSync", "openSync", "fstatSync", "closeSync"] as const).map((name) =>
    vi.spyOn(fs, name),
  );
  onTestFinished(async () => {
    vi.restoreAllMocks();
    await Promise.all(files.map((each) => each.close()));
  });
  return {
    disk,
    directory,
    file,
    files,
    blockingCalls: (): number => blocking.reduce((sum, spy) => sum + spy.mock.calls.length, 0),
    pass(ms: number, loop: "idle" | "busy" = "idle"): void {
      time.nowMs += ms;
      if (loop === "idle") time.idleMs += ms;
    },
  };
}

/** Holds back the calls of a function of `fs`. Returns a function that lets them continue. */
function hang(name: "fdatasync" | "writev"): () => void {
  const original = fs[name] as (...args: unknown[]) => void;
  const held: unknown[][] = [];
  const spy = vi.spyOn(fs, name).mockImplementation((...args: unknown[]) => void held.push(args));
  const resume = (): void => {
    spy.mockRestore();
    for (const args of held.splice(0)) original(...args);
  };
  onTestFinished(resume);
  return resume;
}

test("nothing blocks the event loop while a sync hangs, although writes still succeed", async () => {
  const { disk, file, pass, blockingCalls } = await busyDisk();
  const resume = hang("fdatasync");
  const synced = file.sync();
  pass(1000);
  for (const text of ["a", "b", "c"]) await write(file, text);
  await file.read(Buffer.alloc(1), 0);
  await (await disk.open(file.path, "write")).close();
  expect(blockingCalls()).toBe(0);
  resume();
  await synced;
  await write(file);
  expect(blockingCalls()).toBe(1);
});

test("after a pause, no write blocks the event loop until the disk has answered one", async () => {
  const { files, pass, blockingCalls } = await busyDisk(10);
  pass(100);
  const resume = hang("writev");
  const written = Promise.all(files.map((file) => write(file)));
  await new Promise(setImmediate);
  expect(blockingCalls()).toBe(0);
  resume();
  await written;
  expect(blockingCalls()).toBe(9);
});

test("a long turn of the event loop does not send writes to the thread pool", async () => {
  const { file, pass, blockingCalls } = await busyDisk();
  const synced = file.sync();
  pass(100, "busy");
  await Promise.all([write(file), synced]);
  expect(blockingCalls()).toBe(1);
});

test("a write does not overtake an earlier one of the same bytes", async () => {
  const { file, pass } = await busyDisk();
  pass(100);
  const resume = hang("writev");
  const earlier = write(file, "old");
  await file.sync();
  const later = write(file, "new");
  resume();
  await Promise.all([earlier, later]);
  expect(await readFile(file.path, "utf8")).toBe("new");
});

test.skipIf(process.platform === "win32")("writes that hang leave a thread for resolving host names", async () => {
  const { directory, files } = await busyDisk(40);
  // Opening a pipe that has no writer holds a thread of the pool, as a write on a hung disk does.
  const pipe = `${directory}/pipe`;
  execFileSync("mkfifo", [pipe]);
  const large = Buffer.alloc(5 << 20);
  const writev = vi.spyOn(fs, "writev").mockImplementation((...args: unknown[]) => {
    const done = args.at(-1) as (error: null, bytes: number) => void;
    fs.open(pipe, "r", (_error, fd) => fs.close(fd, () => done(null, large.length)));
  });
  const written = Promise.all(files.map((file) => file.write([large], 0)));
  onTestFinished(async () => {
    const writer = fs.openSync(pipe, "r+");
    await written;
    fs.closeSync(writer);
  });
  await expect(lookup("localhost", { family: 4 })).resolves.toMatchObject({ address: "127.0.0.1" });
  expect(writev).toHaveBeenCalled();
});
