// `npm run starter`, as the README and the kafkajs guide show it. It takes the existing build, which other tests use at the same time.
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { beforeAll, expect, onTestFinished, test } from "vitest";
import { installTools, tools } from "../publish/tools.ts";
import { examplesOf } from "./examples.ts";
import { root, startNode } from "./installation.ts";

const MANAGERS = [
  { manager: "npm", flags: "" },
  { manager: "pnpm", flags: "--pnpm" },
];

beforeAll(installTools);

/** An empty folder, and a shell that has pnpm and returns a command's output. */
function workplace(): { folder: string; shell: (command: string, cwd?: string) => string } {
  const scratch = mkdtempSync(join(tmpdir(), "ottla-starter-"));
  onTestFinished(() => rmSync(scratch, { recursive: true, force: true }));
  const folder = join(scratch, "my shop");
  mkdirSync(folder);
  writeFileSync(join(scratch, "pnpm"), `#!/bin/sh\nexec ${tools.pnpm.map((word) => `"${word}"`).join(" ")} "$@"\n`, { mode: 0o755 });
  const env = { ...process.env, PATH: `${scratch}${delimiter}${process.env["PATH"]}` };
  return { folder, shell: (command, cwd = folder) => execFileSync("sh", ["-c", command], { cwd, env, encoding: "utf8", stdio: "pipe" }) };
}

const starter = (folder: string, flags = ""): string => `npm run starter -- "${folder}" --no-build ${flags}`;
const kafkajsCheck = /&& (node -p .*)/.exec(readFileSync(join(root, "docs/guides/kafkajs.md"), "utf8"))?.[1] ?? "false";

test.for(MANAGERS)("a new project of $manager runs the README's program, and has types and the manual", async ({ flags }) => {
  const { folder, shell } = workplace();
  shell(starter(folder, flags), root);
  await using node = await startNode({ folder, command: join(folder, "node_modules/.bin/ottla") }, "./data");
  const [example] = await examplesOf("README.md");
  const program = readFileSync(join(folder, "shop.ts"), "utf8");
  expect(program).toBe(example?.source);
  writeFileSync(join(folder, "shop.ts"), program.replace("localhost:9093", node.bootstrap));
  expect(shell("npx --no tsx shop.ts")).toBe(example?.output);

  // `ottla start --secure` writes the CA's key and the password of admin there.
  expect(shell("git init -q && git check-ignore certificates/ca-key.pem")).toBe("certificates/ca-key.pem\n");

  expect(readdirSync(join(folder, "vendor/ottla")).filter((file) => /-(sql|streams|test|simulator)-/.test(file))).toEqual([]);
  shell(starter(folder, "@ottla/sql @ottla/streams @ottla/test"), root);
  const imports = ["ottla", ...["node", "schemas", "sql", "streams", "test"].map((name) => `@ottla/${name}`)];
  writeFileSync(join(folder, "all.ts"), imports.map((name, at) => `export * as p${at} from "${name}";\n`).join(""));
  shell(`node "${join(root, "node_modules/typescript/bin/tsc")}" && npx --no tsx all.ts`);
  expect(shell("head -qn 1 node_modules/ottla/llms.txt node_modules/ottla/docs/concepts.md")).toBe("# Ottla\n# Concepts\n");
});

test.for(MANAGERS)("with $manager, a service and its library get the drop-in for kafkajs, and keep it in an update", ({ manager }) => {
  const { folder, shell } = workplace();
  mkdirSync(join(folder, "library"));
  const library = { name: "library", version: "1.0.0", dependencies: { kafkajs: "2.2.4" } };
  writeFileSync(join(folder, "library/package.json"), JSON.stringify(library));
  writeFileSync(join(folder, "library/index.js"), 'module.exports = require("kafkajs");');
  writeFileSync(join(folder, "package.json"), JSON.stringify({ dependencies: { kafkajs: "^2.2.4", library: "file:library-1.0.0.tgz" } }));
  shell(`npm pack ./library && ${manager} install`);
  expect(shell(kafkajsCheck)).toBe("kafkajs\n");

  writeFileSync(join(folder, "same.cjs"), 'console.log(require("library") === require("kafkajs"));');
  for (const run of ["first", "update"]) {
    shell(starter(folder, "--kafkajs"), root);
    expect(shell(`${kafkajsCheck} && node same.cjs`), run).toBe("@ottla/kafkajs\ntrue\n");
    expect(readdirSync(join(folder, "vendor/ottla")), run).toHaveLength(4);
    writeFileSync(join(folder, "vendor/ottla/ottla-client-0.0.1-earlier.tgz"), "");
  }

  rmSync(join(folder, "node_modules/kafkajs/dist"), { recursive: true });
  expect(() => shell(kafkajsCheck), "without a build").toThrow("Cannot find module");
});

test("an existing project keeps its line ends, and is told how to run the README's program", () => {
  const { folder, shell } = workplace();
  writeFileSync(join(folder, "package.json"), '\uFEFF{\r\n  "type": "commonjs"\r\n}\r\n');
  expect(shell(starter(folder), root)).toContain("npx tsx shop.mts");
  expect(readFileSync(join(folder, "package.json"), "utf8")).toMatch(/^(.*\r\n){5,}$/);
});

test("a service gets only the packages that it names and their dependencies, also in an update", () => {
  const { folder, shell } = workplace();
  writeFileSync(join(folder, "package.json"), "{}");
  for (const names of ["@ottla/client", ""]) {
    shell(starter(folder, names), root);
    const packages = readdirSync(join(folder, "vendor/ottla")).map((file) => file.split("-")[1]);
    expect(packages).toEqual(["client", "protocol", "runtime"]);
  }
  expect(shell(`node -p 'typeof require("@ottla/client").Ottla'`)).toBe("function\n");
});

test("the usual mistakes are explained", () => {
  const { folder, shell } = workplace();
  expect(() => shell("npm run starter", root)).toThrow("npm run starter -- FOLDER");
  expect(() => shell(starter("."), root)).toThrow("is inside the clone");
  expect(() => shell(starter(folder, "@ottla/tset"), root)).toThrow('Cannot add a package "@ottla/tset"');
  expect(() => shell(starter(folder, "--kafkajs"), root)).toThrow("has no package.json");
  writeFileSync(join(folder, "package.json"), '{ "packageManager": "yarn@4.0.0" }');
  expect(() => shell(starter(folder), root)).toThrow("knows only npm and pnpm");
});
