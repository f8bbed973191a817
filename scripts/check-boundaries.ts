// Imports between packages only go down, through each package's src/index.ts, and package.json and tsconfig.json name exactly what is
// imported, in the versions that the ADRs pin.
import { readdirSync, readFileSync } from "node:fs";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { layerViolations } from "./boundaries/layers.ts";
import { violations, type PackageFiles } from "./boundaries/rules.ts";

interface PackageJson {
  readonly name: string;
  readonly private?: boolean;
  readonly dependencies?: Readonly<Record<string, string>>;
  readonly optionalDependencies?: Readonly<Record<string, string>>;
  readonly peerDependencies?: Readonly<Record<string, string>>;
  readonly peerDependenciesMeta?: Readonly<Record<string, { readonly optional?: boolean }>>;
  readonly devDependencies?: Readonly<Record<string, string>>;
}

const root = path.join(path.dirname(fileURLToPath(import.meta.url)), "..");

function readJson<T>(...segments: string[]): T {
  return JSON.parse(readFileSync(path.join(root, ...segments), "utf8")) as T;
}

function requiredPeers({ peerDependencies = {}, peerDependenciesMeta = {} }: PackageJson): string[] {
  return Object.keys(peerDependencies).filter((name) => peerDependenciesMeta[name]?.optional !== true);
}

function read(directory: string): PackageFiles {
  const manifest = readJson<PackageJson>(directory, "package.json");
  const tsconfig = readJson<{ references?: { path: string }[] }>(directory, "tsconfig.json");
  const files = readdirSync(path.join(root, directory, "src"), { recursive: true, encoding: "utf8" }).filter((file) =>
    file.endsWith(".ts"),
  );
  return {
    name: manifest.name,
    directory,
    dependencies: Object.keys(manifest.dependencies ?? {}),
    optionalDependencies: Object.keys(manifest.optionalDependencies ?? {}),
    peerDependencies: requiredPeers(manifest),
    peersToProvide: manifests.filter(({ name }) => manifest.dependencies?.[name] !== undefined).flatMap(requiredPeers),
    devDependencies: Object.keys(manifest.devDependencies ?? {}),
    references: (tsconfig.references ?? []).map((reference) => reference.path),
    sources: new Map(
      files.map((file) => [
        path.posix.join(directory, "src", file.replaceAll("\\", "/")),
        readFileSync(path.join(root, directory, "src", file), "utf8"),
      ]),
    ),
  };
}

const { workspaces } = readJson<{ workspaces: string[] }>("package.json");
const manifests = workspaces.map((directory) => readJson<PackageJson>(directory, "package.json"));
const found = workspaces.map(read).flatMap((pack) => [...violations(pack), ...layerViolations(pack)]);
found.push(...missingInRoot(), ...changedPins());
for (const violation of found) console.error(violation);
if (found.length > 0) process.exitCode = 1;

/** Installed from its git address, the repository is one package, whose package.json has to name what its packages need. */
function missingInRoot(): string[] {
  const installed = readJson<PackageJson>("package.json");
  const carried = { ...installed.dependencies, ...installed.optionalDependencies };
  return manifests
    .filter((manifest) => manifest.private !== true)
    .flatMap((manifest) => Object.entries({ ...manifest.dependencies, ...manifest.optionalDependencies }))
    .filter(([name, version]) => !name.startsWith("@ottla/") && carried[name] !== version)
    .map(([name, version]) => `package.json must depend on ${name} ${version}, as the packages do`);
}

/** An ADR holds a dependency back with the words "`NAME` is pinned to VERSION". Only a change of that ADR allows another version. */
function changedPins(): string[] {
  const folder = "docs/internals/adr";
  return readdirSync(path.join(root, folder)).flatMap((file) => {
    const pins = readFileSync(path.join(root, folder, file), "utf8").matchAll(/`([^`]+)` is pinned to (\d+\.\d+\.\d+)/g);
    return [...pins].flatMap(([, name = "", pinned]) =>
      [readJson<PackageJson>("package.json"), ...manifests].flatMap((manifest) => {
        const version = { ...manifest.dependencies, ...manifest.optionalDependencies, ...manifest.devDependencies }[name] ?? pinned;
        return version === pinned ? [] : [`${manifest.name} depends on ${name} ${version}, but ${folder}/${file} pins it to ${pinned}`];
      }),
    );
  });
}
