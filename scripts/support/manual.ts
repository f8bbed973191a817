// The manual as the `ottla` package ships it, with an llms.txt (https://llmstxt.org) that introduces it to coding assistants.
import { rmSync } from "node:fs";
import { join, posix } from "node:path";
import { deployFiles, filesIn, read } from "./deploy-files.ts";
import { replace } from "./replace.ts";

const root = join(import.meta.dirname, "../..");
const MAX_LLMS_BYTES = 8000;
/** llms.txt shows the first program of each. */
const PAGES_WITH_PROGRAMS = ["README.md", "docs/guides/consuming.md", "docs/guides/jobs.md"];
/** In the order in which their pages get a summary. */
const SECTIONS = { docs: "Start here", "docs/guides": "Guides", "docs/reference": "Reference", "docs/operations": "Operations" };

/** Writes the manual, and the files that deploy a cluster, into the command's package. */
export async function writeManual(): Promise<void> {
  const directory = join(root, "packages/cli");
  const { repository }: { repository?: { url: string } } = JSON.parse(read("package.json"));
  const files = new Map([...manualFiles(repository?.url.replaceAll(/^git\+|\.git$/g, "")), ...deployFiles()]);
  for (const [path, text] of files) await replace(join(directory, path), text);
  for (const path of [...pagesIn(directory), ...filesIn(directory, "deploy")])
    if (!files.has(path)) rmSync(join(directory, path), { force: true });
}

/** @param repository its web address. Without one, a link to what the package lacks becomes plain text
 * @returns the contents of the files, by their paths in the package */
export function manualFiles(repository: string | undefined): Map<string, string> {
  const pages = pagesIn(root).filter((page) => !page.startsWith("docs/internals/"));
  const shipped = new Set([...pages, ...[...deployFiles().keys()].flatMap((path) => [path, posix.dirname(path)])]);
  const files = new Map(pages.map((page) => [page, forPackage(page, shipped, repository)]));
  return files.set("llms.txt", llmsText(files));
}

/** The first complete program of a page: a `ts` block that begins with an import. */
export function firstProgram(page: string): string {
  const [, program] = /^```ts\n(import [^]*?)^```$/m.exec(read(page)) ?? [];
  if (program === undefined) throw new Error(`${page} has no complete program`);
  return program;
}

function pagesIn(directory: string): string[] {
  return filesIn(directory, "docs").filter((file) => file.endsWith(".md"));
}

function forPackage(page: string, shipped: ReadonlySet<string>, repository: string | undefined): string {
  const relink = (link: string, text: string, target: string): string => {
    const [file = ""] = target.split("#");
    if (file === "" || /^[a-z]+:/.test(file) || shipped.has(posix.join(posix.dirname(page), file))) return link;
    return repository === undefined ? text : `[${text}](${repository}/blob/HEAD/${posix.join(posix.dirname(page), target)})`;
  };
  const editProse = (text: string): string =>
    text
      .replaceAll(/^ *(?:!\[.*\]\(.*\)|<picture>[^]*?<\/picture>)\n+/gm, "")
      .replaceAll(/\[((?:[^[\]\n]|\[[^\]\n]*\])*)\]\(([^)\s]+)\)/g, relink);
  // The blocks of code are at the odd indexes.
  const parts = read(page).split(/(```[^]*?```)/);
  return parts.map((part, at) => (at % 2 === 0 ? editProse(part) : part)).join("");
}

function llmsText(pages: ReadonlyMap<string, string>): string {
  const lines = [
    "# Ottla",
    `\n> ${read("README.md").split("\n\n")[1]}`,
    '\nThis package\'s command `ottla start` runs a node. The programs need `"type": "module"`, and run with `npx tsx FILE`. Links are relative to this file.',
    ...PAGES_WITH_PROGRAMS.map((page) => `\n\`\`\`ts\n${firstProgram(page)}\`\`\``),
  ];
  const summaries = new Map<number, string>();
  for (const [folder, heading] of Object.entries(SECTIONS)) {
    lines.push(`\n## ${heading}\n`);
    for (const [page, text] of pages) {
      if (posix.dirname(page) !== folder || page === "docs/README.md") continue;
      summaries.set(lines.length, summaryOf(text));
      lines.push(`- [${/^# (.*)/m.exec(text)?.[1] ?? page}](${page})`);
    }
  }
  const text = (): string => `${lines.join("\n")}\n`;
  // Every page has its title, and as many as there is room for have a summary too.
  for (const [at, summary] of summaries)
    if (summary !== "" && Buffer.byteLength(`${text()}: ${summary}`) <= MAX_LLMS_BYTES) lines[at] += `: ${summary}`;
  return text();
}

/** The first sentence of a page, or "" if it begins with something else or that sentence introduces an example. */
function summaryOf(page: string): string {
  const [, paragraph = ""] = /^# .*\n\n([\w`*[].*)/m.exec(page) ?? [];
  const plain = paragraph.replaceAll(/\[([^\]]*)\]\([^)]*\)/g, "$1").replaceAll("**", "");
  return /^.*?\.(?= |$)/.exec(plain)?.[0] ?? "";
}
