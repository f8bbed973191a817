// How much of a slow link a client uses with its default settings: producing and consuming, over gRPC and Kafka's protocol, with kcat beside
// it. Options select cells, each as a list with commas: --links region,vpn,edge --directions produce,consume --clients grpc,kafka,kcat
// --partitions 1,12. --port N takes the ports from N on instead of any free ones. There is one round, because the link sets the pace.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import { Ottla } from "@ottla/client";
import { alignColumns } from "../packages/cli/src/output/table.ts";
import { NodeProcess } from "../test/rigs/node-process.ts";
import { freePort } from "../test/rigs/ports.ts";
import { SlowLink } from "@ottla/testbed";
import { benchOptions } from "./support/options.ts";
import { machine } from "./support/report.ts";

const TOPIC = "readings";
const VALUE = "x".repeat(1024);
const RECORDS_PER_CALL = 500;
/** More than the producer's buffer holds, so that it always has records to send. */
const PENDING_CALLS = 80;
/** A cell fails if it takes this many times as long as the link needs. */
const MAX_SLOWDOWN = 5;
const PORTS_PER_CELL = 4;
/** Cells on the slower links mostly wait, so they run at the same time. The target is a share of the bandwidth. */
const LINKS = {
  region: { records: 150_000, isParallel: false, target: 0.8 },
  vpn: { records: 30_000, isParallel: true, target: 0.6 },
  edge: { records: 5_000, isParallel: true, target: 0.6 },
} as const;

interface Cell {
  readonly link: keyof typeof LINKS;
  readonly direction: "produce" | "consume";
  readonly partitions: number;
  readonly client: "grpc" | "kafka" | "kcat";
}

interface Result {
  /** The bytes of the records' values per second, as a share of the link's bandwidth. */
  readonly share: number;
  /** The bytes that the link carried in the direction of the records, over those of their values. */
  readonly carried: number;
}

const { directory, own } = await benchOptions({ links: "", directions: "", clients: "", partitions: "1,12", port: "" });
const clients = selected(own.clients, ["grpc", "kafka", "kcat"] as const);
console.log(machine());
const table = [["link", "direction", "partitions", ...clients]];
const misses: string[] = [];
for (const link of selected(own.links, ["region", "vpn", "edge"] as const)) {
  const rows = selected(own.directions, ["produce", "consume"] as const).flatMap((direction) =>
    own.partitions.split(",").map((partitions) => ({ link, direction, partitions: Number(partitions) })),
  );
  const cells = rows.flatMap((row) => clients.map((client) => ({ ...row, client })));
  const texts: string[] = [];
  if (LINKS[link].isParallel) texts.push(...(await Promise.all(cells.map(report))));
  else for (const cell of cells) texts.push(await report(cell, 0));
  for (const { direction, partitions } of rows) table.push([link, direction, String(partitions), ...texts.splice(0, clients.length)]);
}
console.log("\nThe share of the link's bandwidth, and in parentheses the bytes carried over the useful bytes:");
console.log(alignColumns(table).join("\n"));
if (misses.length > 0) console.log(`Below the target: ${misses.join("; ")}`);
process.exitCode = misses.length === 0 ? 0 : 1;

function selected<T extends string>(list: string, all: readonly T[]): readonly T[] {
  if (list === "") return all;
  return list.split(",").map((name) => {
    const found = all.find((each) => each === name);
    if (found === undefined) throw new Error(`Cannot select "${name}": choose from ${all.join(", ")}`);
    return found;
  });
}

/** Measures a cell and prints its result.
 * @param slot differs between the cells that run at the same time */
async function report(cell: Cell, slot: number): Promise<string> {
  const name = `${cell.link}, ${cell.direction}, ${cell.partitions} partitions, ${cell.client}`;
  const result = await measure(cell, slot).catch((error: unknown) => {
    console.error(`${name}: ${String(error)}`);
    return null;
  });
  if (cell.client !== "kcat" && (result?.share ?? 0) < LINKS[cell.link].target) misses.push(name);
  const figures = result === null ? "failed" : `${Math.round(100 * result.share)} % (${result.carried.toFixed(2)})`;
  console.log(`${name}: ${figures}`);
  return figures;
}

