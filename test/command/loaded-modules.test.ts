// A command starts quickly because it initializes only the modules that it needs. In the bundle each module is a function that has the
// module's path as its name, so V8's coverage shows which of them have run.
import { execFile } from "node:child_process";
import { mkdtempDisposable, readdir, readFile } from "node:fs/promises";
import type { Profiler } from "node:inspector";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { adminCommands } from "../../scripts/support/admin-commands.ts";
import { command, NodeProcess } from "../rigs/node-process.ts";

/** What only a node, or a command that works on its files, needs. */
const OF_A_NODE = /^packages\/(broker|controller|quorum|metadata|log|node|gateway|registry|testbed)\/|node-host\.ts$|^node_modules\/pino\//;
const OF_A_CLIENT = /^packages\/client\/src\/(ottla|admin\/admin)\.ts$|\/grpc\/generated\/|\/kafka\/messages\/|^node_modules\/@grpc\//;

/** Runs the command, which must succeed, and returns the scripts that it has loaded. */
async function scriptsOf(...args: string[]): Promise<Profiler.ScriptCoverage[]> {
  await using folder = await mkdtempDisposable(join(tmpdir(), "ottla-coverage-"));
  const env = { ...process.env, NODE_V8_COVERAGE: folder.path };
  await promisify(execFile)(process.execPath, [command, ...args], { env });
  const reports = await Promise.all((await readdir(folder.path)).map((file) => readFile(join(folder.path, file), "utf8")));
  return reports.flatMap((report) => (JSON.parse(report) as { result: Profiler.ScriptCoverage[] }).result);
}

/** Likewise, the paths of the modules that it has initialized. */
async function modulesOf(...args: string[]): Promise<string[]> {
  return (await scriptsOf(...args))
    .flatMap(({ functions }) => functions)
    .filter(({ functionName, ranges }) => /^(packages|node_modules)\//.test(functionName) && ranges[0]?.count !== 0)
    .map(({ functionName }) => functionName);
}

const matching = (modules: readonly string[], pattern: RegExp): string[] => modules.filter((path) => pattern.test(path));

test("the definitions of all commands, which `completion` loads, initialize neither a node nor a client", { tags: "slow" }, async () => {
  const modules = await modulesOf("completion", "bash");
  expect(modules).toContain("packages/cli/src/commands/recover.ts");
  expect(matching(modules, OF_A_NODE)).toEqual([]);
  expect(matching(modules, OF_A_CLIENT)).toEqual([]);
});

test("--help initializes no command", { tags: "slow" }, async () => {
  const modules = await modulesOf("--help");
  expect(modules).toContain("packages/cli/src/exit-codes.ts");
  expect(matching(modules, /\/commands\//)).toEqual([]);
  expect(matching(modules, OF_A_NODE)).toEqual([]);
});

test.each(adminCommands)("`%s` starts from the smaller bundle", { tags: "slow" }, async (name) => {
  const scripts = await scriptsOf(name, "--help");
  expect(scripts.flatMap(({ url }) => /\/bundle\/(admin|ottla)\.cjs$/.exec(url)?.[1] ?? [])).toEqual(["admin"]);
});

test("a client's command initializes no node, and no other command", { tags: "slow" }, async ({ onTestFinished }) => {
  const folder = await mkdtempDisposable(join(tmpdir(), "ottla-modules-"));
  onTestFinished(() => folder.remove());
  const node = await NodeProcess.start({ dataDir: folder.path, settings: { "grpc.listeners": "127.0.0.1:0" } });
  onTestFinished(async () => void (await node.stop()));
  for (const line of ["topic create orders", "topic list", "consume orders", "group list", "schedule list", "controller list"]) {
    const modules = await modulesOf(...line.split(" "), "--bootstrap", node.bootstrap.join(","));
    expect(modules, line).toContain("packages/client/src/ottla.ts");
    expect(matching(modules, OF_A_NODE), line).toEqual([]);
    expect(matching(modules, /\/commands\/(start|backup|schema|cert)\.ts$/), line).toEqual([]);
  }
});
