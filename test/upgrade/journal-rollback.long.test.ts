import { cp, readdir, readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { Ottla } from "@ottla/client";
import { expect, test } from "vitest";
import { NodeProcess, type NodeProcessOptions } from "../rigs/node-process.ts";
import { temporaryDirectory } from "../command/ottla.ts";
import { recordsOf } from "../formats/served.ts";
import { BEFORE_JOURNAL, earlierLauncher, whyNoEarlierBuild } from "./earlier-build.ts";

const whyNot = await whyNoEarlierBuild(BEFORE_JOURNAL);
const skipped = whyNot === null ? "" : ` (skipped: ${whyNot})`;
const ports = { listeners: "127.0.0.1:0", "grpc.listeners": "127.0.0.1:0", "node.listeners": "127.0.0.1:0" };

async function startEarlier(dataDir: string): Promise<NodeProcess> {
  return NodeProcess.start({ dataDir, settings: ports, launcher: await earlierLauncher(BEFORE_JOURNAL) });
}

function withJournal(dataDir: string): NodeProcessOptions {
  return { dataDir, settings: { ...ports, "log.journal.bytes": "1048576" } };
}

async function copyOfFormat(format: string, dataDir: string, part = ""): Promise<void> {
  await cp(fileURLToPath(new URL(`../formats/${format}/data/${part}`, import.meta.url)), join(dataDir, part), { recursive: true });
}

async function filesIn(directory: string): Promise<Record<string, string>> {
  const entries = await readdir(directory, { recursive: true, withFileTypes: true });
  const paths = entries.filter((entry) => entry.isFile()).map(({ parentPath, name }) => join(parentPath, name));
  return Object.fromEntries(await Promise.all(paths.map(async (path) => [path, await readFile(path, "base64")])));
}

async function expectRefusal(dataDir: string, reason: string): Promise<void> {
  const before = await filesIn(join(dataDir, "log"));
  await expect(startEarlier(dataDir).then((node) => node.kill())).rejects.toThrow(reason);
  expect(await filesIn(join(dataDir, "log"))).toEqual(before);
}

async function send({ bootstrap }: NodeProcess, value: string): Promise<void> {
  await using ottla = new Ottla({ bootstrap });
  await ottla.producer().send("orders", { value });
}

async function lastValue({ bootstrap }: NodeProcess): Promise<string | null | undefined> {
  await using ottla = new Ottla({ bootstrap });
  return (await recordsOf(ottla, ["orders"])).at(-1)?.value;
}

test.skipIf(whyNot !== null)(`the build before the journal refuses a crashed node and leaves its logs as they are${skipped}`, async () => {
  await using directory = await temporaryDirectory();
  await copyOfFormat("10-crashed", directory.path);
  await expectRefusal(directory.path, "metadata.version 10");
  await using node = await NodeProcess.start(withJournal(directory.path));
  expect(await lastValue(node)).toBe("only in the journal");
});

// A broker without a controller, or with one that lags behind, opens its logs before it learns the cluster's level.
test.skipIf(whyNot !== null)(
  `the build before the journal rejects a crashed node's logs even if the node does not know of metadata.version 10${skipped}`,
  async () => {
    await using directory = await temporaryDirectory();
    await copyOfFormat("9", directory.path);
    await rm(join(directory.path, "log"), { recursive: true });
    await copyOfFormat("10-crashed", directory.path, "log");
    await expectRefusal(directory.path, "directory.id");
  },
);

test.skipIf(whyNot !== null)(`below metadata.version 10, a node can be rolled back even after a crash${skipped}`, async () => {
  await using directory = await temporaryDirectory();
  await copyOfFormat("9", directory.path);
  const identity = (): Promise<Buffer> => readFile(join(directory.path, "log/directory.id"));
  const before = await identity();
  {
    await using upgraded = await NodeProcess.start(withJournal(directory.path));
    await send(upgraded, "before the rollback");
    await upgraded.kill();
  }
  expect(await identity()).toEqual(before);
  await using node = await startEarlier(directory.path);
  expect(await lastValue(node)).toBe("before the rollback");
});
