import { execFile } from "node:child_process";
import { mkdir, readFile, symlink, writeFile } from "node:fs/promises";
import { delimiter, join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { build, type BuildOptions } from "esbuild";
import { expect, test } from "vitest";
import { examplesOf } from "../installed/examples.ts";
import {
  emptyFolder,
  expectTraces,
  expectWorkerToWork,
  runBundle,
  startNode,
  tracedProgram,
  workerProgram,
} from "./bundled-program.test.kit.ts";

const root = fileURLToPath(new URL("../..", import.meta.url));
const banner = { js: 'import { createRequire } from "node:module"; const require = createRequire(import.meta.url);' };

/** Bundles a program with the built packages. */
async function bundle(contents: string, name: string, options: BuildOptions): Promise<string> {
  const outfile = join(await emptyFolder(), name);
  const { warnings } = await build({
    stdin: { contents, resolveDir: import.meta.dirname },
    bundle: true,
    platform: "node",
    outfile,
    ...options,
  });
  expect(warnings).toEqual([]);
  return outfile;
}

test.each<[string, string, BuildOptions]>([
  ["CommonJS", "worker.cjs", {}],
  ["a minified ES module", "worker.mjs", { format: "esm", banner, minify: true }],
])("a worker that esbuild has bundled as %s uses all codecs and keeps its locks", async (_, name, options) => {
  await expectWorkerToWork(await bundle(workerProgram, name, options));
});

test("a program that esbuild has bundled with OpenTelemetry records spans", async () => {
  await expectTraces(await bundle(tracedProgram, "traced.cjs", {}), await bundle(tracedProgram, "traced.mjs", { format: "esm", banner }));
});

test("the guide's esbuild command bundles the README's program", async () => {
  await using node = await startNode();
  const [example] = await examplesOf("README.md");
  const [, command] = /^```sh\n(esbuild [^]*?)^```/m.exec(await readFile(join(root, "docs/guides/backend.md"), "utf8")) ?? [];
  if (example === undefined || command === undefined) throw new Error("The README's program or the guide's command is missing");
  const cwd = await emptyFolder();
  await writeFile(join(cwd, "shop.ts"), example.source.replace('"localhost:9093"', "process.argv[2]"));
  const modules = join(root, "node_modules");
  const env = { PATH: [join(modules, ".bin"), process.env["PATH"]].join(delimiter), NODE_PATH: modules };
  await promisify(execFile)("sh", ["-c", command], { cwd, env });
  expect(await runBundle(join(cwd, "shop.mjs"), node)).toEqual({ stdout: example.output, stderr: "" });
});

const streamsProgram = `
import { json, Ottla, topic } from "@ottla/client";
import { run, stream } from "@ottla/streams";

const bootstrap = process.argv[2];
const [orders, counts] = [topic("orders", json()), topic("counts", json())];
await using ottla = new Ottla({ bootstrap });
await ottla.admin().createTopics([{ name: "orders" }, { name: "counts" }], { ifNotExists: true });
await ottla.producer().send(orders, { value: "tea" });
await using app = await run(stream(orders).groupBy((item) => item).count().to(counts), { bootstrap, id: "counts", stateDirectory: "state" });
for await (const { key, value } of ottla.consumer({ assign: [counts], offsetReset: "earliest", count: 1 })) console.log(key + " " + value);
`;

test("a bundled stream application runs with the package level beside it, and otherwise says so", async () => {
  await using node = await startNode();
  const options: BuildOptions = { format: "esm", banner, target: "node26" };
  const whole = await bundle(streamsProgram, "counts.mjs", options);
  await expect(runBundle(whole, node)).rejects.toMatchObject({ stderr: expect.stringContaining('mark the package "level" as external') });

  const file = await bundle(streamsProgram, "counts.mjs", { ...options, external: ["level"] });
  await mkdir(join(file, "../node_modules"));
  await symlink(join(root, "node_modules/level"), join(file, "../node_modules/level"), "junction");
  expect(await runBundle(file, node)).toEqual({ stdout: "tea 1\n", stderr: "" });
});
