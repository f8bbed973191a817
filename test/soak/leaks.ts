import { rmSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";
import { bundled } from "../../scripts/support/bundle-command.ts";
import { type Edit, edited } from "../support/edited-source.ts";

/** Leaks that `--sabotage` plants. */
export const LEAKS = {
  /** Each client connection leaves a timer behind, which holds the connection. */
  node: {
    file: "packages/broker/src/clients/client-connection.ts",
    intact: "this.#transport = transport;",
    broken: "this.#transport = transport; shared.clock.after(2e9, () => this.protocol);",
  },
  /** A client keeps its closed consumers. */
  client: {
    file: "packages/client/src/ottla.ts",
    intact: "new Consumer<unknown>(this.#client, options, (consumer) => open.delete(consumer))",
    broken: "new Consumer<unknown>(this.#client, options, () => {})",
  },
  /** The offsets of empty groups never expire. */
  offsets: {
    file: "packages/controller/src/groups/expire-offsets.ts",
    intact: "retentionMinutes * MINUTE_MS",
    broken: "Infinity",
  },
} satisfies Record<string, Edit>;

/** Bundles a program of this folder, so that it can have a leak and no TypeScript loader is measured.
 * @returns a file that exists until this process ends */
export async function bundleProgram(name: string, edits: readonly Edit[]): Promise<string> {
  const outfile = fileURLToPath(new URL(`../../node_modules/.cache/ottla-soak/${name}-${process.pid}.cjs`, import.meta.url));
  process.once("exit", () => rmSync(outfile, { force: true }));
  await build({
    ...bundled,
    entryPoints: [fileURLToPath(new URL(`${name}.ts`, import.meta.url))],
    outfile,
    external: [...bundled.external, "level", "@ottla/gateway", "@ottla/registry"],
    plugins: [edited("Soak", edits), ...bundled.plugins],
  });
  return outfile;
}
