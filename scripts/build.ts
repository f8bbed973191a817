// Builds what runs: the `ottla` command and the packages, whose types come from the compiler. With the argument `command` only the command,
// without the compiler.
import { existsSync } from "node:fs";
import { cp, readdir, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { buildCommand } from "./support/build-command.ts";
import { buildPage } from "./support/build-page.ts";
import { buildThread } from "./support/build-thread.ts";
import { bundlePackages } from "./support/bundle-packages.ts";

const root = join(dirname(fileURLToPath(import.meta.url)), "..");

if (process.argv[2] === "command") {
  process.stderr.write("Building the ottla command\n");
  await buildPage();
  await buildCommand();
} else {
  await buildPage();
  await Promise.all([buildCommand(), buildThread(), bundlePackages()]);
  await removeLeftovers();
  // The contract for clients in other languages ships with the client.
  await cp(join(root, "proto/ottla/v1/client.proto"), join(root, "packages/client/proto/ottla/v1/client.proto"));
}

/** Removes what the compiler wrote and no package should ship: JavaScript, which the bundles replace, and the types of deleted sources. */
async function removeLeftovers(): Promise<void> {
  for (const name of await readdir(join(root, "packages"))) {
    const dist = join(root, "packages", name, "dist");
    if (!existsSync(dist)) continue;
    // Fails when another build ends meanwhile and removes a folder. That build then removes the rest too.
    for (const file of await readdir(dist, { recursive: true }).catch(() => [])) {
      const compiled = /^(?!bundle|index\.js$)(.*?)(\.d\.ts|\.js)(\.map)?$/.exec(file);
      const source = join(root, "packages", name, "src", `${compiled?.[1]}.ts`);
      if (compiled && (compiled[2] === ".js" || compiled[3] === ".map" || !existsSync(source))) await rm(join(dist, file), { force: true });
    }
  }
}
