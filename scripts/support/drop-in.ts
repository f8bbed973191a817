// Unlike the other packages, @ottla/kafkajs is only CommonJS, as kafkajs is.
import { readdir, readFile } from "node:fs/promises";
import { extname, join } from "node:path";
import { replace } from "./replace.ts";

export const dropInDist = join(import.meta.dirname, "../../packages/kafkajs/dist");

/** Puts the entry files around the bundle. Their index.js says why they lie in a folder named node_modules. */
export async function copyDropInEntries(): Promise<void> {
  const from = join(dropInDist, "../commonjs");
  for (const file of await readdir(from, { recursive: true }))
    if (extname(file) !== "")
      await replace(join(dropInDist, file.replace(/^traced/, "node_modules/kafkajs")), await readFile(join(from, file), "utf8"));
}

/** Many services that use kafkajs have TypeScript 4, which knows neither `export type *` nor imports that end in `.ts`. */
export function forTypeScript4(declarations: string): string {
  return declarations.replaceAll(/^export type \*/gm, "export *").replaceAll(/("\.[^"\n]+)\.ts"/g, '$1.js"');
}
