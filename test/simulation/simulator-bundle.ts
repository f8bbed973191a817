import { rmSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";
import { bundled } from "../../scripts/support/bundle-options.ts";
import { edited } from "../support/edited-source.ts";
import { sabotages, type SabotageName } from "./sabotages.ts";

const root = fileURLToPath(new URL("../..", import.meta.url));

const bundles = new Set<string>();
process.once("exit", () => {
  for (const bundle of bundles) rmSync(bundle, { force: true });
});

/** Bundles the simulator and everything that it runs into one file. Workers then start faster, and a safety check can be removed from the
 * bundle.
 * Each process bundles its own file and removes it at its end, so that all of its workers run the same code even if sources change
 * meanwhile.
 * @returns the path of the file */
export async function bundleSimulator(sabotage: SabotageName | null): Promise<string> {
  const outfile = join(root, "node_modules/.cache/ottla-simulator", `${sabotage ?? "intact"}-${process.pid}.cjs`);
  bundles.add(outfile);
  await build({
    ...bundled,
    entryPoints: [join(root, "test/simulation/simulator-worker.ts")],
    outfile,
    // Simulated nodes have no HTTP, and the page that the gateway shows may not have been built.
    external: [...bundled.external, "level", "@grpc/grpc-js", "@ottla/gateway", "@ottla/registry"],
    sourcemap: "inline",
    plugins: sabotage === null ? [] : [edited(`Sabotage ${sabotage}`, sabotages[sabotage])],
  });
  return outfile;
}
