// The files that deploy a cluster, as the `ottla` package ships them. They have the same paths as in the repository, so the manual's
// commands work in either.
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join, relative } from "node:path";

const root = join(import.meta.dirname, "../..");
const BUILD_STEPS = /^WORKDIR \/build\n[^]*?^RUN .*scripts\/build\.ts.*\n/m;
const COPY_STEPS = `WORKDIR /build
COPY package.json packages/cli/
COPY bin packages/cli/bin
COPY dist/bundle packages/cli/dist/bundle
COPY deploy deploy
COPY LICENSE ./
`;

/** @returns the contents of the files, by their paths in the package */
export function deployFiles(): Map<string, string> {
  const paths = ["docker-compose.yml", "docker-compose.secure.yml", ...filesIn(root, "deploy").filter((path) => !path.includes(".test."))];
  const dockerfile = read("Dockerfile");
  if (!BUILD_STEPS.test(dockerfile)) throw new Error(`The Dockerfile has no steps that match ${BUILD_STEPS}`);
  // The package has no sources, but it has what those steps would build.
  return new Map(paths.map((path) => [path, read(path)])).set("Dockerfile", dockerfile.replace(BUILD_STEPS, COPY_STEPS));
}

/** Reads a file of the repository. Git for Windows checks out other line ends. */
export function read(path: string): string {
  return readFileSync(join(root, path), "utf8").replaceAll("\r\n", "\n");
}

/** The files at any depth of a folder, by their paths from `directory`. */
export function filesIn(directory: string, folder: string): string[] {
  const path = join(directory, folder);
  const entries = existsSync(path) ? readdirSync(path, { recursive: true, withFileTypes: true }) : [];
  const files = entries.filter((entry) => entry.isFile());
  return files.map(({ parentPath, name }) => relative(directory, join(parentPath, name)).replaceAll("\\", "/")).sort();
}
