import { randomUUID } from "node:crypto";
import { rmSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";
import { bundled } from "../../scripts/support/bundle-options.ts";
import { type Edit, edited } from "./edited-source.ts";

/** Bundles a program, so that it can have planted faults and runs without the TypeScript loader.
 * @returns a file that exists until this process ends */
export async function bundleProgram(entry: URL, edits: readonly Edit[]): Promise<string> {
  const outfile = fileURLToPath(new URL(`../../node_modules/.cache/ottla-programs/${randomUUID()}.cjs`, import.meta.url));
  process.once("exit", () => rmSync(outfile, { force: true }));
  await build({
    ...bundled,
    entryPoints: [fileURLToPath(entry)],
    outfile,
    // Simulated nodes have no HTTP, and the page that the gateway shows may not have been built.
    external: [...bundled.external, "level", "@ottla/gateway", "@ottla/registry"],
    plugins: [edited("Sabotage", edits), ...bundled.plugins],
  });
  return outfile;
}
