import path from "node:path";

/** The packages that each package may import: only those below it. */
export const permitted: ReadonlyMap<string, readonly string[]> = new Map([
  ["@ottla/runtime", []],
  ["@ottla/host", ["@ottla/runtime"]],
  ["@ottla/protocol", ["@ottla/runtime"]],
  ["@ottla/settings", ["@ottla/runtime", "@ottla/protocol"]],
  ["@ottla/log", ["@ottla/host", "@ottla/protocol", "@ottla/settings"]],
  ["@ottla/metadata", ["@ottla/runtime", "@ottla/protocol"]],
  ["@ottla/remote", ["@ottla/host", "@ottla/protocol"]],
  ["@ottla/quorum", ["@ottla/host", "@ottla/protocol", "@ottla/log", "@ottla/metadata"]],
  [
    "@ottla/controller",
    ["@ottla/host", "@ottla/protocol", "@ottla/settings", "@ottla/log", "@ottla/metadata", "@ottla/quorum", "@ottla/remote"],
  ],
  ["@ottla/broker", ["@ottla/host", "@ottla/protocol", "@ottla/settings", "@ottla/log", "@ottla/metadata", "@ottla/remote"]],
  ["@ottla/client", ["@ottla/runtime", "@ottla/protocol"]],
  ["@ottla/records", ["@ottla/host", "@ottla/protocol", "@ottla/client", "@ottla/schemas"]],
  ["@ottla/mirror", ["@ottla/runtime", "@ottla/protocol", "@ottla/client"]],
  ["@ottla/kafkajs", ["@ottla/runtime", "@ottla/protocol", "@ottla/client"]],
  ["@ottla/schemas", ["@ottla/runtime", "@ottla/protocol", "@ottla/client"]],
  ["@ottla/sql", ["@ottla/runtime", "@ottla/protocol", "@ottla/client"]],
  ["@ottla/registry", ["@ottla/host", "@ottla/protocol", "@ottla/metadata", "@ottla/schemas"]],
  ["@ottla/certificates", []],
  ["@ottla/console", []],
  ["@ottla/gateway", ["@ottla/console", "@ottla/host", "@ottla/protocol", "@ottla/client", "@ottla/records", "@ottla/schemas"]],
  ["@ottla/streams", ["@ottla/host", "@ottla/protocol", "@ottla/client"]],
  [
    "@ottla/node",
    [
      "@ottla/host",
      "@ottla/protocol",
      "@ottla/settings",
      "@ottla/log",
      "@ottla/metadata",
      "@ottla/controller",
      "@ottla/broker",
      "@ottla/gateway",
      "@ottla/registry",
      "@ottla/remote",
    ],
  ],
  [
    "@ottla/testbed",
    ["@ottla/certificates", "@ottla/host", "@ottla/protocol", "@ottla/client", "@ottla/records", "@ottla/schemas", "@ottla/node"],
  ],
  [
    "@ottla/simulator",
    [
      "@ottla/host",
      "@ottla/protocol",
      "@ottla/settings",
      "@ottla/log",
      "@ottla/metadata",
      "@ottla/controller",
      "@ottla/broker",
      "@ottla/client",
      "@ottla/streams",
      "@ottla/mirror",
      "@ottla/remote",
      "@ottla/node",
      "@ottla/testbed",
    ],
  ],
  [
    "@ottla/test",
    ["@ottla/runtime", "@ottla/host", "@ottla/client", "@ottla/node", "@ottla/registry", "@ottla/simulator", "@ottla/testbed"],
  ],
  [
    "ottla",
    [
      "@ottla/certificates",
      "@ottla/host",
      "@ottla/protocol",
      "@ottla/settings",
      "@ottla/log",
      "@ottla/controller",
      "@ottla/broker",
      "@ottla/client",
      "@ottla/records",
      "@ottla/mirror",
      "@ottla/gateway",
      "@ottla/schemas",
      "@ottla/remote",
      "@ottla/node",
      "@ottla/testbed",
    ],
  ],
]);

/** The native addons, which the bundle of the command cannot contain, so that they must be installed beside it. */
const besideTheBundle: readonly string[] = ["classic-level", "@node-rs/crc32", "snappy", "lz4-napi"];

/**
 * The only source file of the package `ottla` that loads other packages at run time. The build bundles all other source files together with
 * the packages that they import, so those packages are development dependencies, which users do not install.
 */
const COMMAND_LIBRARY = "packages/cli/src/index.ts";

/** The build copies these into the package that imports them, so they are among its `devDependencies`. */
const CONTAINED = new Set(["@exodus/bytes", "@grpc/grpc-js", "@peculiar/x509"]);

/** Folders that may import from within themselves alone. */
const closedFolders = ["packages/quorum/src/raft"];

const testTools = new Set(["vitest", "fast-check"]);

export interface PackageFiles {
  readonly name: string;
  /** From the root of the repository, as in `packages/log`. */
  readonly directory: string;
  readonly dependencies: readonly string[];
  readonly optionalDependencies: readonly string[];
  /** Its peer dependencies, without the optional ones. */
  readonly peerDependencies: readonly string[];
  /**
   * The peer dependencies of this package's dependencies. This package must declare them even if it does not import them, because Yarn does
   * not install peer dependencies automatically.
   */
  readonly peersToProvide: readonly string[];
  /** The dependencies of its tests, and those that the build copies into it. */
  readonly devDependencies: readonly string[];
  /** Directories of tsconfig.json's references. */
  readonly references: readonly string[];
  /** The texts of its sources, by their paths from the root of the repository. */
  readonly sources: ReadonlyMap<string, string>;
}