/** Each cell has a node and a link of its own. Its time runs from the creation of the client to the last record. */
async function measure({ link: linkName, direction, partitions, client }: Cell, slot: number): Promise<Result> {
  const portAt = async (index: number): Promise<number> =>
    own.port === "" ? await freePort() : Number(own.port) + PORTS_PER_CELL * slot + index;
  const [kafkaPort, grpcPort, nodePort] = [await portAt(0), await portAt(1), await portAt(2)];
  await using link = new SlowLink();
  const address = `127.0.0.1:${await link.relay({ port: await portAt(3), to: client === "grpc" ? grpcPort : kafkaPort })}`;
  const dataDir = join(directory, `node-${slot}`);
  await rm(dataDir, { recursive: true, force: true });
  await using _node = await NodeProcess.start({
    dataDir,
    settings: {
      listeners: `PLAINTEXT://127.0.0.1:${kafkaPort}`,
      "grpc.listeners": `127.0.0.1:${grpcPort}`,
      "node.listeners": `127.0.0.1:${nodePort}`,
      "http.listeners": "",
      ...(client === "grpc" ? { "grpc.advertised.listeners": address } : { "advertised.listeners": `PLAINTEXT://${address}` }),
    },
  });
  const { records } = LINKS[linkName];
  const connect = (): Ottla => new Ottla({ bootstrap: address, protocol: client === "grpc" ? "grpc" : "kafka" });
  {
    await using ottla = connect();
    await ottla.admin().createTopic({ name: TOPIC, partitions });
    if (direction === "consume") await produce(ottla, records, new AbortController().signal);
  }

  link.reshape(linkName);
  const usefulBytes = records * VALUE.length;
  const idealMs = (1000 * usefulBytes) / link.shape.bytesPerSecond;
  const signal = AbortSignal.timeout(Math.round(MAX_SLOWDOWN * idealMs));
  const startedMs = performance.now();
  await using ottla = client === "kcat" ? null : connect();
  if (ottla === null) await (direction === "produce" ? produceWithKcat : consumeWithKcat)(address, records, signal);
  else await (direction === "produce" ? produce : consume)(ottla, records, signal);
  return {
    share: idealMs / (performance.now() - startedMs),
    carried: (direction === "produce" ? link.upBytes : link.downBytes) / usefulBytes,
  };
}

/** The keys of each call's records. They spread the records over the partitions. */
function* keysOfCalls(records: number): Generator<string[]> {
  for (let from = 0; from < records; from += RECORDS_PER_CALL)
    yield Array.from({ length: Math.min(RECORDS_PER_CALL, records - from) }, (_, index) => String(from + index));
}

async function produce(ottla: Ottla, records: number, signal: AbortSignal): Promise<void> {
  const producer = ottla.producer();
  const calls = keysOfCalls(records);
  const sendInTurn = async (): Promise<void> => {
    for (const keys of calls) {
      const outgoing = keys.map((key) => ({ key, value: VALUE }));
      await producer.sendAll(TOPIC, outgoing, { signal });
    }
  };
  await Promise.all(Array.from({ length: PENDING_CALLS }, sendInTurn));
}

async function consume(ottla: Ottla, records: number, signal: AbortSignal): Promise<void> {
  let received = 0;
  for await (const batch of ottla.consumer({ assign: [TOPIC], offsetReset: "earliest", signal }).batches()) {
    received += batch.records.length;
    if (received === records) return;
  }
  throw new Error(`Only ${received} of ${records} records arrived in time`);
}

async function produceWithKcat(address: string, records: number, signal: AbortSignal): Promise<void> {
  function* lines(): Generator<string> {
    for (const keys of keysOfCalls(records)) yield keys.map((key) => `${key}:${VALUE}\n`).join("");
  }
  await kcat(["-P", "-b", address, "-t", TOPIC, "-K", ":"], lines(), signal);
}

async function consumeWithKcat(address: string, records: number, signal: AbortSignal): Promise<void> {
  const dots = await kcat(["-C", "-q", "-b", address, "-t", TOPIC, "-o", "beginning", "-c", String(records), "-f", "."], [], signal);
  if (dots.length !== records) throw new Error(`kcat printed ${dots.length} of ${records} records`);
}

/** @returns what kcat has printed */
async function kcat(args: readonly string[], input: Iterable<string>, signal: AbortSignal): Promise<string> {
  const child = spawn("kcat", args, { signal, killSignal: "SIGKILL" });
  const [output, errors] = await Promise.all([
    text(child.stdout),
    text(child.stderr),
    pipeline(Readable.from(input), child.stdin),
    once(child, "exit"),
  ]);
  if (child.exitCode !== 0) throw new Error(`kcat failed: ${errors.slice(0, 500)}`);
  return output;
}
