// Every command that the manual or a message tells a user to type must exist, with its flags.
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { nodeSettingRows } from "@ottla/settings";
import { type Node, parseSync, Visitor } from "oxc-parser";
import { expect, test } from "vitest";
import { createProgram } from "../../packages/cli/src/program.ts";

type Command = Awaited<ReturnType<typeof createProgram>>;

const ROOT = fileURLToPath(new URL("../..", import.meta.url));
/** Stands for a part of a message that is computed. */
const VALUE = "VALUE";

const program = await createProgram({
  terminal: { interactive: false, write: async () => {}, error: () => {} },
  env: {},
  signal: new AbortController().signal,
  runsUntilStopped: () => {},
});
const settingFlags = nodeSettingRows().map(({ name }) => `--${name.replaceAll(".", "-")}`);

function flagsOf(command: Command): string[] {
  const takesSettings = command.registeredArguments.some((argument) => argument.name() === "settings");
  const own = command.options.flatMap(({ long, short }) => [long ?? [], short ?? []].flat());
  return ["--help", "-h", ...own, ...(takesSettings ? settingFlags : []), ...command.commands.flatMap(flagsOf)];
}

/** @returns the first word that the command would reject */
function unknownWord(command: Command, words: readonly string[]): string | undefined {
  const [first = "", ...rest] = words;
  // Kafka's tools have Kafka's flags.
  if (command.name() === "kafka") return undefined;
  if (command.commands.length > 0 && /^[a-z][a-z-]*$/.test(first)) {
    const next = first === "help" ? command : command.commands.find((each) => [each.name(), ...each.aliases()].includes(first));
    return next === undefined ? first : unknownWord(next, rest);
  }
  const known = flagsOf(command);
  return words.find((word) => /^--?[a-z][a-z\d.-]*$/.test(word) && !known.includes(word.replaceAll(".", "-")));
}

/** Where a command may begin, any word counts as one. In the middle of a sentence, "ottla" may also name an image or a folder. */
const COMMAND = new RegExp(
  String.raw`(?:(?<=^ *|[\x60|$:] ?|&& |npx |\()ottla |(?<=[ "])ottla (?=(?:${program.commands.map((each) => each.name()).join("|")})\b))(?=([^\x60\n]*))`,
  "gm",
);

function mistakesIn(text: string): string[] {
  return [...text.replace(/\\\n/g, " ").matchAll(COMMAND)].flatMap(([, rest = ""]) => {
    const line = rest.replace(/"[^"]*"|'[^']*'/g, VALUE).replace(/(?:[|;#&()"]|(?<! )[.,:](?: |$)| -- |\bottla ).*/, "");
    const word = unknownWord(program, line.split(/[\s=[\]]+/));
    return word === undefined ? [] : `${word} in "ottla ${line.trim()}"`;
  });
}

function textOf(node: Node): string {
  if (node.type === "Literal") return String(node.value);
  if (node.type === "TemplateLiteral") return node.quasis.map(({ value }) => value.cooked).join(VALUE);
  if (node.type === "ArrayExpression") return node.elements.map((each) => each && textOf(each)).join(" ");
  return VALUE;
}

function messagesIn(path: string, source: string): string {
  const texts: string[] = [];
  new Visitor({
    Literal: (node) => void texts.push(textOf(node)),
    TemplateLiteral: (node) => void texts.push(textOf(node)),
    JSXText: ({ value }) => void texts.push(value.replace(/\s+/g, " ")),
    CallExpression({ callee, arguments: parts }) {
      if (callee.type === "Identifier" && callee.name === "ottlaCommand") texts.push(`ottla ${parts.map(textOf).join(" ")}`);
    },
  }).visit(parseSync(path, source).program);
  return texts.join("\n");
}

function filesIn(folder: string): string[] {
  return readdirSync(join(ROOT, folder), { withFileTypes: true }).flatMap((entry) => {
    if (/^(?:node_modules|dist|adr|\..*)$|\.test\b/.test(entry.name)) return [];
    return entry.isDirectory() ? filesIn(join(folder, entry.name)) : join(folder, entry.name);
  });
}

function mistakesInFiles(names: RegExp, textsOf: (path: string, content: string) => string): string[] {
  const paths = ["README.md", ...["docs", "deploy", "examples", "packages"].flatMap(filesIn)].filter((path) => names.test(path));
  return paths.flatMap((path) => {
    const content = readFileSync(join(ROOT, path), "utf8");
    return /ottla(?: |Command)/.test(content) ? mistakesIn(textsOf(path, content)).map((mistake) => `${path}: ${mistake}`) : [];
  });
}

test("the commands in the manual and the alerts exist", () => {
  expect(mistakesInFiles(/\.(?:md|ya?ml)$/, (_, content) => content)).toEqual([]);
});

test("the commands in messages and in the console exist", () => {
  expect(mistakesInFiles(/\.tsx?$/, messagesIn)).toEqual([]);
});

test("the flags that the mirror's messages name without a command exist", () => {
  const messages = filesIn("packages/mirror/src").map((path) => messagesIn(path, readFileSync(join(ROOT, path), "utf8")));
  const flags =
    messages
      .join("\n")
      .replace(/ottla [^`\n]*/g, "")
      .match(/(?<= )--[a-z-]+/g) ?? [];
  expect(unknownWord(program, ["mirror", ...flags])).toBeUndefined();
});

test.each([
  ['"Run `ottla group reset billing`."', "reset"],
  ['"Run `ottla groups`."', "groups"],
  ["`Run ottla mirror verify --to ${target} --rate 1, then finish`", "--rate"],
  ['"ottla start --data-dir . --data-folder ."', "--data-folder"],
  ['ottlaCommand("group delete", [group], ["--to-latest"])', "--to-latest"],
])("the mistake in %s is found", (source, word) => {
  expect(mistakesIn(messagesIn("message.ts", source))).toEqual([expect.stringMatching(`^${word} in`)]);
});
