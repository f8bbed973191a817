import { cp, mkdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { build } from "esbuild";
import { pack } from "../../../scripts/support/npm.ts";
import { dependsOn, type PublicPackage, publicPackages } from "../../../scripts/support/public-packages.ts";
import { newUser } from "../../publish/package-managers.ts";
import { type Registry, startRegistry } from "../../publish/registry.ts";
import { type Command, installTools, run, tools } from "../../publish/tools.ts";
import { downloads } from "../../rigs/kafka/jars.ts";

/** The range must exclude 2.2.4: npm and pnpm keep a locked kafkajs whose version fits, although the alias names another package. */
const ALIAS = { kafkajs: "npm:@ottla/kafkajs@^2.3" };

interface Manager {
  /** What package.json needs besides the alias, so that libraries get no kafkajs of their own. */
  readonly override: object;
  readonly install: Command;
  readonly node?: Command;
}

export const MANAGERS: Readonly<Record<string, Manager>> = {
  npm: { override: { overrides: ALIAS }, install: ["npm", "install", "--ignore-scripts"] },
  pnpm: { override: { pnpm: { overrides: ALIAS } }, install: [...tools.pnpm, "install", "--ignore-scripts"] },
  yarn: {
    override: { resolutions: ALIAS },
    install: [...tools.yarnBerry, "install", "--mode=skip-build"],
    node: [...tools.yarnBerry, "node"],
  },
  "yarn-1": { override: { resolutions: ALIAS }, install: [...tools.yarnClassic, "install", "--ignore-scripts"] },
};

/** They stay out of the project, which is installed several times with empty caches. */
const PACKAGING_TOOLS = {
  "@types/node": "26.6.13",
  esbuild: "0.28.2",
  jest: "30.5.2",
  "jest-27": "npm:jest@27.5.1",
  "jest-environment-jsdom": "30.5.2",
  kafkajs: "2.2.4",
  "node-types-for-4": "npm:@types/node@18.11.18",
  "typescript-4": "npm:typescript@4.9.5",
  "typescript-5": "npm:typescript@5.9.3",
};

export interface Project {
  readonly cwd: string;
  readonly env: NodeJS.ProcessEnv;
  readonly node: Command;
}

/** Publishes the current build to a local registry, and installs the project from there with each of the package managers.
 * @returns the projects by their managers, and as "original" that of npm before the switch */
export async function installProjects(scratch: string, managers: ReadonlySet<string>): Promise<Map<string, Project>> {
  const projects = new Map<string, Project>();
  if (managers.size === 0) return projects;
  await installTools();
  await using registry = await startRegistry(join(scratch, "registry"));
  await publish(join(scratch, "releaser"), registry);
  for (const name of managers) {
    const startedMs = performance.now();
    const original = await installOriginal(join(scratch, name), registry, MANAGERS[name]!);
    if (name === "npm") projects.set("original", await copyOf(original));
    projects.set(name, await switchToDropIn(original, MANAGERS[name]!));
    console.log(`Installed with ${name} in ${Math.round((performance.now() - startedMs) / 1_000)} s`);
  }
  return projects;
}

async function publish(home: string, registry: Registry): Promise<void> {
  const env = await newUser(home, registry.url, [`${registry.url.replace("http:", "")}:_authToken=${await registry.logIn()}`]);
  const needed: PublicPackage[] = [];
  for (const each of publicPackages().reverse())
    if (each.manifest.name === "@ottla/kafkajs" || needed.some(({ manifest }) => dependsOn(manifest, each.manifest.name)))
      needed.push(each);
  const directories = needed.map(({ directory }) => directory);
  pack(directories, home);
  for (const { tarball } of needed) await run(["npm", "publish", join(home, tarball), `--registry=${registry.url}`], { cwd: home, env });
}

/** The project as it is written, with kafkajs itself. */
async function installOriginal(home: string, registry: Registry, { install, node = [process.execPath] }: Manager): Promise<Project> {
  const cwd = join(home, "shop");
  const env = await newUser(home, registry.url);
  await cp(join(import.meta.dirname, "project"), cwd, { recursive: true });
  const tsconfigRaw = { compilerOptions: { experimentalDecorators: true } };
  await build({ entryPoints: [join(cwd, "nest/shop.mts")], outfile: join(cwd, "nest/shop.mjs"), tsconfigRaw });
  await run(install, { cwd, env });
  return { cwd, node, env: { ...env, EXPECTED_PACKAGE: "kafkajs" } };
}

/** Changes package.json and installs again, as a user does whose lockfile has kafkajs. */
async function switchToDropIn({ cwd, env, node }: Project, { override, install }: Manager): Promise<Project> {
  const file = join(cwd, "package.json");
  const manifest: { dependencies: object } = JSON.parse(await readFile(file, "utf8"));
  await writeFile(file, JSON.stringify({ ...manifest, dependencies: { ...manifest.dependencies, ...ALIAS }, ...override }));
  await run(install, { cwd, env });
  return { cwd, node, env: { ...env, EXPECTED_PACKAGE: "@ottla/kafkajs" } };
}

async function copyOf(project: Project): Promise<Project> {
  const cwd = `${project.cwd}-original`;
  await run(["cp", "-a", project.cwd, cwd]);
  return { ...project, cwd };
}

/** @returns their node_modules */
export async function installPackagingTools(): Promise<string> {
  const folder = join(downloads, "kafkajs-packaging");
  await mkdir(folder, { recursive: true });
  await writeFile(join(folder, "package.json"), JSON.stringify({ private: true, dependencies: PACKAGING_TOOLS }));
  await run(["npm", "install", "--prefix", folder, "--prefer-offline", "--ignore-scripts", "--no-bin-links", "--no-audit", "--no-fund"]);
  return join(folder, "node_modules");
}
