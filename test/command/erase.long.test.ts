// Runs the commands of docs/operations/erase.md on real processes, and searches all their files. The nodes' wall clocks skip the waits.
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { mkdir, readdir, readFile, rename, writeFile } from "node:fs/promises";
import { join, relative } from "node:path";
import { promisify } from "node:util";
import { json, Ottla, UnrecoverableError } from "@ottla/client";
import { silentLogger } from "@ottla/host";
import { run, stream, table } from "@ottla/streams";
import { expect, test } from "vitest";
import { command as runInProcess } from "../../packages/cli/src/commands/command.test.kit.ts";
import { ClusterProcesses } from "../rigs/cluster-processes.ts";
import { command } from "../rigs/node-process.ts";
import { temporaryDirectory } from "./ottla.ts";

const PAGE = readFileSync(new URL("../../docs/operations/erase.md", import.meta.url), "utf8");
const SCRIPTS = Array.from(PAGE.matchAll(/^ *```sh\n(.*?)^ *```/gms), ([, script = ""]) => script);
const DAY_MS = 86_400_000;
/** The write journal keeps a record for a minute that the wall clock cannot skip. */
const PATIENCE = { timeout: 150_000, interval: 1_000 };
const MARKER = "PERSONAL";
const [KEY, ADDRESS, ORDER] = [`${MARKER}-key`, `${MARKER}-address`, `${MARKER}-order`];

/** Adds the milliseconds in the file `ahead` beside it to the wall clock of the process that loads it. */
const SHIFTED_CLOCK = `
const now = Date.now;
let aheadMs = 0;
const read = () => (aheadMs = Number(require("node:fs").readFileSync(__dirname + "/ahead", "utf8")));
read();
setInterval(read, 200).unref();
Date.now = () => now() + aheadMs;`;

const topology = stream("orders", json<{ customer: string }>())
  .join(
    table("customers", json<{ country: string }>()),
    (order) => order.customer,
    (_, { country }) => country,
  )
  .keyBy((country) => country)
  .to("countries");

/** The files below a directory that contain the text. */
async function filesWith(text: string, directory: string): Promise<string[]> {
  const found: string[] = [];
  for (const entry of await readdir(directory, { recursive: true, withFileTypes: true })) {
    if (!entry.isFile()) continue;
    const path = join(entry.parentPath, entry.name);
    // A node may have deleted the file meanwhile.
    const bytes = await readFile(path).catch((error: NodeJS.ErrnoException) => (error.code === "ENOENT" ? "" : Promise.reject(error)));
    if (bytes.includes(text)) found.push(relative(directory, path));
  }
  return found;
}

