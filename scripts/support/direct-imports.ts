// A bundle initializes a module when it is first imported, together with all that the module imports. A package's index imports the whole
// package, so a command that needs one constant of the broker would initialize all of the broker. The build therefore points each import
// from a package at the file that declares the name. A statement in an index therefore does not run in the command, and no module may rely on
// another's side effects unless it imports that module. The order of initialization does not matter, because imports have no cycles.
import { readFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { fileURLToPath } from "node:url";
import type { Plugin } from "esbuild";
import { parseSync, type StaticExportEntry } from "oxc-parser";

const packages = fileURLToPath(new URL("../../packages", import.meta.url));

/**
 * A statement that takes names from one of our packages, as the formatter writes it: `import { a } from "…";`, `export { a } from "…";` or
 * `const { a } = await import("…");`. Other forms are left as they are.
 */
const NAMES_FROM_PACKAGE = /^ *(import|export|const) \{([\w\s,$]*)\} (?:from |= await import\()"(@ottla\/[\w/-]+)"\)?;/gm;

interface Declaration {
  readonly file: string;
  /** The name under which the file exports the value, or `*` if the value is the file's namespace. */
  readonly name: string;
}

/** The plugin that makes imports bypass the indexes of our packages. */
export function directImports(): Plugin {
  const exportsByFile = new Map<string, ReadonlyMap<string, Declaration>>();

  /** Where each value that the file exports is declared. */
  function exportsOf(file: string): ReadonlyMap<string, Declaration> {
    return exportsByFile.getOrInsertComputed(file, () => {
      const { staticExports } = parseSync(file, readFileSync(file, "utf8")).module;
      const values = staticExports.flatMap(({ entries }) => entries).filter(({ isType }) => !isType);
      // A name of the file's own hides the same name from `export *`.
      const starsFirst = values.toSorted((a, b) => Number(a.exportName.name !== null) - Number(b.exportName.name !== null));
      return new Map(starsFirst.flatMap((entry) => declarationsOf(entry, file)));
    });
  }

  function declarationsOf({ moduleRequest, importName, exportName }: StaticExportEntry, file: string): [string, Declaration][] {
    const source = moduleRequest === null ? null : sourceOf(moduleRequest.value, file);
    const { name } = exportName;
    if (name === null) return source === null ? [] : [...exportsOf(source)];
    if (source === null) return [[name, { file, name }]];
    if (importName.name === null) return [[name, { file: source, name: "*" }]];
    return [[name, exportsOf(source).get(importName.name) ?? { file, name }]];
  }

  /** The file from which the importer gets a name directly, as a string literal, and the name that the value has there. */
  function directly(name: string, specifier: string, importer: string): { from: string; name: string } {
    const index = sourceOf(specifier, importer);
    const found = index === null ? undefined : exportsOf(index).get(name);
    // The bundler reports a name that does not exist.
    if (found === undefined) return { from: `"${specifier}"`, name };
    return { from: `"./${relative(dirname(importer), found.file).replaceAll("\\", "/")}"`, name: found.name };
  }

  function rewrite(source: string, importer: string): string {
    return source.replaceAll(NAMES_FROM_PACKAGE, (whole, keyword: string, list: string, specifier: string) => {
      const items = list.split(",").map((item) => item.trim());
      const values = items.filter((item) => item !== "" && !item.startsWith("type "));
      const statements = values.map((item) => {
        const [exported = "", alias = exported] = item.split(/\s+as\s+/);
        const { from, name } = directly(exported, specifier, importer);
        if (keyword === "const") return `const ${name === "*" ? alias : `{ ${name}: ${alias} }`} = await import(${from});`;
        return `${keyword} ${name === "*" ? `* as ${alias}` : `{ ${name} as ${alias} }`} from ${from};`;
      });
      // The line breaks stay, so that the source map has the lines of the file on disk.
      return statements.join(" ") + whole.replaceAll(/[^\n]/g, "");
    });
  }

  return {
    name: "direct-imports",
    setup({ onLoad }) {
      onLoad({ filter: /\.ts$/ }, ({ path }) => ({ contents: rewrite(readFileSync(path, "utf8"), path), loader: "ts" }));
    },
  };
}

/** The TypeScript source that an import names, or null if it is not ours. */
function sourceOf(specifier: string, importer: string): string | null {
  if (specifier.startsWith(".")) return specifier.endsWith(".ts") ? join(dirname(importer), specifier) : null;
  const [scope, name = "", entry = "index"] = specifier.split("/");
  return scope === "@ottla" ? join(packages, name, "src", `${entry}.ts`) : null;
}
