// What a user gets who installs one package alone, or upgrades only some of Ottla's packages.
import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { newUser, packageManagers } from "./package-managers.ts";
import { startRegistry } from "./registry.ts";
import { publishAs } from "./two-versions.ts";
import { installTools, root, run } from "./tools.ts";

/** Within the range of the project, npm would upgrade the client by itself. */
const [OLD, NEW] = ["90.0.0", "91.0.0"];
const USERS_OF_INTERNALS = ["sql", "schemas", "streams"];
const cleanups: (() => PromiseLike<void>)[] = [];
let scratch: string;
let registryUrl: string;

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

/** Prints how many clients are loaded, and then the warnings and errors, with their first sentences. */
const PROGRAM = `
const say = (problem) => console.log(problem.message.split(/[.,] /)[0]);
process.on("warning", (warning) => warning.code === "OTTLA_MIXED_VERSIONS" && say(warning));
const { Ottla } = require("@ottla/client");
const loadedBySql = require("node:module").createRequire(require.resolve("@ottla/sql"))("@ottla/client");
console.log("clients:", new Set([Ottla, loadedBySql.Ottla]).size);
const attempt = (action) => Promise.resolve().then(action).catch(say);
// The client needs an address, but no call below gets as far as a request.
const server = require("node:net").createServer((socket) => socket.destroy());
server.listen(0, "127.0.0.1", async () => {
  await attempt(() => require("@ottla/schemas"));
  await attempt(() => require("@ottla/streams"));
  await attempt(async () => {
    const { createOutbox, fromPGlite } = require("@ottla/sql");
    const ottla = new Ottla({ bootstrap: "127.0.0.1:" + server.address().port, logger: false });
    const database = fromPGlite({ query() {}, transaction() {} });
    await attempt(() => createOutbox(ottla, database));
    if (Ottla !== loadedBySql.Ottla) {
      await attempt(() => database.resetForNewCluster(ottla));
      await attempt(() => ottla.consumer({ group: "billing", topics: ["orders"] }).runExactlyOnce({ database, eachRecord() {} }));
    }
    await ottla.close();
  });
  server.close();
});
`;

const mismatch = (name: string): string => `@ottla/${name} ${NEW} cannot work with @ottla/client ${OLD}`;
/** pnpm and Yarn 4 give a package the project's client, because it is a peer dependency. */
const WITH_ONE_CLIENT = ["clients: 1", mismatch("schemas"), mismatch("streams"), mismatch("sql")];
/** The other package managers install a second client, because it is also a plain dependency. */
const WITH_TWO_CLIENTS = [
  "clients: 2",
  `This process has loaded @ottla/client in the versions ${OLD} and ${NEW}`,
  ...Array.from({ length: 3 }, () => mismatch("sql")),
];

describe.concurrent.for(packageManagers)("with $name", ({ name, add }) => {
  const isPlugAndPlay = name.startsWith("Yarn 4");

  async function newProject() {
    const home = await mkdtemp(join(scratch, "user-"));
    const project = { cwd: join(home, "shop"), env: await newUser(home, registryUrl, ["ignore-scripts=true"]) };
    await mkdir(project.cwd);
    await writeFile(join(project.cwd, "package.json"), JSON.stringify({ name: "shop", private: true }));
    return {
      install: (version: string, names: readonly string[]) => run([...add, ...names.map((each) => `@ottla/${each}@${version}`)], project),
      async linesOf(program: string): Promise<string[]> {
        await writeFile(join(project.cwd, "main.cjs"), program);
        const options = isPlugAndPlay ? ["--require", "./.pnp.cjs"] : [];
        return (await run([process.execPath, ...options, "main.cjs"], project)).trim().split("\n");
      },
    };
  }

  test("sql, schemas and streams load in a project that does not name the client, also when a newer client exists", async () => {
    const project = await newProject();
    const program = `console.log(typeof require("@ottla/sql").tablesSql, typeof require("@ottla/schemas").avro, typeof require("@ottla/streams").run);`;
    for (const version of [OLD, NEW]) {
      await project.install(version, USERS_OF_INTERNALS);
      expect(await project.linesOf(program), version).toEqual(["function function function"]);
    }
  });

  test("after an upgrade that leaves out the client, the program names both versions, and upgrading the client fixes it", async () => {
    const project = await newProject();
    await project.install(OLD, ["client", ...USERS_OF_INTERNALS]);
    await project.install(NEW, USERS_OF_INTERNALS);
    expect(await project.linesOf(PROGRAM)).toEqual(isPlugAndPlay || name === "pnpm" ? WITH_ONE_CLIENT : WITH_TWO_CLIENTS);
    await project.install(NEW, ["client"]);
    expect(await project.linesOf(PROGRAM)).toEqual(["clients: 1"]);
  });
});
