import { readdir, readFile } from "node:fs/promises";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { existsSync } from "node:fs";
import { build, type Plugin } from "esbuild";
import { readingWorker, registryWorker } from "./bundle-command.ts";
import { bundled, withoutPlugins } from "./bundle-options.ts";
import { dropInDist } from "./drop-in.ts";
import { embeddedFiles } from "./embedded-files.ts";
import { licencesOf } from "./licences.ts";
import { replace } from "./replace.ts";

const root = fileURLToPath(new URL("../..", import.meta.url));

/** Dependencies that exist only as ES modules. Jest cannot load those, so the package that uses them contains them. */
const contained = new Set(["@exodus/bytes", "@peculiar/x509", "jose"]);

/**
 * The test kit loads no other package into a test runner's sandbox, where globals may be missing or mocked. It contains the one function
 * that it needs.
 */
const durationParserInTestKit: Plugin = {
  name: "duration-parser-in-test-kit",
  setup: (bundle) =>
    bundle.onResolve({ filter: /^@ottla\/runtime$/ }, ({ importer }) =>
      importer === join(root, "packages/test/src/cluster.ts") ? { path: join(root, "packages/runtime/src/duration.ts") } : null,
    ),
};

/** The entry point `/internal` has types of its own but the same module, so that no class exists twice. */
const withInternalExports: Plugin = {
  name: "with-internal-exports",
  setup(bundle) {
    // Jest before 28 does not read `exports`, and so finds only a package's main module.
    bundle.onResolve({ filter: /^@ottla\/\w+\/internal$/ }, ({ path }) => ({ path: dirname(path), external: true }));
    bundle.onLoad({ filter: /packages[\\/]\w+[\\/]src[\\/]index\.ts$/ }, async ({ path }) =>
      existsSync(join(dirname(path), "internal.ts"))
        ? { contents: `${await readFile(path, "utf8")}\nexport * from "./internal.ts";`, loader: "ts" }
        : null,
    );
  },
};

/**
 * grpc-js would install 30 more packages, for diagnostic services that Ottla never starts. So the runtime contains it, as a module of its
 * own that a client of Kafka does not load.
 */
const containedGrpc: Plugin = {
  name: "contained-grpc",
  setup(bundle) {
    bundle.onResolve({ filter: /^@grpc\/grpc-js$/ }, () => ({ path: "./grpc-js.cjs", external: true }));
    // A `require` that stayed would fail in users' bundlers.
    bundle.onLoad({ filter: /@grpc[\\/]proto-loader[\\/]/ }, () => ({ contents: 'throw new Error("Ottla has no @grpc/proto-loader");' }));
  },
};

/** Writes what programs load of each package: its code as one CommonJS module, and an ES module that exports the same classes.
 * Two copies of the code would be two classes of each name, and `instanceof` would tell them apart. */
export async function bundlePackages(): Promise<void> {
  const manifest: { dependencies: object; optionalDependencies: object } = JSON.parse(await readFile(join(root, "package.json"), "utf8"));
  const dependencies = Object.keys({ ...manifest.dependencies, ...manifest.optionalDependencies });
  const names = await readdir(join(root, "packages"));
  const { outputFiles, metafile } = await build({
    ...bundled,
    absWorkingDir: root,
    entryPoints: [
      ...names.map((name) => ({ in: `packages/${name}/src/index.ts`, out: `${name}/dist/index` })),
      { in: createRequire(import.meta.url).resolve("@grpc/grpc-js"), out: "runtime/dist/grpc-js" },
      { in: readingWorker, out: "gateway/dist/reading-worker" },
      { in: registryWorker, out: "registry/dist/registry-worker" },
    ],
    outdir: "packages",
    outExtension: { ".js": ".cjs" },
    external: dependencies.filter((name) => !contained.has(name)),
    alias: {},
    inject: ["scripts/support/both-contexts.ts"],
    banner: { js: `"use strict";\n${bundled.banner.js}` },
    plugins: [embeddedFiles(withoutPlugins, replace), durationParserInTestKit, withInternalExports, containedGrpc],
    metafile: true,
    write: false,
  });
  for (const { path, text } of outputFiles) {
    const name = path.slice(join(root, "packages/").length).replaceAll("\\", "/");
    const licences = await licencesOf(Object.keys(metafile.outputs[`packages/${name}`]?.inputs ?? {}));
    await replace(path, asAscii(text) + licences);
    if (!path.endsWith("index.cjs") || dirname(path) === dropInDist) continue;
    await replace(path.replace(/\.cjs$/, ".js"), esModule(text));
  }
}

/** esbuild leaves comments as they are, and a single "…" makes V8 keep the whole source with two bytes for each character. */
function asAscii(code: string): string {
  return code.replace(/[\u0080-\uffff]/g, (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`);
}

/** esbuild ends a CommonJS module with the names of its exports, for Node.js to find them. */
function esModule(commonJs: string): string {
  const [, list] = /^0 && \(module\.exports = \{\n(.*?)\n\}\);$/ms.exec(commonJs) ?? [];
  if (list === undefined)
    throw new Error("esbuild names the exports of a CommonJS module in another way than scripts/support/bundle-packages.ts knows");
  const entries = list.split("\n").map((line) => line.trim().replace(/,$/, ""));
  const others = entries.flatMap((entry) => /^\.\.\.require\((.*)\)$/.exec(entry)?.[1] ?? []);
  const own = entries.filter((entry) => !entry.startsWith("..."));
  return [`export { ${own.join(", ")} } from "./index.cjs";`, ...others.map((other) => `export * from ${other};`), ""].join("\n");
}
