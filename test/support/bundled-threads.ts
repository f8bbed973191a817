import { createHash, randomUUID } from "node:crypto";
import { existsSync, mkdirSync, renameSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { build } from "esbuild";
import type { Plugin } from "vitest/config";
import { bundled } from "../../scripts/support/bundle-options.ts";

const THREAD_FILE = /new ThreadFile\(import\.meta\.url, "([\w-]+)"\)/;
/** Inside the repository, where the threads find their addons. */
const cache = fileURLToPath(new URL("../../node_modules/.cache/ottla-threads", import.meta.url));

/** Bundles the current sources of a node's worker threads once per run. From TypeScript, each start of a thread takes two seconds. */
export function bundledThreads(): Plugin {
  return {
    name: "bundled-threads",
    // What this makes of a file depends on other files, so it must not be cached.
    configureVitest: (context) => context.defineCacheKeyGenerator(({ sourceCode }) => (THREAD_FILE.test(sourceCode) ? false : "")),
    async transform(code, id) {
      const name = THREAD_FILE.exec(code)?.[1];
      if (name === undefined) return null;
      const url = pathToFileURL(await bundleThread(dirname(id), name));
      // No line moves, so the source map still holds.
      return { code: code.replace(THREAD_FILE, () => `new ThreadFile("${url.href}", "${name}")`), map: null };
    },
  };
}

/** @returns a path that depends on the content, so that runs side by side never change each other's files */
async function bundleThread(directory: string, name: string): Promise<string> {
  const { outputFiles } = await build({ ...bundled, entryPoints: [join(directory, `${name}.ts`)], write: false });
  const code = Buffer.concat(outputFiles.map(({ contents }) => contents));
  const file = join(cache, createHash("sha256").update(code).digest("hex").slice(0, 16), `${name}.cjs`);
  if (existsSync(file)) return file;
  const unfinished = `${file}-${randomUUID()}`;
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(unfinished, code);
  renameSync(unfinished, file);
  return file;
}
