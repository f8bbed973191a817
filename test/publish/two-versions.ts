import { cp, mkdtemp, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { Manifest } from "../../scripts/support/public-packages.ts";
import { run } from "./tools.ts";

/** Publishes the build of a package as if it belonged to a release with another version. */
export async function publishAs(version: string, directory: string, user: { cwd: string; env: NodeJS.ProcessEnv }): Promise<void> {
  const copy = await mkdtemp(join(user.cwd, "package-"));
  await cp(join(directory, "dist"), join(copy, "dist"), { recursive: true, filter: (path) => !path.endsWith("compiled") });
  const text = await readFile(join(directory, "package.json"), "utf8");
  const { name, version: built }: Manifest = JSON.parse(text);
  const manifest: Manifest = JSON.parse(text.replaceAll(/(?<="(?:version|@ottla\/\w+)": ")[^"]+/g, version));
  // Yarn 1 would download the optional addons for every platform.
  await writeFile(join(copy, "package.json"), JSON.stringify({ ...manifest, optionalDependencies: {} }));
  if (name === "@ottla/protocol") {
    const file = join(copy, "dist/index.cjs");
    await writeFile(file, (await readFile(file, "utf8")).replace(`version = "${built}"`, `version = "${version}"`));
  }
  await run(["npm", "publish", "--ignore-scripts", "--tag=latest", copy], user);
}
