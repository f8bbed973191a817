import { existsSync } from "node:fs";
import { readdir, readFile, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { dropInDist, forTypeScript4 } from "./drop-in.ts";
import { importedDeclarations, withoutInternals } from "./public-declarations.ts";
import { replace } from "./replace.ts";

const packages = join(import.meta.dirname, "../../packages");

/** Copies the declarations that each package's entry points need from `dist/compiled`, against which the other packages compile, to `dist`. */
export async function publishTypes(): Promise<void> {
  await Promise.all((await readdir(packages)).map((name) => publishTypesIn(join(packages, name, "dist"))));
}

async function publishTypesIn(dist: string): Promise<void> {
  const entries = ["index", "internal"].filter((entry) => existsSync(join(dist, "compiled", `${entry}.d.ts`)));
  // The compiler would reject the types of an ES module in a CommonJS module, which matters only to what runs.
  for (const entry of entries) await replace(join(dist, `${entry}.d.cts`), `// @ts-ignore\nexport * from "./${entry}.js";\n`);
  const needed = new Set(entries.map((entry) => `${entry}.d.ts`));
  for (const file of needed) {
    const declarations = withoutInternals(await readFile(join(dist, "compiled", file), "utf8"));
    await replace(join(dist, file), dist === dropInDist ? forTypeScript4(declarations) : declarations);
    for (const imported of importedDeclarations(declarations)) needed.add(join(dirname(file), imported));
  }
  // The listing fails when another build removes a folder meanwhile. That build then removes these files too.
  for (const file of await readdir(dist, { recursive: true }).catch(() => []))
    if (/(\.d\.ts|\.tsbuildinfo)$/.test(file) && !file.startsWith("compiled") && !needed.has(file))
      await rm(join(dist, file), { force: true });
}
