// Runs one of the programs in examples/: npm run example NAME [ARGUMENTS]. Without a name, or with a wrong one, it lists them.
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { alignColumns } from "../packages/cli/src/output/table.ts";
import { FOLDERS_WITH_EXTRAS, installExtras } from "./support/extras.ts";

const root = fileURLToPath(new URL("../examples", import.meta.url));
/** A program begins with what it does, and how to start it. */
const OPENING = /^\/\/ ([^.\n]+).*\n(?:\/\/.*\n)*?\/\/ {3}np[mx] /;

interface Program {
  /** The name of its directory, or `directory/file` if that has several programs. */
  readonly name: string;
  readonly file: string;
  readonly does: string;
}

function programsIn(directory: string): Program[] {
  const found = readdirSync(join(root, directory)).flatMap((name) => {
    const file = join(root, directory, name);
    const does = name.endsWith(".ts") ? OPENING.exec(readFileSync(file, "utf8"))?.[1] : undefined;
    return does === undefined ? [] : [{ name: `${directory}/${name.slice(0, -".ts".length)}`, file, does: does.replace(/:$/, "") }];
  });
  return found.length === 1 ? found.map((program) => ({ ...program, name: directory })) : found;
}

const directories = readdirSync(root, { withFileTypes: true }).filter((entry) => entry.isDirectory());
const programs = directories.flatMap(({ name }) => programsIn(name));
const [, , wanted, ...args] = process.argv;
const program = programs.find(({ name }) => name === wanted);

if (program === undefined) {
  const list = alignColumns(programs.map(({ name, does }) => ["", name, does])).join("\n");
  const problem = wanted === undefined ? "Name an example" : `There is no example "${wanted}"`;
  console.error(`${problem}: npm run example NAME [ARGUMENTS], while a node runs (npm start)\n\n${list}`);
  process.exitCode = 2;
} else {
  for (const folder of FOLDERS_WITH_EXTRAS) if (`examples/${program.name}/`.startsWith(`${folder}/`)) installExtras(folder);
  process.argv = [process.argv[0] ?? "node", program.file, ...args];
  await import(pathToFileURL(program.file).href);
}
