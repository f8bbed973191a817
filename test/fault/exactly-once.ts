// Three nodes, and four programs that write results exactly once, two of them with @ottla/streams. One of the seven is killed again and
// again, and each record must have its results once, in order, and be counted once: npm run suite exactly-once -- --kills N --seed S
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { type Anomaly, resultAnomalies } from "@ottla/simulator";
import { ClusterProcesses } from "../rigs/cluster-processes.ts";
import { seeded } from "../support/seeded.ts";
import { Load } from "./load.ts";

const { values } = parseArgs({ options: { kills: { type: "string", default: "20" }, seed: { type: "string" } } });
const kills = Number(values.kills);
const seed = values.seed === undefined ? Date.now() % 1_000_000 : Number(values.seed);
const partitions = 4;
const names = ["processor-1", "processor-2"];
const counters = ["counter-1", "counter-2"];
const processor = fileURLToPath(new URL("processor.ts", import.meta.url));
const counter = fileURLToPath(new URL("counter.ts", import.meta.url));

const directory = await mkdtemp(join(tmpdir(), "ottla-exactly-once-"));
const processors = new Map<string, ChildProcess>();
try {
  const anomalies = await run();
  for (const { kind, text } of anomalies.slice(0, 20)) console.log(`${kind}: ${text}`);
  if (anomalies.length === 0) await rm(directory, { recursive: true });
  else console.log(`The data directories are kept in ${directory}; the same choices again: --kills ${kills} --seed ${seed}`);
  process.exitCode = anomalies.length === 0 ? 0 : 1;
} finally {
  for (const child of processors.values()) child.kill("SIGKILL");
}

async function run(): Promise<Anomaly[]> {
  console.log(`${kills} kills, seed ${seed}`);
  const random = seeded(seed);
  await using cluster = await ClusterProcesses.start({ directory, nodes: 3 });
  await using load = new Load(cluster.bootstrap, "orders", partitions);
  const admin = load.ottla.admin();
  await admin.createTopics(["orders", "payments", "invoices", "counts"].map((name) => ({ name, partitions, replicationFactor: 3 })));
  load.start(1, 50, 200, { commitPauseMs: 100 });
  const begin = (name: string): void => {
    const child = spawn(
      process.execPath,
      [
        ...[
          "--import",
          "tsx",
          "--conditions=ottla-source",
          counters.includes(name) ? counter : processor,
          name,
          cluster.bootstrap.join(","),
        ],
        counters.includes(name) ? join(directory, name) : `${partitions}`,
      ],
      { stdio: ["ignore", "ignore", "inherit"] },
    );
    processors.set(name, child);
  };
  for (const name of [...names, ...counters]) begin(name);
  const committed = async (group = "processors"): Promise<number> =>
    (await admin.fetchGroupOffsets(group)).reduce((sum, { topic, offset }) => sum + (topic === "orders" ? Math.max(offset, 0) : 0), 0);

  for (let kill = 1; kill <= kills; kill += 1) {
    // A kill proves something only while transactions are committed.
    for (const before = await committed(); (await committed()) <= before;) await delay(20);
    await delay(random(500));
    const victims = [...cluster.nodeIds, ...names, ...counters];
    const victim = victims[random(victims.length)] ?? "";
    if (typeof victim === "number") {
      await cluster.killNode(victim);
      await delay(random(3_000));
      await cluster.startNode(victim);
    } else {
      const child = processors.get(victim);
      child?.kill("SIGKILL");
      if (child?.exitCode === null && child.signalCode === null) await once(child, "exit");
      await delay(random(3_000));
      begin(victim);
    }
    console.log(`kill ${kill}/${kills}: ${typeof victim === "number" ? `node ${victim}` : victim}, ${await committed()} records processed`);
  }
  await load.stop();
  const sources = await load.drain();
  const total = sources.reduce((sum, { endOffset }) => sum + endOffset, 0);
  for (const group of ["processors", "counting"]) while ((await committed(group)) < total) await delay(100);
  const [payments = [], invoices = []] = await Promise.all(["payments", "invoices"].map((topic) => valuesOf(load, topic)));
  console.log(`${total} records, ${payments.flat().length} payments, ${invoices.flat().length} invoices`);
  return [
    ...(await countAnomalies(load)),
    ...resultAnomalies(sources, payments, false),
    ...resultAnomalies(sources, [...invoices.slice(1), ...invoices.slice(0, 1)], false),
  ];
}

/** What a reader of committed records gets, for each partition. */
async function valuesOf({ ottla }: Load, topic: string): Promise<string[][]> {
  const found: string[][] = Array.from({ length: partitions }, () => []);
  await using consumer = ottla.consumer({ assign: [{ topic, offset: "beginning" }], until: "end" });
  for await (const { partition, value } of consumer) found[partition]?.push(String(value));
  return found;
}

/** Compares the latest counts with those of a plain loop. */
async function countAnomalies(load: Load): Promise<Anomaly[]> {
  const expected = new Map<string, number>();
  for (const order of (await valuesOf(load, "orders")).flat()) expected.set(order.slice(-1), (expected.get(order.slice(-1)) ?? 0) + 1);
  const counted = new Map<string, number>();
  const isDone = (): boolean => [...expected].every(([key, count]) => (counted.get(key) ?? 0) >= count);
  // The last counts travel through a topic of the program after their records are committed.
  await using consumer = load.ottla.consumer({ assign: [{ topic: "counts", offset: "beginning" }] });
  for await (const { key, value } of consumer) {
    counted.set(String(key), Number(value));
    if (isDone()) break;
  }
  console.log(
    `counted: ${[...counted]
      .sort()
      .map(([key, count]) => `${key} ${count}`)
      .join(", ")}`,
  );
  return [...expected].flatMap(([key, count]): Anomaly[] => {
    const found = counted.get(key) ?? 0;
    return found === count
      ? []
      : [{ kind: found < count ? "lost" : "doubled", text: `${found} records counted that end with ${key}, of ${count}` }];
  });
}
