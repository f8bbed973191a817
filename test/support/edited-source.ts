import { readFile } from "node:fs/promises";
import type { Plugin } from "esbuild";

export interface Edit {
  /** The path from the root of the repository. */
  readonly file: string;
  /** The text to replace. The file must have it once. */
  readonly intact: string;
  /** The text that takes its place. */
  readonly broken: string;
}

/** Changes sources before they are bundled, to see whether the tests notice.
 * @param name for errors of the build */
export function edited(name: string, edits: readonly Edit[]): Plugin {
  return {
    name: "edited-source",
    setup({ onLoad, onEnd }) {
      const missing = new Set(edits.map(({ file }) => file));
      for (const changed of missing)
        onLoad({ filter: new RegExp(`/${changed.replaceAll(/[.]/g, "\\.")}$`) }, async ({ path }) => {
          missing.delete(changed);
          let contents = await readFile(path, "utf8");
          for (const { intact, broken } of edits.filter(({ file }) => file === changed)) {
            const times = contents.split(intact).length - 1;
            if (times !== 1) return { errors: [{ text: `${name}: "${intact}" stands in ${changed} ${times} times, not once` }] };
            contents = contents.replace(intact, () => broken);
          }
          return { contents, loader: "ts" };
        });
      onEnd(() => (missing.size === 0 ? null : { errors: [{ text: `${name}: ${[...missing].join(", ")} is not part of the bundle` }] }));
    },
  };
}
