// Checks that the links between the pages of the repository lead to files and headings that exist, and so do the paths in ARCHITECTURE.md.
// Names that follow a path there (`packages/node/src/node.ts`: `Node.start`) must be declared in that file.
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import path from "node:path";
import { fileURLToPath } from "node:url";

interface Link {
  readonly page: string;
  /** Relative to the repository. */
  readonly file: string;
  readonly anchor: string | undefined;
}

const root = fileURLToPath(new URL("..", import.meta.url));
const exists = (file: string): boolean => existsSync(path.join(root, file));
const read = (file: string): string => readFileSync(path.join(root, file), "utf8");
const withoutCode = (page: string): string => read(page).replaceAll(/```[\s\S]*?```/g, "");

const pages = execFileSync("git", ["ls-files", "*.md"], { cwd: root, encoding: "utf8" }).trim().split("\n").filter(exists);
const problems = [...pages.flatMap(links).flatMap(problemOf), ...problemsOfGuide("ARCHITECTURE.md")];
for (const problem of problems) console.error(problem);
if (problems.length > 0) process.exitCode = 1;

function links(page: string): Link[] {
  return [...withoutCode(page).matchAll(/\]\(([^)\s]+)\)/g)]
    .map(([, target = ""]) => target)
    .filter((target) => !/^[a-z]+:/.test(target))
    .map((target) => {
      const [file = "", anchor] = target.split("#");
      return { page, file: file === "" ? page : path.posix.join(path.posix.dirname(page), file), anchor };
    });
}

function problemOf({ page, file, anchor }: Link): string[] {
  if (!exists(file)) return [`${page} links to ${file}, which does not exist`];
  if (anchor === undefined || anchorsOf(file).has(anchor)) return [];
  return [`${page} links to the heading #${anchor} of ${file}, which does not exist`];
}

function problemsOfGuide(page: string): string[] {
  const places = withoutCode(page).matchAll(/`((?:packages|scripts|proto|test|docs)\/[^`]+)`(?:: ((?:`[^`]+`(?:, )?)+))?/g);
  return [...places].flatMap(([, file = "", names = ""]) => {
    if (!exists(file)) return [`${page} names ${file}, which does not exist`];
    const missing = [...names.matchAll(/[\w#]+/g)].map(([name]) => name).filter((name) => !declares(read(file), name));
    return missing.map((name) => `${page} names ${name} in ${file}, which does not declare it`);
  });
}

/** The anchors that GitHub gives to the headings of a page. */
function anchorsOf(page: string): ReadonlySet<string> {
  const headings = [...withoutCode(page).matchAll(/^#+ (.+)$/gm)].map(([, heading = ""]) => heading.toLowerCase());
  return new Set(headings.map((heading) => heading.replaceAll(/[^\p{L}\p{N} _-]/gu, "").replaceAll(" ", "-")));
}

/** Whether the source declares a function, class, type, constant or member of this name. */
function declares(source: string, name: string): boolean {
  const keyword = String.raw`(?:export|function\*?|class|interface|type|const|get|async|static|readonly|private)`;
  return new RegExp(String.raw`^\s*(?:${keyword}\s+)*[#*]?${name}\b\s*(?:[(<:={?]|extends|implements)`, "m").test(source);
}
