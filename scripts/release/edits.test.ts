import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { releaseEdits } from "./edits.ts";
import { webAddress } from "./repository.ts";
import { checkVersion, dropInVersion } from "./versions.ts";

const release = { version: "1.2.3", repository: "https://example.org/team/ottla", commandPackage: "ottla" };

/** Edits a file, and checks that a second run leaves it alone. */
function edited(path: string, text: string, changes = {}, earlierRepository?: string): string {
  const root = mkdtempSync(join(tmpdir(), "ottla-edits-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  mkdirSync(join(root, path, ".."), { recursive: true });
  writeFileSync(join(root, path), text);
  const edit = () => releaseEdits(root, [path], { ...release, ...changes }, earlierRepository);
  writeFileSync(join(root, path), edit().get(path) ?? text);
  expect(edit().size).toBe(0);
  return readFileSync(join(root, path), "utf8");
}

test("a package gets its version, those of its neighbours, and its links", () => {
  const manifest = { version: "0.1.0", dependencies: { "@ottla/client": "0.1.0", pino: "0.1.0" } };
  expect(JSON.parse(edited("packages/kafkajs/package.json", JSON.stringify(manifest)))).toEqual({
    version: "2.104.3",
    dependencies: { "@ottla/client": "1.2.3", pino: "0.1.0" },
    homepage: "https://example.org/team/ottla#readme",
    bugs: { url: "https://example.org/team/ottla/issues" },
    repository: { type: "git", url: "git+https://example.org/team/ottla.git", directory: "packages/kafkajs" },
  });
});

test("a peer dependency on the client gets the new version, and other peer dependencies keep their ranges", () => {
  const peerDependencies = { "@ottla/client": "0.1.0", "@opentelemetry/api": "^1.7.0" };
  expect(JSON.parse(edited("packages/sql/package.json", JSON.stringify({ peerDependencies }))).peerDependencies).toEqual({
    "@ottla/client": "1.2.3",
    "@opentelemetry/api": "^1.7.0",
  });
});

test("the lock file keeps the versions of other packages", () => {
  const packages = { "": { version: "0.1.0" }, "packages/log": { version: "0.1.0" }, "packages/log/node_modules/a": { version: "0.1.0" } };
  const lock = JSON.parse(edited("package-lock.json", JSON.stringify({ version: "0.1.0", packages })));
  expect(Object.values(lock.packages)).toEqual([{ version: "1.2.3" }, { version: "1.2.3" }, { version: "0.1.0" }]);
});

test("texts for readers of a clone give way to their commands", () => {
  const block = (text: string, command = "") => `<!-- until-published -->\n${text}\n<!-- /until-published${command} -->`;
  const page = ["One", block("Clone it.", ": npm install ottla @ottla/client"), block("Wait."), "`npx ottla start` in ./ottla\n"].join(
    "\n\n",
  );
  expect(edited("README.md", page)).toBe("One\n\n```sh\nnpm install ottla @ottla/client\n```\n\n`npx ottla start` in ./ottla\n");
  expect(edited("README.md", page, { commandPackage: "@ottla/cli" })).toBe(
    "One\n\n```sh\nnpm install @ottla/cli @ottla/client\n```\n\n`npx @ottla/cli start` in ./ottla\n",
  );
});

test("the changelog must have the version, or a section that is unreleased", () => {
  expect(edited("CHANGELOG.md", "## 0.2.0 (unreleased)\n\n## 0.1.0\n")).toBe("## 1.2.3\n\n## 0.1.0\n");
  expect(() => edited("CHANGELOG.md", "## 0.1.0\n")).toThrow('add a section "## 1.2.3"');
  expect(edited("CHANGELOG.md", "## 1.2.3 (unreleased)\n", { version: "1.2.3-rc.1" })).toBe("## 1.2.3 (unreleased)\n");
});

test("a repository's address is checked, and a wrong one can be corrected", () => {
  expect(webAddress("git+https://github.com/Acme/ottla.git/")).toBe("https://github.com/Acme/ottla");
  for (const wrong of ["github.com/OWNER/ottla", "github.com/acme", "github.com/acme/ottla/tree/main", "www.github.com/acme/ottla"])
    expect(() => webAddress(`https://${wrong}`), wrong).toThrow("must be the repository's web address");
  const typo = "https://example.org/taem/ottla";
  expect(edited("README.md", `git clone ${typo} ottla`, {}, typo)).toBe(`git clone ${release.repository} ottla`);
});

test("versions only rise, and that of the drop-in with them", () => {
  expect(["0.1.0", "0.1.1-rc.1", "0.99.0", "1.0.0"].map(dropInVersion)).toEqual(["2.3.0", "2.3.1-rc.1", "2.101.0", "2.102.0"]);
  for (const text of ["v0.2.0", "0.2", "0.100.0"]) expect(() => checkVersion(text, "0.1.0")).toThrow("is no version");
  expect(() => checkVersion("0.0.9", "0.1.0")).toThrow("at 0.1.0 already");
});
