import { mkdir, mkdtemp, readFile, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { Ottla } from "@ottla/client";
import { Node } from "@ottla/node";
import { afterAll, beforeAll, expect, test } from "vitest";
import { run } from "../../packages/cli/src/program.ts";
import { runTool } from "./rig/run-tool.ts";
import { kafkaTool, platformatic, python, whyNot } from "./rig/tools.ts";

const root = join(dirname(fileURLToPath(import.meta.url)), "../..");
const [user, password] = ["billing", "correct horse"];

let directory = "";
let node: Node;
let page = "";

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), "ottla-documented-"));
  page = await readFile(join(root, "docs/operations/secure-clients.md"), "utf8");
  const terminal = { interactive: false, write: async () => {}, error: () => {} };
  expect(await run(["cert", "create", "--dir", directory], { terminal, env: {}, signal: new AbortController().signal })).toBe(0);
  node = await Node.start({
    config: {
      "data.dir": join(directory, "data"),
      "http.listeners": "",
      "grpc.listeners": "127.0.0.1:0",
      listeners: "SASL_SSL://127.0.0.1:0",
      "grpc.security.protocol": "SSL",
      "ssl.keystore.location": join(directory, "node-1.pem"),
      "sasl.initial.users": `${user}=${password}`,
    },
  });
});

afterAll(async () => {
  await node.close();
  await rm(directory, { recursive: true });
});

/** The first example below a heading of docs/operations/secure-clients.md, for the node of this test. */
function example(heading: string): string {
  const section = page.slice(page.indexOf(`\n## ${heading}`));
  const code = /\n```\w+\n([^]*?)\n```\n/.exec(section)?.[1];
  if (code === undefined) throw new Error(`docs/operations/secure-clients.md has no example below "${heading}"`);
  const [kafka = "", grpc = ""] = [node.kafkaBootstrap[0], node.bootstrap[0]];
  return code
    .replaceAll("ottla-1.example:9092", kafka)
    .replaceAll("ottla-1.example:9093", grpc)
    .replaceAll(/(?<=password="?)PASSWORD/g, password);
}

/** Writes the example into a folder with ca.pem, in which the program finds its packages.
 * @param packages the folder with `node_modules` */
async function write(heading: string, file: string, packages = root): Promise<string> {
  const folder = join(directory, file);
  await mkdir(folder);
  await writeFile(join(folder, "ca.pem"), await readFile(join(directory, "ca.pem")));
  await symlink(join(packages, "node_modules"), join(folder, "node_modules"));
  await writeFile(join(folder, file), example(heading));
  return folder;
}

/** Runs a command in the folder of an example, with the password in its environment. */
async function within(folder: string, command: readonly string[], lines: readonly string[] = []): Promise<void> {
  await runTool(["sh", "-c", 'cd "$0" && exec "$@"', folder, ...command], { lines, env: { PASSWORD: password } });
}

async function expectRecord(value: string): Promise<void> {
  await using ottla = new Ottla({ bootstrap: node.bootstrap, tls: { ca: await readFile(join(directory, "ca.pem")) }, user, password });
  const values: string[] = [];
  for await (const record of ottla.consumer({ assign: ["orders"], offsetReset: "earliest", until: "end" }))
    values.push(String(record.value));
  expect(values).toContain(value);
}

test("@ottla/client", async () => {
  const folder = await write("TypeScript", "main.mts");
  await within(folder, [process.execPath, "--conditions=ottla-source", "--import", "tsx", "main.mts"]);
  await expectRecord("from @ottla/client");
});

test.skipIf(whyNot.kcat() !== null)("kcat", async () => {
  await within(await write("kcat", "kcat.conf"), ["kcat", "-F", "kcat.conf", "-P", "-t", "orders"], ["from kcat"]);
  await expectRecord("from kcat");
});

test.skipIf(whyNot.python() !== null)("Python", async () => {
  await within(await write("Python", "main.py"), [python.program, "main.py"]);
  await expectRecord("from Python");
});

test.skipIf(whyNot.java() !== null)("Java", async () => {
  const tool = [...kafkaTool, "org.apache.kafka.tools.ConsoleProducer"];
  const options = ["--bootstrap-server", node.kafkaBootstrap.join(), "--topic", "orders", "--command-config", "client.properties"];
  await within(await write("Java", "client.properties"), [...tool, ...options], ["from Java"]);
  await expectRecord("from Java");
});

test("kafkajs", async () => {
  await within(await write("kafkajs", "kafkajs.mjs"), [process.execPath, "kafkajs.mjs"]);
  await expectRecord("from kafkajs");
});

test.skipIf(whyNot.platformatic() !== null)("@platformatic/kafka", async () => {
  await within(await write("@platformatic/kafka", "platformatic.mjs", platformatic.directory), [process.execPath, "platformatic.mjs"]);
  await expectRecord("from @platformatic/kafka");
});
