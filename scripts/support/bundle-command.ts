import { appendFile, readFile, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { build, type BuildOptions, type Plugin } from "esbuild";
import { listedCommands } from "../../packages/cli/src/command-list.ts";
import { onlyAdminCommands } from "./admin-commands.ts";
import { bundled } from "./bundle-options.ts";
import { directImports } from "./direct-imports.ts";
import { licencesOfBuild } from "./licences.ts";

const root = fileURLToPath(new URL("../..", import.meta.url));

/** The file of the thread that reads many records for the HTTP API. It is looked for beside the code that starts it. */
export const readingWorker = "packages/gateway/src/thread/reading-worker.ts";
/** Likewise, the thread in which the schema registry parses and compares schemas. */
export const registryWorker = "packages/registry/src/registry-worker.ts";

/** Bundles the whole `ottla` command into `outfile`. Beside it go the smaller bundle for administration, the files of the two threads, and
 * what the launcher reads before it loads a bundle.
 * @param plugins may change the sources of `outfile`, which is the bundle that runs a node */
export async function bundleCommand(outfile: string, plugins: Plugin[] = []): Promise<void> {
  // A process keeps the whole source in memory, so comments and indentation are left out. Names stay, for stack traces.
  const compact = { minifySyntax: true, minifyWhitespace: true, lineLimit: 200 };
  const shared = { ...bundled, ...compact, sourcemap: "linked", legalComments: "linked", absWorkingDir: root } satisfies BuildOptions;
  const bundle = async (source: string, file: string, used: Plugin[] = bundled.plugins): Promise<void> => {
    const { metafile } = await build({
      ...shared,
      entryPoints: [source],
      outfile: file,
      plugins: used,
      metafile: true,
    });
    await appendFile(`${file}.LEGAL.txt`, await licencesOfBuild(metafile));
  };
  const bundleMain = async (file: string, first: Plugin[]): Promise<void> => {
    // The first plugin that loads a file decides its text, and `directImports` loads any.
    await bundle("packages/cli/src/main.ts", file, [...first, ...bundled.plugins, directImports()]);
    await writeFile(file, toAscii(await readFile(file, "utf8")));
  };
  await Promise.all([
    bundleMain(outfile, plugins),
    bundleMain(join(dirname(outfile), "admin.cjs"), [onlyAdminCommands]),
    bundle(readingWorker, join(dirname(outfile), "reading-worker.cjs")),
    bundle(registryWorker, join(dirname(outfile), "registry-worker.cjs")),
    // The launcher needs the limit before it loads the command.
    bundle("packages/runtime/src/node/memory-limit.ts", join(dirname(outfile), "memory-limit.cjs")),
  ]);
  // The launcher chooses the bundle and the V8 flags before it loads the command.
  const traits = [...listedCommands].map(([name, { isAdmin, movesRecords }]) => [name, { isAdmin, movesRecords }]);
  await writeFile(join(dirname(outfile), "command-list.cjs"), `module.exports = new Map(${JSON.stringify(traits)});\n`);
}

/**
 * One character beyond Latin-1 makes V8 store the whole source with two bytes per character. esbuild escapes such characters, except in
 * tagged templates and regular expressions.
 */
function toAscii(source: string): string {
  return source.replaceAll(/[\u0080-\uffff]/g, (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`);
}
