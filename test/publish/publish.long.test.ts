import { existsSync } from "node:fs";
import { copyFile, mkdir, mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { freePorts } from "../rigs/ports.ts";
import { dependsOn, type PublicPackage, publicPackages } from "../../scripts/support/public-packages.ts";
import { CertificateFiles } from "../security/secured-node.test.kit.ts";
import { examplesOf } from "../installed/examples.ts";
import { startInBackground } from "./background.ts";
import { newUser, packageManagers } from "./package-managers.ts";
import { PROTECTED_PACKAGE, type Registry, startRegistry } from "./registry.ts";
import { type Command, installTools, root, run, tools } from "./tools.ts";

const START_NODE = `Node.start({
  config: { "data.dir": "data", "grpc.listeners": "127.0.0.1:0", "http.listeners": "127.0.0.1:0", "http.api.enable": "local" },
})`;
const packages = publicPackages();
const names = packages.map(({ manifest }) => manifest.name);
const cleanups: (() => PromiseLike<void>)[] = [];
let scratch: string;
let registry: Registry;

beforeAll(async () => {
  scratch = await mkdtemp(join(tmpdir(), "ottla-publish-"));
  cleanups.unshift(() => rm(scratch, { recursive: true, force: true }));
  await installTools();
  registry = await startRegistry(join(scratch, "registry"));
  cleanups.unshift(() => registry[Symbol.asyncDispose]());
});

afterAll(async () => {
  for (const cleanup of cleanups) await cleanup();
});

function storedTarball({ manifest }: PublicPackage): string {
  return join(registry.storage, manifest.name, `${basename(manifest.name)}-${manifest.version}.tgz`);
}

function published(): string[] {
  return packages.filter((each) => existsSync(storedTarball(each))).map(({ manifest }) => manifest.name);
}

async function release(args: readonly string[], token = "anonymous"): Promise<string> {
  const env = await newUser(join(scratch, "releaser"), registry.url, [
    `${registry.url.replace("http:", "")}:_authToken=${token}`,
    // Nothing can be published under this path, so the release succeeds only if --registry wins over it.
    `@ottla:registry=${registry.url}not/the/registry/`,
  ]);
  return run(["npm", "run", "--silent", "release", "--", "--no-build", "--as-is", ...args], { cwd: root, env });
}

async function emptyProject(type: "module" | "commonjs"): Promise<{ cwd: string; env: NodeJS.ProcessEnv }> {
  const home = await mkdtemp(join(scratch, "user-"));
  const cwd = join(home, "shop");
  await mkdir(cwd);
  await writeFile(join(cwd, "package.json"), JSON.stringify({ name: "shop", private: true, type }));
  return { cwd, env: await newUser(home, registry.url) };
}

// These publish what the later tests install.
describe("npm run release", () => {
  test("needs the URL of a registry, even if npm has one configured", async () => {
    await expect(release([])).rejects.toThrow("Name the registry");
    await expect(release(["--registry="])).rejects.toThrow("must be an http or https URL");
    expect(published()).toEqual([]);
  });

  test("stops at a package that is rejected, and leaves none published without its dependencies", async () => {
    await expect(release(["--registry", registry.url])).rejects.toThrow(`Could not publish ${PROTECTED_PACKAGE}@`);
    const done = published();
    expect(done).toContain("@ottla/protocol");
    const missing = names.filter((name) => !done.includes(name));
    const broken = packages.filter(({ manifest }) => done.includes(manifest.name) && missing.some((name) => dependsOn(manifest, name)));
    expect(broken).toEqual([]);
  });

  test("with --dry-run lists what is left, and publishes nothing", async () => {
    const done = published();
    const output = await release(["--registry", registry.url, "--dry-run"]);
    const listed = [...output.matchAll(/^Would publish (.+)@/gm)].map(([, name]) => name);
    expect(listed).toEqual(names.filter((name) => !done.includes(name)));
    expect(published()).toEqual(done);
  });

  test("publishes the rest when it is run again", async () => {
    expect(await release(["--registry", registry.url], await registry.logIn())).toMatch(
      /^Skipped @ottla\/protocol@\S+ already published$/m,
    );
    expect(published()).toEqual(names);
  });
});

describe.concurrent("from the registry", () => {
  test.for(packageManagers)("$name installs a node and the client, which run the README's program", async ({ add, exec, typeScript }) => {
    const project = await emptyProject("module");
    await run([...add, "ottla", "@ottla/client", ...typeScript.needs], project);
    const listeners = ["grpc", "http"].flatMap((kind) => [`--${kind}-listeners`, "127.0.0.1:0"]);
    await using node = await startInBackground([...exec, "ottla", "start", "--json", ...listeners], /"bootstrap"/, project);
    const { bootstrap }: { bootstrap: string[] } = JSON.parse(node.line);
    const [example] = await examplesOf("README.md");
    if (example?.source.includes("localhost:9093") !== true) throw new Error("The README has no program that connects to localhost:9093");
    await writeFile(join(project.cwd, "shop.ts"), example.source.replace("localhost:9093", bootstrap.join(",")));
    expect(await run([...typeScript.run, "shop.ts"], project)).toBe(example.output);
  });

  test("Node.js, Bun and Deno run a program over Kafka's protocol, without gRPC", async () => {
    const project = await emptyProject("module");
    await run(["npm", "install", "ottla", "@ottla/client"], project);
    await copyFile(join(import.meta.dirname, "kafka-program.mjs"), join(project.cwd, "program.mjs"));
    await using files = await CertificateFiles.create();
    const ca = files.authority.cert;
    const startNode = async (runtime: Command, name: string, settings: readonly string[]) => {
      const [port] = await freePorts(1);
      const lines = [`data.dir=${name}`, "grpc.listeners=127.0.0.1:0", "http.listeners=127.0.0.1:0", ...settings];
      await writeFile(join(project.cwd, `${name}.properties`), lines.join("\n").replace("PORT", String(port)));
      const start = ["node_modules/ottla/bin/ottla.cjs", "start", "--json", "--config", `${name}.properties`];
      return Object.assign(await startInBackground([...runtime, ...start], /"bootstrap"/, project), { bootstrap: `127.0.0.1:${port}` });
    };
    await using secured = await startNode([process.execPath], "secured", [
      "listeners=SASL_SSL://127.0.0.1:PORT",
      `ssl.keystore.location=${await files.ofNode(1)}`,
      `ssl.truststore.location=${files.trusted}`,
      "sasl.initial.users=ann=a-long-secret",
    ]);
    const login = { bootstrap: secured.bootstrap, user: "ann", password: "a-long-secret" };
    const { cert, key } = await files.authority.issue({ subject: "CN=ann" });
    const runtimes: Record<string, Command> = { node: [process.execPath], bun: tools.bun, deno: [...tools.deno, "run", "--allow-all"] };
    for (const [name, runtime] of Object.entries(runtimes)) {
      const runWith = async (options: object): Promise<unknown> =>
        JSON.parse(await run([...runtime, "program.mjs", JSON.stringify({ name, ...options })], project));
      const expected = { invoices: 300, bytes: 3_000_000, loadedGrpc: false };
      await using own = await startNode(runtime, name, ["listeners=PLAINTEXT://127.0.0.1:PORT"]);
      expect(await runWith({ bootstrap: own.bootstrap }), name).toEqual(expected);
      expect(await runWith({ ...login, tls: { ca, cert, key } }), name).toEqual(expected);
      await expect(runWith({ ...login, tls: true }), name).rejects.toThrow("signed by an authority that is not trusted here");
      await expect(runWith({ ...login, tls: { ca, serverName: "other" } }), name).rejects.toThrow("certificate is for other host names");
    }
  });

  test("installing only ottla downloads none of the packages that its command bundles, and the command and the library work", async () => {
    const project = await emptyProject("module");
    // Without hoisting, a package finds only the dependencies that it declares.
    await run([...tools.pnpm, "add", "--config.hoist=false", "ottla"], project);
    const installed = await readdir(join(project.cwd, "node_modules/.pnpm"));
    expect(installed.filter((name) => /testbed|certificates|mirror|x509|commander|jsonc/.test(name))).toEqual([]);
    const ottla: Command = [process.execPath, "node_modules/ottla/bin/ottla.cjs"];
    await run([...ottla, "cert", "create", "--client", "billing"], project);
    expect(await run([...ottla, "cert", "list"], project)).toContain("billing");
    expect(await run([...ottla, "test", "--topic", "orders", "--", ...ottla, "topic", "list"], project)).toContain("orders");
    const program = `import { Node, Ottla } from "ottla";
      const node = await ${START_NODE};
      const ottla = new Ottla({ bootstrap: node.bootstrap });
      await ottla.connect();
      await ottla.close();
      await node.close();
      console.log("connected");`;
    await writeFile(join(project.cwd, "embedded.js"), program);
    expect(await run([process.execPath, "embedded.js"], project)).toBe("connected\n");
  });

  // The schema registry uses @ottla/schemas, which has the client as a peer dependency. Yarn 4 lets @ottla/schemas load the client only if
  // the package that depends on @ottla/schemas depends on the client too.
  test.for([
    { name: "ottla", start: START_NODE },
    { name: "@ottla/node", start: START_NODE },
    { name: "@ottla/test", start: "startCluster()" },
  ])("$name, installed alone with Yarn 4, starts a schema registry that accepts a schema", async ({ name, start }) => {
    const project = await emptyProject("module");
    expect(await run([...tools.yarnBerry, "add", name], project)).not.toContain("peer");
    const program = `import * as installed from "${name}";
      const started = await installed.${start};
      const headers = { "content-type": "application/json" };
      const body = JSON.stringify({ schema: '"string"' });
      const response = await fetch(started.schemaRegistry + "/subjects/names/versions", { method: "POST", headers, body });
      console.log((await response.json()).id);
      await started.close();`;
    await writeFile(join(project.cwd, "main.js"), program);
    expect(await run([...tools.yarnBerry, "node", "main.js"], project)).toBe("1\n");
  });

  test("the client alone brings no LevelDB", async () => {
    const project = await emptyProject("module");
    await run(["npm", "install", "@ottla/client"], project);
    const lock: { packages: object } = JSON.parse(await readFile(join(project.cwd, "package-lock.json"), "utf8"));
    expect(Object.keys(lock.packages).filter((path) => /level/.test(path))).toEqual([]);
    expect(await run([process.execPath, "-p", 'typeof require("@ottla/client").Ottla'], project)).toBe("function\n");
  });

  test("a CommonJS project with module node16 compiles against the types of every package, and loads it", async () => {
    const project = await emptyProject("commonjs");
    // Without hoisting, a package finds only the dependencies that it declares.
    await run([...tools.pnpm, "add", "--config.hoist=false", "@types/node@26.6.13", ...names], project);
    const source = [
      ...names.map((name, at) => `import * as package${at} from "${name}";\nObject.keys(package${at});`),
      'import { Ottla, type OttlaOptions } from "@ottla/client";',
      "// @ts-expect-error This would compile if the types were lost.",
      "export const options: OttlaOptions = { bootstrap: 9093 };",
      "// @ts-expect-error Internal members are not published.",
      'export type Hidden = Ottla["protocol"];',
      "console.log(Ottla.name);",
    ];
    await writeFile(join(project.cwd, "main.ts"), source.join("\n"));
    const compilerOptions = { module: "node16", target: "es2022", lib: ["es2023", "esnext.disposable"], types: ["node"], strict: true };
    await writeFile(join(project.cwd, "tsconfig.json"), JSON.stringify({ compilerOptions, files: ["main.ts"] }));
    const tsc7: Command = [process.execPath, join(root, "node_modules/typescript/bin/tsc")];
    for (const tsc of [tsc7, tools.tsc5]) await run(tsc, project);
    expect(await run([process.execPath, "--no-experimental-require-module", "main.js"], project)).toBe("Ottla\n");
  });
});

test("publint and attw find nothing in any package", async () => {
  const findings: unknown = JSON.parse(await run([...tools.lintTarballs, ...packages.map(storedTarball)]));
  expect(findings).toEqual(Object.fromEntries(names.map((name) => [name, { publint: [], attw: [] }])));
});
