import { posix } from "node:path";
import { expect, test } from "vitest";
import { deployFiles } from "./deploy-files.ts";
import { firstProgram, manualFiles } from "./manual.ts";

const files = manualFiles(undefined);
const llms = files.get("llms.txt") ?? "";

function linksOf(page: string, text: string): string[] {
  const targets = Array.from(
    text.replaceAll(/```[^]*?```/g, "").matchAll(/\]\(([^)\s#]+)|\bsrc(?:set)?="([^"]+)/g),
    ([, a, b]) => a ?? b ?? "",
  );
  return targets.filter((target) => !/^[a-z]+:/.test(target)).map((target) => posix.join(posix.dirname(page), target));
}

test("llms.txt has at most 8 KB, with the README's program and a line for each page", () => {
  expect(Buffer.byteLength(llms)).toBeLessThanOrEqual(8000);
  expect(llms).toContain(firstProgram("README.md"));
  expect(linksOf("llms.txt", llms).sort()).toEqual([...files.keys()].filter((file) => !["llms.txt", "docs/README.md"].includes(file)));
});

test("every link of the packaged manual leads to a file or folder of the package", () => {
  const links = [...files].flatMap(([page, text]) => linksOf(page, text).map((target) => ({ page, target })));
  expect(links).toContainEqual({ page: "docs/README.md", target: "docs/concepts.md" });
  expect(links).toContainEqual({ page: "docs/operations/monitor.md", target: "deploy/prometheus/alerts.yml" });
  const shipped = [...files.keys(), ...deployFiles().keys()];
  expect(links.filter(({ target }) => !shipped.some((path) => `${path}/`.startsWith(`${target}/`)))).toEqual([]);
  expect([...files.keys()].filter((file) => /internals|images\//.test(file))).toEqual([]);
});

test("a link to what the package lacks leads to the repository, once that has an address", () => {
  expect(manualFiles("https://example.org/team/ottla").get("docs/README.md")).toContain(
    "(https://example.org/team/ottla/blob/HEAD/ARCHITECTURE.md)",
  );
});
