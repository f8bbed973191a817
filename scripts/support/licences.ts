import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("../..", import.meta.url));

/** Comments with the licences of the npm packages that the files belong to.
 * @param files paths from the root of the repository */
export async function licencesOf(files: readonly string[]): Promise<string> {
  const packages = new Set(files.flatMap((file) => /^node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(file)?.[1] ?? []));
  const texts = [...packages].map(async (name) => {
    const directory = join(root, "node_modules", name);
    const licence = (await readdir(directory)).find((file) => /^licen[cs]e/i.test(file));
    if (licence === undefined) throw new Error(`${name} has no licence that could go with its code`);
    return licenceComment(name, await readFile(join(directory, licence), "utf8"));
  });
  return (await Promise.all(texts)).join("");
}

/** A comment that bundlers and minifiers keep. */
export function licenceComment(name: string, licence: string): string {
  return `/*! Contains ${name}:\n\n${licence}*/\n`;
}
