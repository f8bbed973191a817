// Builds what runs: the `ottla` command and the packages, whose types come from the compiler. With the argument `command` only the command,
// without the compiler.
import { cp } from "node:fs/promises";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { buildCommand } from "./support/build-command.ts";
import { buildPage } from "./support/build-page.ts";
import { buildThread } from "./support/build-thread.ts";
import { bundlePackages } from "./support/bundle-packages.ts";
import { copyDropInEntries } from "./support/drop-in.ts";
import { publishTypes } from "./support/publish-types.ts";

const root = join(dirname(fileURLToPath(import.meta.url)), "..");

if (process.argv[2] === "command") {
  process.stderr.write("Building the ottla command\n");
  await buildPage();
  await buildCommand();
} else {
  await buildPage();
  await Promise.all([buildCommand(), buildThread(), bundlePackages(), copyDropInEntries()]);
  await publishTypes();
  // The contract for clients in other languages ships with the client.
  await cp(join(root, "proto/ottla/v1/client.proto"), join(root, "packages/client/proto/ottla/v1/client.proto"));
}
