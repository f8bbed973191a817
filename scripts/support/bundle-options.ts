// `vitest.config.ts` imports this file before anything is built, so it must not import a package of ours.
import type { BuildOptions } from "esbuild";
import { embeddedFiles } from "./embedded-files.ts";

/** A program that bundles a package into an ES module has no `__filename`. Its main file is the best guess at where the code is. */
const ownFile = 'typeof __filename === "string" ? __filename : process.argv[1] ?? process.execPath';

export const withoutPlugins = {
  bundle: true,
  platform: "node",
  target: "node26",
  format: "cjs",
  conditions: ["ottla-source"],
  /** Native addons, which cannot be bundled; the command's package depends on each. */
  external: ["classic-level", "@node-rs/crc32", "snappy", "lz4-napi"],
  // `import()` fails in a script that was loaded from V8's cache, so that esbuild has to write `require` instead.
  supported: { "dynamic-import": false },
  // The entry of jsonc-parser for Node.js requires its files in a way that a bundler does not find.
  alias: { "jsonc-parser": "jsonc-parser/lib/esm/main.js" },
  define: { "import.meta.url": "importMetaUrl" },
  banner: { js: `const importMetaUrl = require("node:url").pathToFileURL(${ownFile}).href;` },
  logLevel: "warning",
} satisfies BuildOptions;

/** The options of esbuild that all bundles of the command and the packages share. */
export const bundled = { ...withoutPlugins, plugins: [embeddedFiles(withoutPlugins)] } satisfies BuildOptions;
