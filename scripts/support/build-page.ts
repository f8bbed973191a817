import { readdir, readFile, rename, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { gzipSync } from "node:zlib";
import { build } from "esbuild";
import { licencesOfBuild } from "./licences.ts";

const directory = fileURLToPath(new URL("../../packages/console", import.meta.url));
const target = ["chrome114", "firefox115", "safari16.4"];

/** Writes the page that nodes show in a browser as one module, which is part of every bundle that has a node. */
export async function buildPage(): Promise<void> {
  const { outputFiles, metafile } = await build({
    absWorkingDir: join(directory, "../.."),
    entryPoints: [join(directory, "app/main.tsx")],
    bundle: true,
    minify: true,
    format: "esm",
    target,
    jsx: "automatic",
    jsxImportSource: "preact",
    // The rest of these packages needs Node.
    alias: {
      "@ottla/protocol": join(directory, "../protocol/src/browser.ts"),
      "@ottla/runtime": join(directory, "../runtime/src/browser.ts"),
    },
    legalComments: "inline",
    metafile: true,
    write: false,
    logLevel: "warning",
  });
  // The shared sheet comes first, so that a view's own can override it.
  const sheets = (await readdir(join(directory, "app"), { recursive: true })).filter((name) => name.endsWith(".css")).sort();
  const imports = [...new Set(["console.css", ...sheets])].map((name) => `@import "./${name.replaceAll("\\", "/")}";`);
  const styles = await build({
    stdin: { contents: imports.join("\n"), loader: "css", resolveDir: join(directory, "app") },
    bundle: true,
    minify: true,
    target,
    write: false,
    logLevel: "warning",
  });
  const licences = await licencesOfBuild(metafile);
  const files = {
    "/": { type: "text/html; charset=utf-8", bytes: await readFile(join(directory, "app/index.html")) },
    "/console.js": { type: "text/javascript; charset=utf-8", bytes: Buffer.from(`${outputFiles[0]?.text}${licences}`) },
    "/console.css": { type: "text/css; charset=utf-8", bytes: styles.outputFiles[0]?.contents ?? new Uint8Array() },
    "/console.svg": { type: "image/svg+xml", bytes: await readFile(join(directory, "app/console.svg")) },
  };
  const page = Object.fromEntries(
    Object.entries(files).map(([path, { type, bytes }]) => [path, { type, base64: gzipSync(bytes, { level: 9 }).toString("base64") }]),
  );
  const built = join(directory, "src/built-page.js");
  // The page is compressed, so its licences stand here again for readers of the bundles.
  const text = `${licences}export const page = ${JSON.stringify(page)};\n`;
  // Others that build meanwhile find the old file or the new one, each whole.
  await writeFile(`${built}-${process.pid}`, text);
  await rename(`${built}-${process.pid}`, built);
}
