import { expect, test } from "vitest";
import { layerViolations } from "./layers.ts";
import { importedNames, type PackageFiles, violations } from "./rules.ts";

function pack(name: string, sources: Record<string, string>, manifest: Partial<PackageFiles> = {}): PackageFiles {
  const directory = `packages/${name.replace("@ottla/", "")}`;
  return {
    name,
    directory,
    dependencies: [],
    optionalDependencies: [],
    peerDependencies: [],
    peersToProvide: [],
    devDependencies: [],
    references: [],
    ...manifest,
    sources: new Map(Object.entries(sources).map(([file, source]) => [`${directory}/src/${file}`, source])),
  };
}

test("imports are found in every form, not in comments", () => {
  const source = `
    import a from "a"; import type { B } from 'b';
    import {
      c,
    } from "c";
    export * from "./d.ts"; import "e";
    export { f } from "f";
    const g = await import("g"), h = require("h");
    // import i from "i"
    /* import j from "j" */
    const k = createRequire(import.meta.url)("k");
    const url = "http://l"; export { l } from "l";
  `
    .replace("import type", "\nimport type")
    .replace('import "e"', '\nimport "e"')
    .replace("export { l", "\nexport { l");
  expect(importedNames(source)).toEqual(expect.arrayContaining(["a", "b", "c", "./d.ts", "e", "f", "g", "h", "k", "l"]));
  expect(importedNames(source)).not.toContain("i");
  expect(importedNames(source)).not.toContain("j");
});

test("a package that imports downwards, and says so, passes", () => {
  const log = pack(
    "@ottla/log",
    { "log.ts": 'import { x } from "@ottla/host";\nimport { y } from "./segment/y.ts";', "log.test.ts": 'import { test } from "vitest";' },
    { dependencies: ["@ottla/host"], references: ["../host"] },
  );
  expect(violations(log)).toEqual([]);
});

test.each([
  ["upwards", "@ottla/broker", "may import @ottla/host, @ottla/protocol"],
  ["past its index", "@ottla/host/src/disk.ts", "by its name"],
  ["out of the package", "../../host/src/disk.ts", "a relative import stays within its package"],
  ["itself by name", "@ottla/log", "by relative path"],
])("an import %s is refused", (_, name, reason) => {
  expect(violations(pack("@ottla/log", { "log.ts": `import { x } from "${name}";` })).join("\n")).toContain(reason);
});

test("a dependency that is imported but not declared, or declared but not imported, is named", () => {
  const log = pack("@ottla/log", { "log.ts": 'import { x } from "@ottla/host"; ' }, { dependencies: ["level"] });
  expect(violations(log)).toEqual([
    "packages/log/package.json: lacks the dependency @ottla/host, which its sources import",
    "packages/log/package.json: depends on level, which none of its sources imports",
  ]);
});

test("a package that only the bundle of the command contains must be a development dependency of ottla", () => {
  const sources = new Map([
    ["packages/cli/src/index.ts", 'export * from "@ottla/client";'],
    ["packages/cli/src/main.ts", 'import { x } from "@ottla/mirror";'],
  ]);
  const command = { ...pack("ottla", {}), directory: "packages/cli", sources, references: ["../client", "../mirror"] };
  expect(violations({ ...command, dependencies: ["@ottla/client"], devDependencies: ["@ottla/mirror"] })).toEqual([]);
  expect(violations({ ...command, dependencies: ["@ottla/client", "@ottla/mirror"] })).toEqual([
    "packages/cli/package.json: depends on @ottla/mirror, which packages/cli/src/index.ts does not import",
  ]);
});

test("a package may import its peer dependency, but must not name it as a plain dependency too", () => {
  const sql = pack("@ottla/sql", { "a.ts": 'import "@ottla/client";' }, { peerDependencies: ["@ottla/client"], references: ["../client"] });
  expect(violations(sql)).toEqual([]);
  expect(violations({ ...sql, dependencies: ["@ottla/client"] })).toEqual([
    "packages/sql/package.json: has its peer @ottla/client as a dependency too, so npm may install a second copy",
  ]);
});

test("a package must declare the peers of its dependencies, even if it does not import them", () => {
  const registry = pack("@ottla/registry", {}, { peersToProvide: ["@ottla/client"] });
  expect(violations(registry)).toEqual(["packages/registry/package.json: lacks @ottla/client, which is a peer of one of its dependencies"]);
  expect(violations({ ...registry, dependencies: ["@ottla/client"], references: ["../client"] })).toEqual([]);
});

test("the compiler's references follow the dependencies", () => {
  const log = pack(
    "@ottla/log",
    { "log.ts": 'import { x } from "@ottla/host";' },
    { dependencies: ["@ottla/host"], references: ["../protocol"] },
  );
  expect(violations(log)).toEqual([
    "packages/log/tsconfig.json: lacks the reference ../host",
    "packages/log/tsconfig.json: has the reference ../protocol, which package.json does not depend on",
  ]);
});

test("the Raft core imports nothing outside its folder, its tests only test tools", () => {
  const quorum = pack("@ottla/quorum", {
    "raft/core.ts": 'import { x } from "../quorum/x.ts";\nimport { y } from "./y.ts";',
    "raft/clock.ts": 'import { z } from "node:timers";',
    "raft/core.test.ts": 'import { readFileSync } from "node:fs";\nimport { test } from "vitest";',
  });
  expect(violations(quorum)).toEqual([
    'packages/quorum/src/raft/core.ts: imports "../quorum/x.ts": packages/quorum/src/raft imports nothing outside its folder',
    'packages/quorum/src/raft/clock.ts: imports "node:timers": packages/quorum/src/raft imports nothing outside its folder',
  ]);
});

test.each([
  [{ "high/a.ts": 'import "../low/b.ts"', "low/b.test.ts": 'import "../high/a.ts"' }, [], []],
  [{ "low/b.ts": 'import type { A } from "../high/a.ts"' }, [], ["imports from a higher layer"]],
  [{ "low/b.ts": 'import "../high/a.ts"' }, ["low/b.ts > high/a.ts"], []],
  [{ "low/b.ts": "" }, ["low/b.ts > high/a.ts"], ["no longer needed"]],
  [{ "new/c.ts": "" }, [], ["has no layer"]],
])("folders import only from those below them: %j except %j", (sources, exceptions, expected) => {
  const found = layerViolations(pack("@ottla/log", sources), { order: "low high", exceptions });
  expect(found).toEqual(expected.map((text) => expect.stringContaining(text)));
});
