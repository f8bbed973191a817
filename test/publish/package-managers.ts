import { mkdir, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { type Command, root, tools } from "./tools.ts";

export interface PackageManager {
  readonly name: string;
  readonly add: Command;
  /** Runs the command of an installed package. */
  readonly exec: Command;
  /** What must be installed to run a TypeScript file, and the command that does. */
  readonly typeScript: { readonly needs: readonly string[]; readonly run: Command };
}

export const packageManagers: readonly PackageManager[] = [
  withNodeModules("npm", ["npm", "install"], ["npm", "exec", "--no", "--"]),
  withNodeModules("pnpm", [...tools.pnpm, "add"], [...tools.pnpm, "exec"]),
  withNodeModules("Yarn 1", [...tools.yarnClassic, "add"], [...tools.yarnClassic, "--silent", "run"]),
  {
    name: "Yarn 4 with Plug'n'Play",
    add: [...tools.yarnBerry, "add"],
    exec: [...tools.yarnBerry, "run"],
    typeScript: { needs: ["tsx@4.23.18"], run: [...tools.yarnBerry, "run", "tsx"] },
  },
  { name: "Bun", add: [...tools.bun, "add"], exec: [...tools.bun, "run"], typeScript: { needs: [], run: tools.bun } },
];

/** A project with node_modules can use this repository's tsx. To install it, Yarn 1 would download esbuild for every platform. */
function withNodeModules(name: string, add: Command, exec: Command): PackageManager {
  return { name, add, exec, typeScript: { needs: [], run: [process.execPath, join(root, "node_modules/tsx/dist/cli.mjs")] } };
}

/** The environment of a new user, for whom every package manager knows only the given registry. The caches are empty: an earlier run has
 * published other contents under the same version.
 * @param npmrc more lines for the user's .npmrc */
export async function newUser(home: string, registry: string, npmrc: readonly string[] = []): Promise<NodeJS.ProcessEnv> {
  const files = {
    ".npmrc": [`registry=${registry}`, "audit=false", "fund=false", "update-notifier=false", ...npmrc],
    ".yarnrc": [`registry "${registry}"`, "disable-self-update-check true"],
    ".yarnrc.yml": [
      `npmRegistryServer: "${registry}"`,
      'unsafeHttpWhitelist: ["127.0.0.1"]',
      "enableTelemetry: false",
      // Yarn would refuse packages that were published a moment ago.
      "npmMinimalAgeGate: 0",
    ],
  };
  await mkdir(home, { recursive: true });
  for (const [name, lines] of Object.entries(files)) await writeFile(join(home, name), `${lines.join("\n")}\n`);
  return {
    HOME: home,
    PATH: `${dirname(process.execPath)}:${process.env["PATH"]}`,
    npm_config_registry: registry,
    NO_COLOR: "1",
    DO_NOT_TRACK: "1",
  };
}