/** Every import that a package should not have, and every dependency that its imports and its package.json do not agree on. */
export function violations(pack: PackageFiles): string[] {
  const found: string[] = [];
  const allowed = permitted.get(pack.name);
  if (allowed === undefined)
    return [`${pack.directory}: no rule says what ${pack.name} may import; add one to scripts/boundaries/rules.ts`];
  const used = new Set<string>();
  const declared = new Set([...pack.dependencies, ...pack.optionalDependencies, ...pack.peerDependencies]);
  for (const [file, source] of pack.sources) {
    const names = importedNames(source);
    // A suite that several tests share imports vitest too.
    const isTest = /\.test([.-]kit)?\.ts$/.test(file) || names.includes("vitest");
    const isBundled = pack.name === "ottla" && file !== COMMAND_LIBRARY;
    for (const name of names) {
      // The file of a thread is built by itself, and would have a copy of what it imports by path.
      if (name === pack.name && file.endsWith("-worker.ts")) continue;
      const reason = forbidden(file, name, pack, allowed, isTest);
      if (reason !== null) found.push(`${file}: imports "${name}": ${reason}`);
      if (name.startsWith(".") || name.startsWith("node:")) continue;
      if (!isTest && !isBundled && !CONTAINED.has(packageOf(name))) used.add(packageOf(name));
      else if (!declared.has(packageOf(name)) && !testTools.has(name) && !pack.devDependencies.includes(packageOf(name)))
        found.push(`${file}: imports "${name}", which ${pack.directory}/package.json does not depend on`);
    }
  }
  for (const name of used)
    if (!declared.has(name)) found.push(`${pack.directory}/package.json: lacks the dependency ${name}, which its sources import`);
  for (const name of pack.peersToProvide)
    if (!declared.has(name)) found.push(`${pack.directory}/package.json: lacks ${name}, which is a peer of one of its dependencies`);
  for (const name of pack.peerDependencies)
    if (pack.dependencies.includes(name))
      found.push(`${pack.directory}/package.json: has its peer ${name} as a dependency too, so npm may install a second copy`);
  for (const name of declared) {
    if (!used.has(name) && !pack.peersToProvide.includes(name) && !(pack.name === "ottla" && besideTheBundle.includes(name)))
      found.push(
        `${pack.directory}/package.json: depends on ${name}, which ${pack.name === "ottla" ? `${COMMAND_LIBRARY} does not import` : "none of its sources imports"}`,
      );
  }
  return [...found, ...wrongReferences(pack)];
}

function forbidden(file: string, name: string, pack: PackageFiles, allowed: readonly string[], isTest: boolean): string | null {
  const closed = closedFolders.find((folder) => file.startsWith(`${folder}/`));
  if (name.startsWith(".")) {
    const target = path.posix.join(path.posix.dirname(file), name);
    if (!target.startsWith(`${pack.directory}/src/`) && !(pack.name === "ottla" && target === `${pack.directory}/package.json`))
      return "a relative import stays within its package";
    return closed === undefined || target.startsWith(`${closed}/`) ? null : `${closed} imports nothing outside its folder`;
  }
  if (closed !== undefined && !(isTest && (testTools.has(name) || name.startsWith("node:"))))
    return `${closed} imports nothing outside its folder`;
  if (!permitted.has(packageOf(name))) return null;
  if (name.replace(/\/internal$/, "") !== packageOf(name)) return "a package is imported by its name, without a path";
  if (packageOf(name) === pack.name) return "a package imports its own files by relative path";
  // Any test may run on a simulated machine.
  if (isTest && name === "@ottla/host") return null;
  return allowed.includes(packageOf(name)) ? null : `${pack.name} may import ${allowed.join(", ") || "no other package"}`;
}

/** The compiler builds what package.json names, no more and no less. */
function wrongReferences(pack: PackageFiles): string[] {
  const compiled = [...pack.dependencies, ...pack.peerDependencies, ...(pack.name === "ottla" ? pack.devDependencies : [])];
  const needed = compiled.filter((name) => permitted.has(name)).map((name) => `../${name.replace("@ottla/", "")}`);
  const missing = needed.filter((reference) => !pack.references.includes(reference));
  const surplus = pack.references.filter((reference) => !needed.includes(reference));
  return [
    ...missing.map((reference) => `${pack.directory}/tsconfig.json: lacks the reference ${reference}`),
    ...surplus.map((reference) => `${pack.directory}/tsconfig.json: has the reference ${reference}, which package.json does not depend on`),
  ];
}

/** The names of modules in `import … from`, `export … from`, `import "…"`, `import("…")` `require("…")`
 * and `createRequire(…)("…")`. */
export function importedNames(source: string): string[] {
  const code = withoutComments(source);
  const statements =
    /^[ \t]*(?:import|export)\b[^;"'`]*?\bfrom\s*(["'])(.+?)\1|^[ \t]*import\s*(["'])(.+?)\3|(?:\b(?:import|require)|\bcreateRequire\([^()]*\))\(\s*(["'])(.+?)\5\s*\)/gm;
  return [...code.matchAll(statements)].map((match) => match[2] ?? match[4] ?? match[6] ?? "");
}

/** Blanks comments; leaves strings, which may hold `//`, alone. */
function withoutComments(source: string): string {
  return source.replace(/"(?:[^"\\\n]|\\.)*"|'(?:[^'\\\n]|\\.)*'|\/\*[\s\S]*?\*\/|\/\/[^\n]*/g, (found) =>
    found.startsWith("/") ? " " : found,
  );
}

/** `@scope/name/deep/path` → `@scope/name` */
function packageOf(name: string): string {
  return name.split("/", name.startsWith("@") ? 2 : 1).join("/");
}