test("after the steps of the manual, no file has the person's key or values", { timeout: 900_000 }, async () => {
  await using temporary = await temporaryDirectory();
  const root = temporary.path;
  const skipTo = async (day: number): Promise<void> => {
    await writeFile(join(root, "next"), String(Math.round(day * DAY_MS)));
    await rename(join(root, "next"), join(root, "ahead"));
  };
  await skipTo(0);
  await writeFile(join(root, "clock.cjs"), SHIFTED_CLOCK);
  await mkdir(join(root, "store"));
  const env = { NODE_OPTIONS: `--require ${JSON.stringify(join(root, "clock.cjs"))}` };
  const common = { "log.retention.check.interval.ms": "1000", "log.level": "info" };
  // A restore point expires only when the times of the store's files agree. The test cannot skip those, so the retention is short.
  const backup = { "remote.backup.interval.ms": "2000", "remote.backup.retention.ms": "14000" };
  const settings = { ...common, ...backup, "remote.storage.url": `file://${root}/store` };
  await using nodes = await ClusterProcesses.start({ directory: join(root, "main"), env, settings });
  await using standby = await ClusterProcesses.start({ directory: join(root, "standby"), nodes: 1, env, settings: common });
  const { bootstrap } = nodes;
  await using ottla = new Ottla({ bootstrap, logger: silentLogger });
  const admin = ottla.admin();
  const producer = ottla.producer({ compression: "none" });

  const shell = async (script: string): Promise<string> => {
    const local = script.replaceAll('"ann"', `"${KEY}"`).replaceAll("/var/lib", '"$ROOT"');
    const variables = { ROOT: root, NODE: process.execPath, COMMAND: command, OTTLA_BOOTSTRAP: bootstrap.join() };
    const whole = `set -euo pipefail\nottla() { "$NODE" "$COMMAND" "$@"; }\n${local}`;
    return (await promisify(execFile)("bash", ["-c", whole], { env: { ...process.env, ...variables } })).stdout;
  };
  const scripts = [...SCRIPTS];
  const followNext = (): Promise<string> => shell(scripts.shift() ?? "false");
  const values = async (topic: string, client = ottla): Promise<string[]> =>
    (await Array.fromAsync(client.consumer({ assign: [topic], until: "end" }))).map(({ value }) => String(value));
  const placesWith = async (text: string): Promise<string[]> =>
    [...new Set((await filesWith(text, root)).map((path) => /^(main\/)?[^/]+/.exec(path)?.[0] ?? path))].sort();
  const logs: string[] = [];
  const startSales = () => run(topology, { bootstrap, id: "sales", stateDirectory: join(root, "sales"), logger: silentLogger });

  // The person's data gets into every place, beside the data of somebody else.
  await admin.createTopics(
    [
      { name: "customers", configs: { "cleanup.policy": "compact" } },
      { name: "clicks", configs: { "remote.storage.enable": "true", "local.retention.ms": "3600000" } },
      { name: "archive", configs: { "remote.storage.enable": "true", "local.retention.ms": "3600000", "retention.ms": "-1" } },
      ...["orders", "countries", "obsolete"].map((name) => ({ name })),
    ].map((topic) => ({ ...topic, partitions: 1 })),
  );
  const order = { key: KEY, value: JSON.stringify({ customer: KEY, text: ORDER }) };
  await producer.send("customers", { key: KEY, value: JSON.stringify({ country: "DE", address: ADDRESS }) });
  await producer.send("customers", { key: "bob", value: '{"country":"FR"}' });
  await producer.send("archive", { key: "bob", value: "kept" });
  for (const topic of ["orders", "clicks", "obsolete"]) await producer.send(topic, order);
  {
    await using worker = ottla.consumer({ shareGroup: "senders", topics: ["orders"], offsetReset: "earliest" });
    void worker.run({ order: "key", eachRecord: ({ value }) => Promise.reject(new UnrecoverableError(`Cannot send ${String(value)}`)) });
    await expect.poll(() => values("ottla-dead-letters-senders").catch(() => []), PATIENCE).toHaveLength(1);
  }
  // The copy stays an unfinished job, and a consumer group stays before the tombstone.
  await shell("ottla topic send-back ottla-dead-letters-senders\nottla group reset-offsets slow --topic customers --to-earliest --execute");
  await using sales = await startSales();
  await expect.poll(() => values("countries"), PATIENCE).toEqual(['"DE"']);
  const clusters = ["--from", bootstrap.join(), "--to", standby.bootstrap.join()];
  const mirror = runInProcess({ bootstrap: [] }, "mirror", "start", ...clusters, "--topics", "customers|orders|ottla-dead-.*|sales-.*");
  await using _ = { [Symbol.asyncDispose]: async () => void (mirror.interrupt(), await mirror.code) };
  const everywhere = ["main/node-1", "main/node-2", "main/node-3", "sales", "standby", "store"];
  await expect.poll(() => placesWith(ADDRESS), PATIENCE).toEqual(everywhere);

  // The first day, which one node misses.
  logs.push(nodes.node(3).errors);
  await nodes.killNode(3);
  await followNext();
  await followNext();
  await admin.deleteTopics(["obsolete"]);
  await expect.poll(() => values("sales-customers-changelog"), PATIENCE).toContain("null");
  await nodes.startNode(3);
  await using mirrored = new Ottla({ bootstrap: standby.bootstrap, logger: silentLogger });
  for (const topic of ["customers", "sales-customers-changelog"])
    await expect.poll(() => values(topic, mirrored), PATIENCE).toContain("null");

  await skipTo(7.05);
  await expect.poll(() => placesWith(ADDRESS), PATIENCE).toEqual(["sales"]);
  await skipTo(22);
  const [described] = await admin.describeTopics(["sales-orders-by-customers"]);
  const repartition = Buffer.from(described?.id ?? "", "base64url").toString("hex");
  const onNodes = async (): Promise<string[]> => (await filesWith(MARKER, root)).filter((path) => /^(main|standby)/.test(path));
  await expect.poll(async () => (await onNodes()).filter((path) => !path.includes(repartition)), PATIENCE).toEqual([]);

  // The last day.
  await sales.close();
  await followNext();
  await using restarted = await startSales();
  expect(scripts).toEqual([]);
  await expect.poll(() => filesWith(MARKER, root), PATIENCE).toEqual([]);
  await shell('ottla backup verify --from "file://$ROOT/store"');

  await producer.send("orders", { key: "bob", value: '{"customer":"bob"}' });
  await expect.poll(() => values("countries"), PATIENCE).toContain('"FR"');
  await restarted.close();
  expect(await values("customers")).toEqual(['{"country":"FR"}']);
  expect(await values("archive")).toEqual(["kept"]);
  expect(await filesWith(MARKER, root)).toEqual([]);
  const printed = [...logs, ...[...nodes.running, ...standby.running].map(({ errors }) => errors), ...Object.values(mirror.printed)];
  expect(printed.filter((text) => text.includes(MARKER))).toEqual([]);
});
