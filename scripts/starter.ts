// Installs the packages of this clone into a project, which it creates if there is none: docs/getting-started.md.
import { spawnSync } from "node:child_process";
import { existsSync, readdirSync, rmSync } from "node:fs";
import { isAbsolute, join, relative, resolve, sep } from "node:path";
import { parseArgs } from "node:util";
import { configurePnpm, createProject, managerOf, readManifest, writeManifest } from "./starter/project.ts";
import { packForProject } from "./starter/tarballs.ts";
import { buildAll } from "./support/build-all.ts";
import { dependsOn, type PublicPackage, publicPackages } from "./support/public-packages.ts";

const USAGE = `npm run starter -- FOLDER [PACKAGE...]   creates a project in FOLDER, or updates Ottla's packages in the one there
  PACKAGE      adds it and what it needs, such as @ottla/test; by default ottla and @ottla/client, if the project has none
  --kafkajs    replaces the project's kafkajs with @ottla/kafkajs, and adds only what that needs
  --pnpm       installs with pnpm; an existing project keeps its package manager
  --no-build   takes the existing build`;
/** Where a project keeps the tarballs. */
const VENDOR = "vendor/ottla";
const DROP_IN = "@ottla/kafkajs";
const BY_DEFAULT = ["ottla", "@ottla/client"];

const root = join(import.meta.dirname, "..");
try {
  await run(readOptions());
} catch (error) {
  console.error(error instanceof Error ? error.message : error);
  process.exitCode = 1;
}

interface Options {
  /** As the user wrote it. */
  readonly folder: string;
  readonly directory: string;
  /** The packages to add. */
  readonly names: readonly string[];
  readonly replacesKafkajs: boolean;
  readonly prefersPnpm: boolean;
  readonly builds: boolean;
}

function readOptions(): Options {
  const flag = { type: "boolean", default: false } as const;
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: { kafkajs: flag, pnpm: flag, "no-build": flag, help: flag },
  });
  const [folder, ...names] = positionals;
  if (values.help || folder === undefined) throw new Error(USAGE);
  const unknown = names.find((name) => name === DROP_IN || !publicPackages().some(({ manifest }) => manifest.name === name));
  if (unknown !== undefined) throw new Error(`Cannot add a package "${unknown}".\n${USAGE}`);
  const directory = resolve(process.env["INIT_CWD"] ?? ".", folder);
  const fromClone = relative(root, directory);
  if (fromClone.split(sep)[0] !== ".." && !isAbsolute(fromClone))
    throw new Error(`${directory} is inside the clone. Name a folder outside it, such as ../shop.`);
  return {
    folder,
    directory,
    names,
    // npm keeps the options that stand before the `--` for itself, and passes them on in the environment.
    replacesKafkajs: values.kafkajs || process.env["npm_config_kafkajs"] === "true",
    prefersPnpm: values.pnpm || process.env["npm_config_pnpm"] === "true",
    builds: !values["no-build"],
  };
}

async function run({ folder, directory, names, replacesKafkajs, prefersPnpm, builds }: Options): Promise<void> {
  const isNew = !existsSync(join(directory, "package.json"));
  if (isNew && replacesKafkajs) throw new Error(`--kafkajs changes an existing project, but ${directory} has no package.json`);
  if (isNew) createProject(directory);
  const manager = prefersPnpm && !existsSync(join(directory, "package-lock.json")) ? "pnpm" : managerOf(directory);
  if (manager !== "npm" && manager !== "pnpm") throw new Error(`${directory} uses ${manager}, but this command knows only npm and pnpm`);
  console.log("Packing Ottla's packages");
  if (builds) await buildAll({ keepsCommand: true });
  const tarballs = addPackages(directory, manager, isNew ? [...BY_DEFAULT, ...names] : names, replacesKafkajs);
  console.log(`Installing them in ${directory}`);
  // With CI=true, pnpm refuses to change the lockfile unless it is told to.
  const install = manager === "pnpm" ? "pnpm install --no-frozen-lockfile" : "npm install";
  // No package of a new project needs its install script, and that of the optional zstd addon may start a compiler.
  const command = `${install} --prefer-offline${isNew ? " --ignore-scripts" : ""}`;
  const env = { ...process.env, npm_config_audit: "false", npm_config_fund: "false" };
  if (spawnSync(command, { cwd: directory, env, shell: true, stdio: "inherit" }).status !== 0)
    throw new Error(`"${command}" has failed in ${directory}. Fix the cause, and run it there again.`);
  for (const file of readdirSync(join(directory, VENDOR)))
    if (/^ottla-.*\.tgz$/.test(file) && !tarballs.includes(file)) rmSync(join(directory, VENDOR, file));
  console.log(`\nDone. Keep ${VENDOR} with the project: package.json refers to it.`);
  console.log(`To add another package, name it: npm run starter -- "${folder}" @ottla/test`);
  if (existsSync(join(directory, "shop.ts")))
    console.log(`While a node runs:\n  cd ${/\s/.test(folder) ? `"${folder}"` : folder}\n  npx tsx shop.ts`);
  else if (!replacesKafkajs)
    console.log(`The project existed, so it got no shop.ts. Save the README's program as shop.mts, and run: npx tsx shop.mts`);
}

/** Adds the tarballs to the project, and updates those that it has.
 * @returns their names */
function addPackages(directory: string, manager: string, names: readonly string[], replacesKafkajs: boolean): string[] {
  const manifest = readManifest(directory);
  const declared = { ...manifest.devDependencies, ...manifest.dependencies };
  const isVendored = (name: string): boolean => declared[name]?.startsWith(`file:${VENDOR}/`) === true;
  const hasDropIn = replacesKafkajs || isVendored("kafkajs");
  const isUsed = (name: string): boolean => (replacesKafkajs ? isVendored(name) : name in declared);
  const needed = withDependencies((name) => (name === DROP_IN ? hasDropIn : names.includes(name) || isUsed(name)));
  const packages = needed.length > 0 ? needed : withDependencies((name) => BY_DEFAULT.includes(name));
  const tarballs = new Map(packages.map((each) => [each.manifest.name, packForProject(each, join(directory, VENDOR))]));
  for (const [name, tarball] of tarballs) {
    const alias = name === DROP_IN ? "kafkajs" : name;
    const section = manifest.devDependencies?.[alias] !== undefined && !replacesKafkajs ? "devDependencies" : "dependencies";
    delete manifest[section === "dependencies" ? "devDependencies" : "dependencies"]?.[alias];
    manifest[section] = { ...manifest[section], [alias]: `file:${VENDOR}/${tarball}` };
  }
  const dropIn = tarballs.get(DROP_IN);
  if (manager === "pnpm") configurePnpm(directory, dropIn && join(directory, VENDOR, dropIn));
  else if (dropIn !== undefined) manifest.overrides = { ...manifest.overrides, kafkajs: "$kafkajs" };
  writeManifest(directory, manifest);
  return [...tarballs.values()];
}

function withDependencies(isWanted: (name: string) => boolean): PublicPackage[] {
  const needed: PublicPackage[] = [];
  for (const each of publicPackages().reverse())
    if (isWanted(each.manifest.name) || needed.some(({ manifest }) => dependsOn(manifest, each.manifest.name))) needed.push(each);
  return needed;
}
