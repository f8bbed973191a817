import type { Plugin } from "vitest/config";

const PACKAGE_SOURCE = /\/packages\/[^/]+\/src\/.*(?<!\.test)\.ts$/;
/** The TypeScript transform, which runs first, prints each import on one line. */
const NAMED_IMPORT = /^import (\{[^}\n]+\}) from ("(?:\.|@ottla\/)[^"]+");$/gm;

/**
 * Binds the named imports of the packages to constants. Vite would turn each use of an import into a call of a getter, and into two if it
 * comes through an index.ts, which V8 cannot inline. The meaning stays the same while no import is cyclic and no export is reassigned.
 */
export function boundImports(): Plugin {
  return {
    name: "bound-imports",
    transform(code, id) {
      if (!PACKAGE_SOURCE.test(id)) return null;
      let count = 0;
      const bound = code.replace(NAMED_IMPORT, (_, names: string, from: string) => {
        const module = `__module${count++}`;
        return `import * as ${module} from ${from}; const ${names.replaceAll(" as ", ": ")} = ${module};`;
      });
      // No line moves, so the source map still holds.
      return { code: bound, map: null };
    },
  };
}
