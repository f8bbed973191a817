import { execFile } from "node:child_process";
import { readdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { NodeProcess } from "../rigs/node-process.ts";
import { ottla, temporaryDirectory } from "./ottla.ts";

test("help names every command", async () => {
  const { code, stdout } = await ottla(["--help"]);
  expect(code).toBe(0);
  for (const name of [
    "start",
    "topic",
    "produce",
    "consume",
    "group",
    "offsets",
    "cluster",
    "config",
    "feature",
    "bench",
    "recover",
    "completion",
  ])
    expect(stdout).toContain(`  ${name}`);
});

test("help lists every command under a task", async () => {
  const { stdout } = await ottla(["--help"]);
  const group = stdout.split("\n\n").find((text) => text.startsWith("Backup and recovery:"));
  expect(group?.match(/(?<=^ {2})\w+/gm)).toEqual(["backup", "restore", "recover"]);
  expect(stdout).not.toContain("Commands:");
  expect((await ottla(["topic", "--help"])).stdout).not.toContain("Setup and help:");
});

test.each([
  ["recover", "restore"],
  ["offsets", "group"],
])("the help of %s and of %s point to each other", async (one, other) => {
  expect((await ottla([one, "--help"])).stdout).toContain(`see \`ottla ${other}\``);
  expect((await ottla(["help", other])).stdout).toContain(`see \`ottla ${one}\``);
});

test("cluster start --port names --base-port", async () => {
  // With no nodes, the command ends before it opens a port.
  const { stderr } = await ottla(["cluster", "start", "--port", "26092", "--nodes", "0"]);
  expect(stderr).toContain("--port has no effect; choose the cluster's ports with --base-port");
});

test.each([
  ["cluster status", ["STATE", "BEHIND", "DISK FREE", "below-min-isr"]],
  ["group describe", ["COMMITTED", "LAG", "BEHIND"]],
  ["topic describe", ["EPOCH", "IN SYNC", "ELIGIBLE", "START, END"]],
])("the help of %s explains its columns", async (line, columns) => {
  const { stdout } = await ottla([...line.split(" "), "--help"]);
  for (const column of columns) expect(stdout).toContain(`\n  ${column} `);
});

test("settings are listed with their defaults and a file is checked by line", async () => {
  expect((await ottla(["config", "list"])).stdout).toContain("log.segment.bytes=1073741824\n");
  await using directory = await temporaryDirectory();
  const file = join(directory.path, "node.properties");
  await writeFile(file, "# mine\nlog.segment.bytes=1\n");
  expect(await ottla(["config", "check", file])).toMatchObject({ code: 2, stderr: expect.stringMatching(/log\.segment\.bytes.*1/) });
  await writeFile(file, "log.segment.bytes=2048\n");
  expect(await ottla(["config", "check", file])).toMatchObject({
    code: 0,
    stdout: expect.stringMatching(/log\.segment\.bytes +2048 +file/),
  });
});

test.each(["bash", "zsh", "fish"])("completion for %s knows the commands", async (shell) => {
  const { code, stdout } = await ottla(["completion", shell]);
  expect(code).toBe(0);
  expect(stdout).toContain("validate-only");
});

test("addresses that refuse connections are named at once, and again in the error that ends the command", async () => {
  const { code, stderr } = await ottla(["topic", "list", "-b", "127.0.0.1:1", "-b", "127.0.0.1:2"]);
  expect(code).toBe(1);
  expect(stderr.split("\n")).toEqual([
    expect.stringMatching(/^Cannot connect to 127\.0\.0\.1:1: .*; Cannot connect to 127\.0\.0\.1:2: .*\. Trying again for 5 s$/),
    expect.stringMatching(
      /^ottla: No broker can be reached within 5000 ms: .*127\.0\.0\.1:1: it refuses connections.*127\.0\.0\.1:2: it refuses/,
    ),
    "",
  ]);
});

test("completion in bash offers commands, subcommands, options and choices", async () => {
  await using directory = await temporaryDirectory();
  const script = join(directory.path, "completion.bash");
  await writeFile(script, (await ottla(["completion", "bash"])).stdout);
  const offered = async (...typed: string[]): Promise<string> => {
    const words = typed.map((word) => `"${word}"`).join(" ");
    const { stdout } = await promisify(execFile)("bash", [
      "-c",
      `source "${script}"; COMP_WORDS=(ottla ${words}); COMP_CWORD=${typed.length}; _ottla; echo "\${COMPREPLY[*]}"`,
    ]);
    return stdout.trim();
  };
  expect(await offered("to")).toBe("topic");
  expect(await offered("topic", "cr")).toBe("create");
  expect(await offered("topic", "create", "orders", "--part")).toBe("--partitions");
  expect(await offered("consume", "orders", "--fo")).toBe("--follow --format");
  expect(await offered("completion", "z")).toBe("zsh");
});

/** The output of a shell; null if it is not installed. */
async function inShell(shell: string, args: readonly string[]): Promise<string | null> {
  try {
    return (await promisify(execFile)(shell, args)).stdout;
  } catch (error) {
    if (error instanceof Error && "code" in error && error.code === "ENOENT") return null;
    throw error;
  }
}

test("completion in zsh offers commands, subcommands, options and choices", async ({ skip }) => {
  await using directory = await temporaryDirectory();
  const script = join(directory.path, "completion.zsh");
  await writeFile(script, (await ottla(["completion", "zsh"])).stdout);
  const offered = async (...typed: string[]): Promise<string> => {
    const words = typed.map((word) => `"${word}"`).join(" ");
    const call = `COMP_WORDS=(ottla ${words}); COMP_CWORD=${typed.length}; setopt localoptions ksharrays shwordsplit; _ottla; print -- "\${COMPREPLY[*]}"`;
    const answer = await inShell("zsh", ["-f", "-c", `source "${script}"; f() { ${call} }; f`]);
    if (answer === null) skip("zsh is not installed (Debian: zsh)");
    // zsh itself leaves out what does not begin with the typed word.
    const last = typed.at(-1) ?? "";
    return (answer ?? "")
      .trim()
      .split(" ")
      .filter((word) => word.startsWith(last))
      .join(" ");
  };
  expect(await offered("to")).toBe("topic");
  expect(await offered("topic", "cr")).toBe("create");
  expect(await offered("topic", "create", "orders", "--part")).toBe("--partitions");
  expect(await offered("completion", "f")).toBe("fish");
});

test("completion in fish offers commands, subcommands, options and choices", async ({ skip }) => {
  await using directory = await temporaryDirectory();
  const script = join(directory.path, "ottla.fish");
  await writeFile(script, (await ottla(["completion", "fish"])).stdout);
  const offered = async (line: string): Promise<string[]> => {
    const answer = await inShell("fish", ["--no-config", "-c", `source "${script}"; complete --do-complete "${line}"`]);
    if (answer === null) skip("fish is not installed (Debian: fish)");
    return (answer ?? "").split("\n").flatMap((one) => (one === "" ? [] : [one.split("\t")[0] ?? ""]));
  };
  expect(await offered("ottla to")).toEqual(["topic"]);
  expect(await offered("ottla topic cr")).toEqual(["create"]);
  expect(await offered("ottla topic create orders --part")).toEqual(["--partitions"]);
  expect(await offered("ottla completion f")).toEqual(["fish"]);
});

test("recover creates nothing in a directory that is not a data directory, and says what it needs", async () => {
  await using directory = await temporaryDirectory();
  const outcome = await ottla(["recover", "--data-dir", directory.path]);
  expect(outcome).toMatchObject({ code: 1, stderr: expect.stringContaining(`${directory.path}: it is not the data directory`) });
  expect(await readdir(directory.path)).toEqual([]);
});

test("recover keeps the marker of a clean shutdown", async () => {
  await using directory = await temporaryDirectory();
  const dataDir = join(directory.path, "data");
  await using node = await NodeProcess.start({ dataDir, settings: { "grpc.listeners": "127.0.0.1:0" } });
  expect(await ottla(["recover", "--data-dir", dataDir])).toMatchObject({
    code: 1,
    stderr: expect.stringContaining("stop that process first"),
  });
  await node.stop();
  const before = await readdir(join(dataDir, "log"));
  expect(await ottla(["recover", "--data-dir", dataDir])).toMatchObject({
    code: 0,
    stdout: "",
    stderr: `Nothing is damaged in ${dataDir}\n`,
  });
  expect(await readdir(join(dataDir, "log"))).toEqual(before);
});
