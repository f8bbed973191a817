// `ottla apply` loads a set-up from the sources of a project, however that project is built.
import { mkdir, symlink, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { TestNode } from "@ottla/testbed";
import { afterAll, beforeAll, expect, test } from "vitest";
import { ottla, type Outcome, temporaryDirectory } from "./ottla.ts";

let node: TestNode;

beforeAll(async () => {
  node = await TestNode.start();
});

afterAll(() => node[Symbol.asyncDispose]());

/** Checks the first of the files, in a project that has the built packages. The command has its own copy of them in its bundle. */
async function check(files: Record<string, string | Buffer>, env: Record<string, string> = {}): Promise<Outcome> {
  await using project = await temporaryDirectory();
  await symlink(join(import.meta.dirname, "../../node_modules"), join(project.path, "node_modules"), "junction");
  for (const [name, content] of Object.entries(files)) {
    await mkdir(dirname(join(project.path, name)), { recursive: true });
    await writeFile(join(project.path, name), content);
  }
  const connection = ["--bootstrap", node.bootstrap.join(), "--registry", node.schemaRegistry];
  return await ottla(["apply", Object.keys(files)[0] ?? "", "--check", ...connection], { cwd: project.path, env });
}

const topics = `import { topic } from "@ottla/client";
import { avro } from "@ottla/schemas";
export const orders = topic("orders", avro<string>('"string"'));`;
const setupFrom = (specifier: string): string =>
  `import type { Setup } from "@ottla/client";\nimport { orders } from "${specifier}";\nexport default { topics: [orders] } satisfies Setup;`;
const loaded = {
  code: 1,
  stdout: expect.stringContaining("orders-value"),
  stderr: expect.stringMatching(/^The cluster differs [^\n]*\n$/),
};

test.each([
  ['{"type":"module"}', "./topics/index.js"],
  ['{"type":"commonjs"}', "./topics/index"],
  ["{}", "./topics"],
])("a project with the package.json %s imports its typed topics as %s", async (manifest, specifier) => {
  expect(await check({ "setup.ts": setupFrom(specifier), "topics/index.ts": topics, "package.json": manifest })).toEqual(loaded);
});

test("a module may be saved as UTF-16, and may await", async () => {
  const setup = `\ufeff${setupFrom("./topics.ts")}\nawait Promise.resolve();`.replaceAll("\n", "\r\n");
  expect(await check({ "setup.ts": Buffer.from(setup, "utf16le"), "topics.ts": `\ufeff${topics}` })).toEqual(loaded);
});

test("a module may be compiled to CommonJS", async () => {
  const setup = 'Object.defineProperty(exports, "__esModule", { value: true }); exports.default = { topics: ["compiled"] };';
  expect(await check({ "setup.js": setup })).toMatchObject({ code: 1, stdout: expect.stringContaining("compiled") });
});

test.each(["module", "commonjs"])("the error for an enum names its line, and its advice works in a project of type %s", async (type) => {
  const files = {
    "setup.ts": setupFrom("./topics"),
    "topics.ts": `${topics}\nenum Size { Small }`,
    "package.json": JSON.stringify({ type }),
  };
  expect(await check(files)).toMatchObject({ code: 2, stderr: expect.stringMatching(/enum.*topics\.ts:4.*NODE_OPTIONS=--import=tsx/s) });
  expect(await check(files, { NODE_OPTIONS: "--import=tsx" })).toEqual(loaded);
});

test.each([
  ["export const setup = {};", /no default export/],
  ['import "./missing.ts";', /Cannot find module .*missing\.ts/],
  ['export default {};\nthrow new TypeError("no stage");', /no stage\n.*setup\.ts:2\n$/],
])("the module %j is rejected", async (source, message) => {
  expect(await check({ "setup.ts": source })).toMatchObject({ code: 2, stderr: expect.stringMatching(message) });
});
