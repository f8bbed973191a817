// Node.js takes longer to load a bundle the larger it is, however little of it runs. The commands that need little more than the client
// therefore have a bundle of their own. A process loads either that or the whole command, so no module exists twice.
import { basename } from "node:path";
import type { Plugin } from "esbuild";
import { listedCommands } from "../../packages/cli/src/command-list.ts";

/** The launcher runs these from the smaller bundle. */
export const adminCommands: readonly string[] = [...listedCommands].filter(([, { isAdmin }]) => isAdmin).map(([name]) => name);

/** The plugin that leaves the code of all other commands out. Their imports stay in the bundle, but never run. */
export const onlyAdminCommands: Plugin = {
  name: "only-admin-commands",
  setup({ onResolve }) {
    onResolve({ filter: /^\.\/commands\// }, ({ importer, path }) =>
      basename(importer) === "command-list.ts" && !adminCommands.includes(basename(path, ".ts")) ? { external: true } : null,
    );
  },
};
