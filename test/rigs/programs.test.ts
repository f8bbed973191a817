import { expect, test } from "vitest";
import { temporaryDirectory } from "../command/ottla.ts";
import { Programs } from "./programs.ts";

test("a program that fails ends a wait with its last lines", async () => {
  await using directory = await temporaryDirectory();
  await using programs = new Programs(directory.path);
  const script = "for (let line = 1; line <= 100; line++) console.error(`line ${line}`); process.exitCode = 3";
  programs.spawn(process.execPath, { name: "failing", args: ["-e", script], onExit: "fail" });
  await expect(programs.until("nothing", () => false)).rejects.toThrow(/^failing ended with status 3: .*\nfailing: line 91\n[^]*line 100$/);
});

test("a wait that times out shows what the running programs have printed", async () => {
  await using directory = await temporaryDirectory();
  await using programs = new Programs(directory.path);
  const args = ["-e", "console.log('stuck'); setInterval(() => {}, 1000)"];
  await new Promise((onLine) => programs.spawn(process.execPath, { name: "copier", args, onExit: "fail", onLine }));
  await expect(programs.until("the copy", () => false, 0)).rejects.toThrow("in vain for the copy\ncopier: stuck");
});

test("a program that could not start has no pid to signal", async () => {
  await using directory = await temporaryDirectory();
  await using programs = new Programs(directory.path);
  const program = programs.spawn("./missing", { name: "missing", args: [], onExit: "fail" });
  await expect(programs.until("nothing", () => false)).rejects.toThrow("ENOENT");
  expect(() => program.pid).toThrow("missing has not started");
});
