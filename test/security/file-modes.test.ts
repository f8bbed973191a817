import { chmod, mkdir, mkdtemp, rm, stat, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { nodeHost, silentLogger } from "@ottla/host";
import { Ottla } from "@ottla/client";
import { Node } from "@ottla/node";
import { describe, expect, onTestFinished, test } from "vitest";
import { run } from "../../packages/cli/src/program.ts";
import { nodeObjectStores } from "../../packages/host/src/node/object-stores/node-object-stores.ts";

const { signal } = new AbortController();
const stores = nodeObjectStores({ ...nodeHost(), environment: {} });

async function newDirectory(): Promise<string> {
  const path = await mkdtemp(join(tmpdir(), "ottla-modes-"));
  onTestFinished(() => rm(path, { recursive: true, force: true }));
  return path;
}

function useUmask(mask: number): void {
  const previous = process.umask(mask);
  onTestFinished(() => void process.umask(previous));
}

function modesOf(directory: string, names: readonly string[]): Promise<string[]> {
  return Promise.all(names.map(async (name) => ((await stat(join(directory, name))).mode & 0o777).toString(8)));
}

async function runNode(dataDir: string): Promise<void> {
  const config = { "data.dir": dataDir, "grpc.listeners": "127.0.0.1:0", "http.listeners": "" };
  await (await Node.start({ config, logger: silentLogger })).close();
}

describe.skipIf(process.platform === "win32")("only the owner can read", () => {
  test("a data directory, also one that an earlier release has left open", { tags: "slow" }, async () => {
    useUmask(0o022);
    const dataDir = join(await newDirectory(), "data");
    const names = ["", "log", "controller"];
    await runNode(dataDir);
    expect(await modesOf(dataDir, [...names, "meta.properties"])).toEqual(["700", "700", "700", "600"]);
    for (const name of names) await chmod(join(dataDir, name), 0o755);
    await runNode(dataDir);
    expect(await modesOf(dataDir, names)).toEqual(["700", "700", "700"]);

    // A directory with other people's files keeps its mode.
    const damaged = "damaged-1700000000-orders-0-00000000000000000000.log"; // as `ottla recover` advises to keep it
    for (const name of ["notes.txt", damaged]) await writeFile(join(dataDir, name), "");
    for (const name of names) await chmod(join(dataDir, name), 0o755);
    await runNode(dataDir);
    expect(await modesOf(dataDir, [...names, "notes.txt", damaged])).toEqual(["755", "700", "700", "644", "600"]);
  });

  test("a capture, also one that replaces an open file", { tags: "slow" }, async () => {
    useUmask(0o022);
    const directory = await newDirectory();
    const config = { "data.dir": join(directory, "data"), "grpc.listeners": "127.0.0.1:0", "http.listeners": "" };
    await using node = await Node.start({ config, logger: silentLogger });
    await using ottla = new Ottla({ bootstrap: node.bootstrap });
    await ottla.producer().send("salaries", { value: "5000" });
    await writeFile(join(directory, "replaced"), "");
    const context = { terminal: { interactive: false, write: async () => {}, error: () => {} }, env: {}, signal };
    for (const name of ["new", "replaced"])
      expect(await run(["capture", "salaries", "-b", node.bootstrap.join(), "--out", join(directory, name)], context)).toBe(0);
    expect(await modesOf(directory, ["new", "replaced"])).toEqual(["600", "600"]);
  });

  test("a backup in a directory, also one that an earlier release has begun", async () => {
    useUmask(0o022);
    const directory = await newDirectory();
    await mkdir(join(directory, "earlier/logs"), { recursive: true, mode: 0o750 });
    await mkdir(join(directory, "mounted/logs"), { recursive: true, mode: 0o755 });
    const modesAfterUpload = async (name: string): Promise<string[]> => {
      await stores.open(join(directory, name)).put("logs/one", [], signal);
      return modesOf(join(directory, name), ["", "logs", "logs/one"]);
    };
    expect(await modesAfterUpload("new")).toEqual(["700", "700", "600"]);
    expect(await modesAfterUpload("earlier")).toEqual(["700", "700", "600"]);
    expect(await modesAfterUpload("mounted")).toEqual(["755", "700", "600"]);
  });

  test("a backup, unless the umask 007 shares it with the nodes of one group", async () => {
    useUmask(0o007);
    const directory = join(await newDirectory(), "shared");
    await stores.open(directory).put("logs/one", [], signal);
    expect(await modesOf(directory, ["", "logs", "logs/one"])).toEqual(["770", "770", "660"]);
  });
});
