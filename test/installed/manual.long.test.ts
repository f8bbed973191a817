// Compiles and runs the complete examples of the manual against the installed packages, as a reader would.
import { execFile, execFileSync } from "node:child_process";
import { copyFile, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, expect, test } from "vitest";
import { type Example, examplesOf, runExample, typeErrors } from "./examples.ts";
import { type Installation, installPackedFile, npmInstall, root, startNode, VITEST_TIMEOUTS } from "./installation.ts";

const FRAMEWORKS = ["fastify@5.12.10", "@nestjs/core@12.9.0", "@nestjs/common@12.9.0", "rxjs@7.8.2", "reflect-metadata@0.2.2"];

const pages = await Promise.all(
  execFileSync("git", ["ls-files", "README.md", "docs/getting-started.md", "docs/guides", "packages/*/README.md"], {
    cwd: root,
    encoding: "utf8",
  })
    .trim()
    .split("\n")
    .map(async (page) => ({ page, examples: await examplesOf(page) })),
);
const isTest = ({ source }: Example): boolean => source.includes('from "vitest"');
const filesOf = (page: string, examples: readonly Example[]): (Example & { file: string })[] =>
  examples.map((example, index) => ({ ...example, file: `${page.replaceAll(/\W/g, "-")}-${index}${isTest(example) ? ".test" : ""}.ts` }));
const all = pages.flatMap(({ page, examples }) => filesOf(page, examples));

let installation: Installation;
let compilerErrors: string;

beforeAll(async () => {
  installation = await installPackedFile();
  const manifest = async (path: string) => JSON.parse(await readFile(join(root, path), "utf8"));
  const versions = { ...(await manifest("package.json")).devDependencies, ...(await manifest("test/package.json")).dependencies };
  const tracing = ["api", "sdk-trace", "context-async-hooks", "core"].map((name) => `@opentelemetry/${name}`);
  const tools = ["croner", "kafkajs", "vitest", "zod", "@electric-sql/pglite", ...tracing];
  await npmInstall(installation.folder, ...FRAMEWORKS, ...tools.map((name) => `${name}@${versions[name]}`));
  await copyFile(join(root, "examples/bill-orders/billing.ts"), join(installation.folder, "billing.ts"));
  for (const { file, source } of all) await writeFile(join(installation.folder, file), source);
  // This also writes the tsconfig.json with which the examples run.
  compilerErrors = await typeErrors(
    installation.folder,
    all.map(({ file }) => file),
  );
});

afterAll(() => installation[Symbol.asyncDispose]());

test("the examples compile with the recommended options", () => {
  expect(compilerErrors).toBe("");
});

// A page's examples run in order against one new node, so a later one may read what an earlier one wrote.
test.each(pages.filter(({ examples }) => examples.some((example) => !isTest(example))))(
  "the examples in $page print what the page shows",
  async ({ page, examples }) => {
    await using node = await startNode(installation, `./data-${page.replaceAll(/\W/g, "-")}`);
    for (const example of filesOf(page, examples).filter((each) => !isTest(each))) {
      const source = example.source
        .replaceAll(/localhost:9\d93/g, node.bootstrap)
        .replaceAll("http://localhost:9094/registry", node.schemaRegistry);
      await writeFile(join(installation.folder, example.file), source);
      expect(await runExample(installation.folder, example.file, example), example.source).toBe(example.output);
    }
  },
);

test("the examples of tests pass in Vitest", async () => {
  const { folder } = installation;
  const files = all.filter(isTest).map(({ file }) => file);
  const args = [join(folder, "node_modules/vitest/vitest.mjs"), "run", "--no-file-parallelism", ...VITEST_TIMEOUTS, ...files];
  const { stdout } = await promisify(execFile)(process.execPath, args, { cwd: folder, env: { ...process.env, NO_COLOR: "1" } }).catch(
    (error: { stdout?: string; stderr?: string }) => expect.fail(`Vitest failed: ${error.stdout}${error.stderr}`),
  );
  expect(stdout).toMatch(new RegExp(`Test Files +${files.length} passed`));
});
