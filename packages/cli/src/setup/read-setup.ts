import { readFileSync, statSync } from "node:fs";
import { registerHooks, type RegisterHooksOptions } from "node:module";
import { fileURLToPath, pathToFileURL } from "node:url";
import type { Setup } from "@ottla/client";
import { decodeText, messageOf } from "@ottla/host";
import { parse, type ParseError, printParseErrorCode, visit } from "jsonc-parser";
import { UsageError } from "../exit-codes.ts";
import { jsonProblem } from "../schemas/schema-file.ts";

const COMPILER_ADVICE =
  "Node.js only strips the types: import a type with `import type`. For enums, decorators, path aliases or __dirname, " +
  "give the compiled .js file, or install tsx and set NODE_OPTIONS=--import=tsx";

/** Reads a set-up from JSON, or from the default export of a module. The client checks its contents.
 * @throws UsageError */
export async function readSetup(path: string): Promise<Setup> {
  let text: string;
  try {
    text = decodeText(readFileSync(path));
  } catch (error) {
    throw new UsageError(`Cannot read ${path}: ${messageOf(error)}`);
  }
  if (text.trim() === "") throw new UsageError(`${path} is empty`);
  if (/\.ya?ml$/.test(path)) throw new UsageError(`Cannot read ${path}: a set-up is JSON, TypeScript or JavaScript, not YAML`);
  if (!/\.[cm]?[jt]s$/.test(path)) return parseSetup(text, path);
  if (/^\s*\{\s*"/.test(text)) throw new UsageError(`${path} holds JSON; rename it to .json, or put "export default" before the first {`);
  return await importSetup(path);
}

function parseSetup(text: string, path: string): Setup {
  const errors: ParseError[] = [];
  // Deleting the last line of a list leaves a comma behind.
  const setup: Setup = parse(text, errors, { allowTrailingComma: true });
  if (errors[0] !== undefined) throw new UsageError(`${path} is not valid JSON: ${jsonProblem(text, errors[0], printParseErrorCode)}`);
  // A second entry for a user, as a merge leaves it, would revoke the permissions of the first.
  const seen = new Set<string>();
  visit(text, {
    onObjectProperty(name, _offset, _length, line, _column, parents) {
      const key = JSON.stringify([...parents(), name]);
      if (seen.has(key)) throw new UsageError(`${path} has "${name}" twice; merge the one at line ${line + 1} into the first`);
      seen.add(key);
    },
    // JavaScript has rounded such a number. A setting takes its digits as text, and a schema needs them as a number.
    onLiteralValue(value, offset, length, _line, _column, pathOf) {
      if (typeof value !== "number" || Math.abs(value) <= Number.MAX_SAFE_INTEGER) return;
      const [keys, digits] = [pathOf(), text.slice(offset, offset + length)];
      const parent: object = keys.slice(0, -1).reduce((object, key) => Reflect.get(object, key), setup);
      const isInSchema = keys[0] === "topics" && (keys[2] === "key" || keys[2] === "value");
      if (keys.length > 0) Reflect.set(parent, keys.at(-1) ?? "", isInSchema ? JSON.rawJSON(digits) : digits);
    },
  });
  return setup;
}

async function importSetup(path: string): Promise<Setup> {
  // The bundler would turn a plain `import()` into `require()`, which rejects a module with a top-level `await`.
  // oxlint-disable-next-line typescript/no-implied-eval
  const importModule = new Function("url", "return import(url)") as (url: string) => Promise<{ default?: Setup & { default?: Setup } }>;
  const hooks = registerHooks(typeScriptHooks);
  const { default: exported } = await importModule(pathToFileURL(path).href)
    .catch((error: unknown) => Promise.reject(new UsageError(`Cannot load ${path}: ${loadProblem(error)}`)))
    .finally(() => hooks.deregister());
  if (exported === undefined) throw new UsageError(`${path} has no default export; write: export default { topics: […] } satisfies Setup`);
  // A module that was compiled to CommonJS has its default export one level deeper.
  return exported.default ?? exported;
}

function loadProblem(error: unknown): string {
  if (!(error instanceof Error)) return messageOf(error);
  // The stack of a syntax error starts with its file and line. Other errors have them in the first frame.
  const [, first, frame] = /^(.+:\d+)\n|\n +at (?:.*\()?(.+:\d+):\d+/.exec(error.stack ?? "") ?? [];
  const place = first ?? frame;
  const needsCompiler = error instanceof SyntaxError || /Cannot find|ES module scope/.test(error.message);
  return `${error.message}${place === undefined || place.startsWith("node:") ? "" : `\n  at ${place}`}${needsCompiler ? `\n${COMPILER_ADVICE}` : ""}`;
}

/** Lets Node.js load the sources of a project that was written for a compiler. */
const typeScriptHooks: RegisterHooksOptions = {
  /** Such a project imports topics.ts as "./topics" or "./topics.js". */
  resolve(specifier, context, next) {
    const { parentURL = "" } = context;
    if (!/^\.\.?(\/|$)/.test(specifier) || !/^file:.*\.[cm]?ts$/.test(parentURL)) return next(specifier, context);
    const sources = [specifier.replace(/\.([cm]?)js$/, ".$1ts"), `${specifier}.ts`, `${specifier}/index.ts`];
    const found = sources.find((source) => statSync(new URL(source, parentURL), { throwIfNoEntry: false })?.isFile());
    return next(found ?? specifier, context);
  },
  /** It writes `import` and `export` even if its package.json says CommonJS, and its editor may save UTF-16. */
  load(url, context, next) {
    if (!/^file:.*\.[cm]?ts$/.test(url)) return next(url, context);
    const source = decodeText(readFileSync(fileURLToPath(url)));
    const loaded = next(url, /^(import|export)\s/m.test(source) ? { ...context, format: "module-typescript" } : context);
    // With any other format, a loader such as tsx has compiled the file.
    return loaded.format?.endsWith("-typescript") ? { ...loaded, source } : loaded;
  },
};
