// Tests what happens when a user upgrades only some of Ottla's packages.
import { cp, mkdir, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { Manifest } from "../../scripts/support/public-packages.ts";
import { newUser, packageManagers } from "./package-managers.ts";
import { startRegistry } from "./registry.ts";
import { installTools, root, run } from "./tools.ts";

/** The two versions have different majors, because npm upgrades the client by itself if the project's range allows the new version. */
const [OLD, NEW] = ["90.0.0", "91.0.0"];
const USERS_OF_INTERNALS = ["sql", "schemas", "streams"];
const cleanups: (() => PromiseLike<void>)[] = [];
let scratch: string;
let registryUrl: string;

/** Publishes the build of a package as if it belonged to a release with another version. */
async function publishAs(version: string, directory: string, user: { cwd: string; env: NodeJS.ProcessEnv }): Promise<void> {
  const copy = await mkdtemp(join(user.cwd, "package-"));
  await cp(join(directory, "dist"), join(copy, "dist"), { recursive: true, filter: (path) => !path.endsWith("compiled") });
  const text = await readFile(join(directory, "package.json"), "utf8");
  const { name, version: built }: Manifest = JSON.parse(text);
  const manifest: Manifest = JSON.parse(text.replaceAll(/(?<="(?:version|@ottla\/\w+)": ")[^"]+/g, version));
  // Yarn 1 would download the optional addons for every platform.
  await writeFile(join(copy, "package.json"), JSON.stringify({ ...manifest, optionalDependencies: {} }));
  if (name === "@ottla/protocol") {
    const file = join(copy, "dist/index.cjs");
    await writeFile(file, (await readFile(file, "utf8")).replace(`version = "${built}"`, `version = "${version}"`));
  }
  await run(["npm", "publish", "--ignore-scripts", "--tag=latest", copy], user);
}

beforeAll(async () => {
  scratch = await mkdtemp(join(tmpdir(), "ottla-mixed-"));
  cleanups.unshift(() => rm(scratch, { recursive: true, force: true }));
  await installTools();
  const registry = await startRegistry(join(scratch, "registry"));
  cleanups.unshift(() => registry[Symbol.asyncDispose]());
  registryUrl = registry.url;
  const login = `${registryUrl.replace("http:", "")}:_authToken=${await registry.logIn()}`;
  const owner = { cwd: scratch, env: await newUser(join(scratch, "owner"), registryUrl, [login]) };
  const names = ["runtime", "host", "protocol", "client", ...USERS_OF_INTERNALS];
  for (const version of [OLD, NEW]) await Promise.all(names.map((name) => publishAs(version, join(root, "packages", name), owner)));
});

afterAll(async () => {
  for (const cleanup of cleanups) await cleanup();
});

/**
 * A script that loads each package, and prints "loaded" or the first sentence of the error. It also prints "a second client" if the package
 * resolves another copy of @ottla/client than the project does.
 */
const LOAD_EACH = `
const { createRequire } = require("node:module");
for (const name of ${JSON.stringify(USERS_OF_INTERNALS.map((name) => `@ottla/${name}`))}) {
  if (createRequire(require.resolve(name))("@ottla/client") !== require("@ottla/client")) console.log("a second client");
  try {
    require(name);
    console.log("loaded");
  } catch (error) {
    console.log(error.message.split(". ")[0]);
  }
}`;

/**
 * A script that passes @ottla/sql a client from a copy of @ottla/client that the project has installed under another name. The script
 * prints all warnings and the first sentence of each error.
 */
const PASS_OTHER_CLIENT = `
process.on("warning", (warning) => console.log(warning.message));
const { createOutbox, fromPGlite } = require("@ottla/sql");
const { Ottla } = require("other-client");
const attempt = (action) => Promise.resolve().then(action).catch((error) => console.log(error.message.split(". ")[0]));
// The client needs an address, but no call below gets as far as a request.
const server = require("node:net").createServer((socket) => socket.destroy());
server.listen(0, "127.0.0.1", async () => {
  const ottla = new Ottla({ bootstrap: "127.0.0.1:" + server.address().port, logger: false });
  const database = fromPGlite({ query() {}, transaction() {} });
  await attempt(() => createOutbox(ottla, database));
  await attempt(() => database.resetForNewCluster(ottla));
  await attempt(() => ottla.consumer({ group: "billing", topics: ["orders"] }).runExactlyOnce({ database, eachRecord() {} }));
  await ottla.close();
  server.close();
});`;

const mismatch = (name: string): string => `@ottla/${name} ${NEW} cannot work with @ottla/client ${OLD}`;
const inVersion = (version: string, names: readonly string[]): string[] => names.map((name) => `@ottla/${name}@${version}`);

describe.concurrent.for(packageManagers)("with $name", ({ name, add }) => {
  async function newProject() {
    const home = await mkdtemp(join(scratch, "user-"));
    const project = { cwd: join(home, "shop"), env: await newUser(home, registryUrl, ["ignore-scripts=true"]) };
    await mkdir(project.cwd);
    await writeFile(join(project.cwd, "package.json"), JSON.stringify({ name: "shop", private: true }));
    return {
      install: (packages: readonly string[]) => run([...add, ...packages], project),
      async linesOf(program: string): Promise<string[]> {
        await writeFile(join(project.cwd, "main.cjs"), program);
        const options = name.startsWith("Yarn 4") ? ["--require", "./.pnp.cjs"] : [];
        return (await run([process.execPath, ...options, "main.cjs"], project)).trim().split("\n");
      },
    };
  }

  test("an upgrade without the client installs no second client and ends in an error, and an upgrade with the client works", async () => {
    const project = await newProject();
    await project.install(inVersion(OLD, ["client", ...USERS_OF_INTERNALS]));
    const upgrade = project.install(inVersion(NEW, USERS_OF_INTERNALS));
    if (name === "npm") await expect(upgrade).rejects.toThrow("ERESOLVE");
    else {
      await upgrade;
      expect(await project.linesOf(LOAD_EACH)).toEqual(USERS_OF_INTERNALS.map(mismatch));
    }
    await project.install(inVersion(NEW, ["client", ...USERS_OF_INTERNALS]));
    expect(await project.linesOf(LOAD_EACH)).toEqual(["loaded", "loaded", "loaded"]);
  });

  test("two versions of the client load in one process without a warning, and sql rejects a client of another version", async () => {
    const project = await newProject();
    await project.install([...inVersion(NEW, ["client", "sql"]), `other-client@npm:@ottla/client@${OLD}`]);
    expect(await project.linesOf(PASS_OTHER_CLIENT)).toEqual([mismatch("sql"), mismatch("sql"), mismatch("sql")]);
  });
});
