// Bundlers follow `require`, but know nothing of files that a package opens or starts as a thread. The build therefore turns those into
// modules.
import { readFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { brotliCompress, constants } from "node:zlib";
import { build, type BuildOptions, type Plugin } from "esbuild";
import { licencesOf, licencesOfBuild } from "./licences.ts";

const root = fileURLToPath(new URL("../..", import.meta.url));

interface Embedded {
  /** The function that returns the file's bytes. */
  readonly exportName: string;
  /** The name of the module, if the file gets one of its own. */
  readonly moduleName: string;
  /** JavaScript: the compressed bytes as a string, and their licences. */
  readonly literal: string;
}

/** The plugin that puts the files in place of the sources that stand for them.
 * @param options how to bundle the code of a thread
 * @param writeModule if given, each file becomes a module of its own beside the bundle, which is loaded only when it is needed */
export function embeddedFiles(options: BuildOptions, writeModule?: (path: string, text: string) => Promise<void>): Plugin {
  // Builds that share the plugin share the work.
  const known = new Map<string, Promise<Embedded[]>>();
  return {
    name: "embedded-files",
    setup(builder) {
      builder.onLoad({ filter: /[\\/](lock-worker-code|wasm-binaries)\.ts$/ }, async ({ path }) => {
        const files = known.get(path) ?? (path.endsWith("wasm-binaries.ts") ? wasmBinaries() : lockWorker(dirname(path), options));
        known.set(path, files);
        const lines = ['import { brotliDecompressSync } from "node:zlib";'];
        for (const { exportName, moduleName, literal } of await files) {
          await writeModule?.(path.replace(/(.*)[\\/]src[\\/].*/, `$1/dist/${moduleName}`), `module.exports = ${literal}`);
          const value = writeModule ? `require("./${moduleName}");` : literal;
          lines.push(`export function ${exportName}() { const text = ${value} return brotliDecompressSync(Buffer.from(text, "base64")); }`);
        }
        return { contents: lines.join("\n") };
      });
      if (writeModule) builder.onResolve({ filter: /^\.\/embedded-[\w-]+\.cjs$/ }, () => ({ external: true }));
    },
  };
}

async function lockWorker(directory: string, options: BuildOptions): Promise<Embedded[]> {
  const { outputFiles, metafile } = await build({
    ...options,
    absWorkingDir: root,
    entryPoints: [join(directory, "lock-worker.ts")],
    // grpc-js loads this only for its own diagnostic services.
    external: [...(options.external ?? []), "@grpc/proto-loader"],
    minify: true,
    legalComments: "none",
    metafile: true,
    write: false,
  });
  const code = Buffer.concat(outputFiles.map(({ contents }) => contents));
  return [await embed("lockWorkerCode", "lock-worker", code, await licencesOfBuild(metafile))];
}

async function wasmBinaries(): Promise<Embedded[]> {
  const snappyLz4 = "node_modules/@platformatic/wasm-utils/dist/native.wasm";
  return [await embed("snappyLz4Wasm", "snappy-lz4", await readFile(join(root, snappyLz4)), await licencesOf([snappyLz4]))];
}

async function embed(exportName: string, name: string, bytes: Uint8Array, licences: string): Promise<Embedded> {
  // The two higher qualities would add seconds to each build.
  const compressed = await promisify(brotliCompress)(bytes, { params: { [constants.BROTLI_PARAM_QUALITY]: 9 } });
  return { exportName, moduleName: `embedded-${name}.cjs`, literal: `"${compressed.toString("base64")}";\n${licences}` };
}
