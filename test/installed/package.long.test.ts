import { execFile } from "node:child_process";
import { access, readFile, writeFile } from "node:fs/promises";
import { dirname, join, posix, relative } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, expect, test } from "vitest";
import { deployFiles } from "../../scripts/support/deploy-files.ts";
import { manualFiles } from "../../scripts/support/manual.ts";
import { render, whyNotRendered } from "../kubernetes/manifests.ts";
import { type Installation, installPackedFile, root, startNode } from "./installation.ts";

const run = promisify(execFile);
let installation: Installation;

beforeAll(async () => {
  installation = await installPackedFile();
});

afterAll(() => installation[Symbol.asyncDispose]());

async function examples(file: string, language: string): Promise<string[]> {
  const text = await readFile(join(root, file), "utf8");
  return [...text.matchAll(/```(\w+)\n([\s\S]*?)```/g)].filter((match) => match[1] === language).map((match) => match[2] ?? "");
}

async function runFile(...file: string[]): Promise<string> {
  const { stdout } = await run(process.execPath, file, { cwd: installation.folder, timeout: 60_000 });
  return stdout;
}

test.each([
  ["node", /^(\[ '127\.0\.0\.1:\d+' \]\n){2}$/],
  ["protocol", /^0 tea\n$/],
])("the example in the README of %s runs as it is written", async (name, output) => {
  const [example, ...others] = await examples(`packages/${name}/README.md`, "js");
  expect(others).toEqual([]);
  await writeFile(join(installation.folder, `${name}.mjs`), example ?? "");
  expect(await runFile(join(installation.folder, `${name}.mjs`))).toMatch(output);
});

/** The types that the compiler may read from a package's entry points. */
async function declarations(directory: string, entries: readonly string[]): Promise<Set<string>> {
  const found = new Set(entries.flatMap((entry) => [`dist/${entry}.d.ts`, `dist/${entry}.d.cts`]));
  for (const file of found) {
    const text = await readFile(join(directory, file), "utf8");
    for (const [, name = ""] of text.matchAll(/(?:\bfrom|\bimport)\s*\(?\s*"(\.[^"]+)"/g))
      found.add(posix.join(dirname(file), name).replace(/\.[jt]s$/, ".d.ts"));
  }
  return found;
}

test("each package holds its code as one module, the types, a licence, a README, and nothing else", async () => {
  const licence = await readFile(join(root, "LICENSE"), "utf8");
  for (const [name, files] of installation.contents) {
    const directory = join(root, "packages", name);
    const wanted = await declarations(directory, ["client", "schemas"].includes(name) ? ["index", "internal"] : ["index"]);
    for (const file of ["index.js", "index.cjs"]) wanted.add(`dist/${file}`);
    for (const file of ["package.json", "LICENSE", "README.md"]) wanted.add(file);
    if (name === "client") for (const file of ["proto/ottla/v1/client.proto", "dist/embedded-lock-worker.cjs"]) wanted.add(file);
    if (name === "runtime") for (const file of ["embedded-snappy-lz4", "grpc-js"]) wanted.add(`dist/${file}.cjs`);
    if (name === "gateway") wanted.add("dist/reading-worker.cjs");
    if (name === "registry") wanted.add("dist/registry-worker.cjs");
    if (name === "kafkajs") {
      wanted.delete("dist/index.d.cts");
      for (const file of ["NOTICE", "src/errors/package.json"]) wanted.add(file);
      for (const file of ["package.json", "errors.cjs", "errors.d.cts"]) wanted.add(`dist/${file}`);
      for (const file of files) if (file.startsWith("dist/node_modules/kafkajs/")) wanted.add(file);
    }
    if (name === "test") {
      for (const file of ["thread", "brokers", "registry-worker"]) wanted.add(`dist/${file}.cjs`);
      for (const file of files) if (file.startsWith("dist/brokers.cjs.cache-")) wanted.add(file);
    }
    if (name === "cli") {
      for (const file of ["bin/ottla.cjs", ...manualFiles(undefined).keys(), ...deployFiles().keys()]) wanted.add(file);
      wanted.add("dist/bundle/command-list.cjs");
      for (const file of ["ottla", "admin", "memory-limit", "reading-worker", "registry-worker"])
        for (const end of ["", ".LEGAL.txt"]) wanted.add(`dist/bundle/${file}.cjs${end}`);
    }
    expect(
      [...wanted].filter((file) => !files.includes(file)),
      `missing in ${name}`,
    ).toEqual([]);
    expect(
      files.filter((file) => !wanted.has(file)),
      `not needed in ${name}`,
    ).toEqual([]);
    expect(await readFile(join(directory, "LICENSE"), "utf8"), `the licence of ${name}`).toBe(licence);
  }
});

test("ES modules and CommonJS modules get the same classes", async () => {
  await writeFile(
    join(installation.folder, "classes.mjs"),
    `import { createRequire } from "node:module";
    const require = createRequire(import.meta.url);
    for (const name of ["@ottla/client", "@ottla/streams", "@ottla/node", "ottla"]) {
      const commonJs = require(name);
      const esModule = await import(name);
      console.log(name, Object.keys(esModule).filter((key) => /^\\w+$/.test(key) && key !== "default" && esModule[key] !== commonJs[key]));
    }`,
  );
  // Without the flag, a version of Node.js that can load ES modules with `require` could hide that there is no CommonJS module.
  const output = await runFile("--no-experimental-require-module", join(installation.folder, "classes.mjs"));
  expect(output).toBe("@ottla/client []\n@ottla/streams []\n@ottla/node []\nottla []\n");
});

test("the installed command runs a node from its own addons, and records go in and come out", async () => {
  const { command, folder } = installation;
  expect((await run(command, ["--version"], { cwd: folder })).stdout).toMatch(/^\d+\.\d+\.\d+\n$/);
  await using node = await startNode(installation, "./ottla-data");
  const options = { cwd: folder, env: { ...process.env, OTTLA_BOOTSTRAP: node.bootstrap } };
  await run(command, ["topic", "create", "orders", "--partitions", "3"], options);
  for (const compression of ["none", "gzip", "snappy", "lz4", "zstd"]) {
    const produced = run(command, ["produce", "orders", "--partition", "1", "--compression", compression], options);
    produced.child.stdin?.end(`${compression} ${"tea ".repeat(100)}\n`);
    await produced;
  }
  const { stdout } = await run(command, ["consume", "orders", "--partition", "1"], options);
  expect(stdout.split("\n").map((text) => text.split(" ")[0])).toEqual(["none", "gzip", "snappy", "lz4", "zstd", ""]);
});

test("the ottla package has all that its Dockerfile copies, and manifests that render as in the repository", async () => {
  const directory = join(installation.folder, "node_modules/ottla");
  const dockerfile = await readFile(join(directory, "Dockerfile"), "utf8");
  const sources = [...dockerfile.matchAll(/^COPY (?!--from)(.+) \S+$/gm)].flatMap(([, paths = ""]) => paths.split(" "));
  expect(sources).toContain("dist/bundle");
  for (const path of [...sources, "docker-compose.yml", "deploy/prometheus/alerts.yml"]) await access(join(directory, path));
  if (whyNotRendered() === null)
    expect(render(relative(root, join(directory, "deploy/kubernetes/secure")))).toEqual(render("deploy/kubernetes/secure"));
});
