import { readdir, readFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { Ottla } from "@ottla/client";
import { build, type Plugin } from "esbuild";
import { afterAll, beforeAll, expect, test } from "vitest";
import { command } from "../rigs/node-process.ts";
import { freeBasePort } from "../rigs/ports.ts";
import { Windows, type WindowsProcess } from "./windows.ts";

const directory = dirname(fileURLToPath(import.meta.url));
let windows: Windows | string;
beforeAll(async () => {
  windows = await Windows.install();
});
afterAll(async () => {
  if (typeof windows !== "string") await windows[Symbol.asyncDispose]();
});

function onWindows(name: string, run: (machine: Windows) => Promise<void>): void {
  test(`on Windows, ${name}`, async ({ skip }) => {
    if (typeof windows === "string") return skip(windows);
    await run(windows);
  });
}

onWindows("disks and stores keep their contracts", async (machine) => {
  const collected = join(directory, "collected-tests.ts");
  const vitest: Plugin = {
    name: "vitest",
    setup: ({ onResolve }) =>
      onResolve({ filter: /^vitest$/ }, ({ importer }) => (importer === collected ? undefined : { path: collected })),
  };
  // Packages are found from here on.
  const outfile = join(directory, "../../node_modules/.cache/ottla-contracts.mjs");
  await build({
    entryPoints: [join(directory, "contracts.ts")],
    outfile,
    bundle: true,
    platform: "node",
    format: "esm",
    external: ["@ottla/*"],
    plugins: [vitest],
    banner: {
      js: `import { createRequire } from "node:module"; const require = createRequire(import.meta.url); globalThis.__vitest_worker__ = { filepath: "" };`,
    },
  });
  const passed = (await machine.run([outfile])).trim().split("\n");
  expect(passed).toContain("an open file can still be used after it was removed");
  expect(passed).toContain("a store cannot be opened twice");
});

interface Ready {
  readonly bootstrap: string[];
}

const freeAddresses = ["--grpc-listeners=127.0.0.1:0", "--node-listeners=127.0.0.1:0", "--listeners=127.0.0.1:0", "--http-listeners="];

async function startNode(machine: Windows, settings: Readonly<Record<string, string>>): Promise<{ node: WindowsProcess; ottla: Ottla }> {
  const flags = Object.entries(settings).map(([name, value]) => `--${name}=${value}`);
  const node = machine.start([command, "start", "--json", ...freeAddresses, ...flags]);
  const { bootstrap } = await node.event<Ready>("ready");
  return { node, ottla: new Ottla({ bootstrap }) };
}

onWindows("a node keeps what it has acknowledged when it is killed, and compacts, expires and deletes files", async (machine) => {
  const settings = {
    "data.dir": machine.pathOf("Grüße an alle"),
    "log.retention.check.interval.ms": "200",
    "controller.log.checkpoint.records": "20",
  };
  const data = machine.localPathOf("Grüße an alle");
  const first = await startNode(machine, settings);
  const admin = first.ottla.admin();
  await admin.alterConfigs([{ resource: { broker: "default" }, set: { "log.cleaner.backoff.ms": "200" } }]);
  const small = { "segment.bytes": "1024", "min.cleanable.dirty.ratio": "0" };
  await admin.createTopics([
    { name: "con", partitions: 1 },
    { name: "latest", partitions: 1, configs: { ...small, "cleanup.policy": "compact" } },
    { name: "short", partitions: 1, configs: { ...small, "retention.bytes": "2048" } },
    { name: "gone", partitions: 3 },
  ]);
  const producer = first.ottla.producer();
  const values = Array.from({ length: 200 }, (_, n) => `value ${n}`);
  // Batches of five records, so that there are many segments.
  for (let n = 0; n < values.length; n += 5) {
    const records = values.slice(n, n + 5).map((value, at) => ({ key: `key ${at}`, value }));
    await Promise.all(["con", "latest", "short", "gone"].flatMap((topic) => records.map((record) => producer.send(topic, record))));
  }
  for (let offset = 1; offset <= 50; offset++) await admin.commitGroupOffsets("group", [{ topic: "con", partition: 0, offset }]);
  const offsetOf = async (topic: string): Promise<number | undefined> =>
    (await admin.listOffsets([{ topic, partition: 0, at: "earliest" }]))[0]?.offset;
  await expect.poll(() => offsetOf("short")).toBeGreaterThan(100);
  const sizeOf = async (topic: string): Promise<number | undefined> =>
    (await admin.describeLogDirs()).flatMap(({ partitions }) => partitions).find((each) => each.topic === topic)?.sizeBytes;
  await expect.poll(() => sizeOf("latest")).toBeLessThan(3_000);
  const logs = async (): Promise<string[]> => (await readdir(join(data, "log"))).filter((name) => /^[0-9a-f]{32}/.test(name));
  expect(await logs()).toHaveLength(6);
  await admin.deleteTopics(["gone"]);
  await expect.poll(logs).toHaveLength(3);
  await first.node.kill();
  await first.ottla.close();

  const second = await startNode(machine, settings);
  const read = async (topic: string): Promise<string[]> => {
    await using consumer = second.ottla.consumer({ assign: [topic], offsetReset: "earliest", until: "end" });
    const found: string[] = [];
    for await (const { value } of consumer) found.push(String(value));
    return found;
  };
  expect(await read("con")).toEqual(values);
  expect((await read("latest")).slice(-5)).toEqual(values.slice(-5));
  expect(await second.ottla.admin().fetchGroupOffsets("group")).toMatchObject([{ offset: 50 }]);
  await second.ottla.close();
  expect(await second.node.stop()).toBe(0);
  expect((await readdir(join(data, "controller"))).filter((name) => name.startsWith("checkpoint-"))).not.toEqual([]);
  expect(await readdir(join(data, "log"))).toContain("clean.marker");
});

onWindows("a data directory whose files would have too long paths is refused", async (machine) => {
  const node = machine.start([command, "start", ...freeAddresses, "--data-dir", machine.pathOf("x".repeat(200))]);
  expect(await node.ended).toBe(1);
  expect(node.errors).toContain("ENAMETOOLONG; its path has more than the 200 characters that Windows allows");
});

onWindows("the nodes of a cluster are killed, stopped and started again from another terminal", async (machine) => {
  const at = ["--data-dir", machine.pathOf("cluster")];
  const cluster = machine.start([command, "cluster", "start", "--json", "--base-port", String(await freeBasePort()), ...at]);
  await cluster.event("ready");
  const tell = (action: string): Promise<string> => machine.run([command, "cluster", action, "2", ...at]);
  expect(await tell("kill")).toContain("Node 2 was killed");
  expect(await tell("restart")).toContain("Node 2 is ready again");
  expect(await tell("stop")).toContain("Node 2 was shut down cleanly");
  expect(await cluster.stop()).toBe(0);
  for (const node of [1, 2, 3])
    expect(await readFile(join(machine.localPathOf("cluster"), `node-${node}.log`), "utf8")).toContain("has shut down cleanly");
});

onWindows("tests have a cluster, and programs keep their state", async (machine) => {
  expect(await machine.run([join(directory, "stream-program.mjs")])).toBe('[["tea","1"],["tea","2"],["milk","1"]]\n');
});
