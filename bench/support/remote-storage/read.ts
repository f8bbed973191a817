// One node with one tiered partition, of which only the last segment is on its disk.
import assert from "node:assert";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { Ottla } from "@ottla/client";
import { nodeHost } from "@ottla/host";
import { openObjectStore } from "@ottla/remote";
import { command, NodeProcess } from "../../../test/rigs/node-process.ts";
import { untilTrue } from "../../../test/support/wait.ts";
import type { Store } from "../../../test/backup/store.ts";
import { runTool } from "../../../test/compat/rig/run-tool.ts";
import { kcatConsume } from "../librdkafka.ts";
import { usage } from "../process-usage.ts";
import { line, ratio } from "../report.ts";
import { throughput } from "../run-ottla.ts";
import { distantServer } from "./distant-server.ts";
import { backedUp } from "./produce.ts";
import { megabytes, RECORD_BYTES, type Size } from "./size.ts";
import { startTieredKafka } from "./tiered-kafka.ts";

const TOPIC = "tiered";
const DELAY_MS = 30;
const SEGMENT_BYTES = 16 << 20;
const PARALLEL_DOWNLOADS = 8;

/** Reads from S3, with a delay for each request: by a consumer, by a restore, and by plain downloads, which are the ceiling of both. */
export async function measureReads(store: Store, { rounds, directory, records }: Size): Promise<void> {
  const endpoint = store.server?.endpoint;
  if (endpoint === undefined) return console.log("Skipped: reading from S3");
  const dataDir = join(directory, "read");
  const url = `${store.url}/read`;
  {
    await using node = await startNode(dataDir, url, store.env);
    await fill(node.bootstrap, records);
    await backedUp(node, store);
    await node.stop();
  }
  using proxy = await distantServer(endpoint, DELAY_MS);
  const env = { ...store.env, AWS_ENDPOINT_URL: proxy.endpoint };
  const [first, consumed, restored, downloaded]: [number[], number[], number[], number[]] = [[], [], [], []];
  for (let round = 0; round < rounds; round += 1) {
    {
      // A new process has nothing in its cache.
      await using node = await startNode(dataDir, url, env);
      first.push(await firstRecordMs(node.bootstrap, Math.floor(records / 2)));
      const memory: number[] = [];
      const sampler = setInterval(() => void usage(node.pid).then(({ rssBytes }) => memory.push(rssBytes / 1e6)), 100);
      const read = await throughput(node.bootstrap, ["consume", TOPIC, "--records", String(records)]).finally(() => clearInterval(sampler));
      consumed.push(megabytes(read.recordsPerSecond));
      const fifths = [1, 2, 3, 4, 5].map((n) => Math.max(...memory.slice(((n - 1) * memory.length) / 5, (n * memory.length) / 5)));
      console.log(line("the node's highest RSS in each fifth of a read", fifths, "MB"));
      await node.stop();
    }
    const target = join(directory, "restored");
    const startedMs = performance.now();
    await runTool([process.execPath, command, "restore", "--from", url, "--data-dir", target], { env });
    restored.push((1000 * megabytes(records)) / (performance.now() - startedMs));
    await rm(target, { recursive: true });
    downloaded.push(await download(url, env));
  }
  console.log(line(`S3 at ${DELAY_MS} ms: a new consumer's first record`, first, "ms"));
  console.log(line(`S3 at ${DELAY_MS} ms: one consumer`, consumed, "MB/s"));
  console.log(line(`S3 at ${DELAY_MS} ms: ottla restore, from start to exit`, restored, "MB/s"));
  console.log(line(`S3 at ${DELAY_MS} ms: ${PARALLEL_DOWNLOADS} plain downloads at a time`, downloaded, "MB/s"));
}

/** Reads with kcat from a directory without delay, which is all that Kafka's plugin can do. */
export async function compareReads(store: Store, kafkaLibs: string | undefined, { rounds, directory, records }: Size): Promise<void> {
  await using node = await startNode(join(directory, "peer"), `${store.url}/peer`, store.env);
  await fill(node.bootstrap, records);
  await using kafka = kafkaLibs === undefined ? null : await startTieredKafka(kafkaLibs, join(directory, "kafka"));
  if (kafka !== null) await fill([kafka.bootstrap], records);
  const [ours, kafkas]: [number[], number[]] = [[], []];
  // The first round warms up.
  for (let round = 0; round <= rounds; round += 1) {
    ours.push(megabytes(await kcatConsume(node.kafkaBootstrap.join(","), TOPIC, records)));
    if (kafka !== null) kafkas.push(megabytes(await kcatConsume(kafka.bootstrap, TOPIC, records)));
  }
  console.log(line("directory: kcat reads from Ottla", ours.slice(1), "MB/s"));
  if (kafka === null) return;
  console.log(line("directory: kcat reads from Kafka", kafkas.slice(1), "MB/s"));
  console.log(ratio("  Ottla over Kafka", ours.slice(1), kafkas.slice(1)));
}

function startNode(dataDir: string, url: string, env: Store["env"]): Promise<NodeProcess> {
  const often = { "remote.backup.interval.ms": "1000", "log.retention.check.interval.ms": "500" };
  const listeners = { listeners: "127.0.0.1:0", "grpc.listeners": "127.0.0.1:0" };
  return NodeProcess.start({ dataDir, env, settings: { "remote.storage.url": url, ...often, ...listeners } });
}

/** Writes the topic, and waits until its old segments are deleted from the disk. */
async function fill(bootstrap: readonly string[], records: number): Promise<void> {
  await using ottla = new Ottla({ bootstrap });
  const admin = ottla.admin();
  const configs = { "remote.storage.enable": "true", "local.retention.bytes": "1", "segment.bytes": String(SEGMENT_BYTES) };
  await admin.createTopic({ name: TOPIC, partitions: 1, configs });
  await throughput(bootstrap, ["produce", TOPIC, "--records", String(records), "--size", String(RECORD_BYTES)]);
  const isTiered = async (): Promise<boolean> =>
    (await admin.describeLogDirs()).flatMap(({ partitions }) => partitions).every(({ sizeBytes }) => sizeBytes <= 2 * SEGMENT_BYTES);
  await untilTrue(isTiered, 120_000, "the old segments to be deleted");
}

async function firstRecordMs(bootstrap: readonly string[], offset: number): Promise<number> {
  const startedMs = performance.now();
  await using ottla = new Ottla({ bootstrap });
  await using consumer = ottla.consumer({ assign: [{ topic: TOPIC, partition: 0, offset }] });
  await consumer[Symbol.asyncIterator]().next();
  return performance.now() - startedMs;
}

/** @returns MB/s */
async function download(url: string, env: Store["env"]): Promise<number> {
  Object.assign(process.env, env);
  const store = openObjectStore(nodeHost(), url);
  assert(store !== null);
  const signal = AbortSignal.timeout(120_000);
  try {
    const keys: string[] = [];
    for await (const { key } of store.list("logs/", "", signal)) keys.push(key);
    let bytes = 0;
    const startedMs = performance.now();
    const work = async (): Promise<void> => {
      for (let key = keys.pop(); key !== undefined; key = keys.pop()) {
        const { length } = await store.get(key, null, signal);
        bytes += length;
      }
    };
    await Promise.all(Array.from({ length: PARALLEL_DOWNLOADS }, work));
    return bytes / 1000 / (performance.now() - startedMs);
  } finally {
    store.close();
  }
}
