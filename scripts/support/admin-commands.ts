// Node.js takes longer to load a bundle the larger it is, however little of it runs. The commands that need little more than the client
// therefore have a bundle of their own. A process loads either that or the whole command, so no module exists twice.
import { basename } from "node:path";
import type { Plugin } from "esbuild";

/** The launcher runs these from the smaller bundle. Each has the name of its file in `packages/cli/src/commands`. */
export const adminCommands: readonly string[] = [
  "acl",
  "broker",
  "config",
  "context",
  "feature",
  "group",
  "offsets",
  "partition",
  "quota",
  "streams",
  "topic",
  "transaction",
  "user",
];

/** The plugin that leaves the code of all other commands out. */
export const onlyAdminCommands: Plugin = {
  name: "only-admin-commands",
  setup({ onResolve }) {
    onResolve({ filter: /^\.\/commands\// }, ({ importer, path }) =>
      basename(importer) === "command-list.ts" && !adminCommands.includes(basename(path, ".ts")) ? { external: true } : null,
    );
  },
};
