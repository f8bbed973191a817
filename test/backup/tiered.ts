// Three nodes on small disks keep a topic of several times their size, which kcat and Java then read through a node that was emptied.
import { readdir, readFile, rm, stat } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { Ottla } from "@ottla/client";
import { ClusterProcesses } from "../rigs/cluster-processes.ts";
import { fetchKafka, KAFKA_VERSION } from "../rigs/kafka/jars.ts";
import { freePort } from "../rigs/ports.ts";
import { runTool } from "../compat/rig/run-tool.ts";
import { kafkaTool, whyNot } from "../compat/rig/tools.ts";
import { allInSync, until } from "../rigs/faulty/in-sync.ts";
import { Ext4Image } from "../powerloss/ext4-image.ts";
import type { Store } from "./store.ts";

const MiB = 2 ** 20;
const TOPIC = "clicks";
const RECORD_BYTES = 16_384;
const RECORDS_PER_TRANSACTION = 64;
const WITHIN_MS = 90_000;

interface Sizes {
  readonly diskBytes: number;
  readonly topicBytes: number;
}

interface Written {
  readonly offset: number;
  readonly timestamp: number;
  readonly key: string;
  readonly isCommitted: boolean;
}

/** A Kafka client. */
interface Reader {
  readonly name: string;
  /** @returns "OFFSET TIMESTAMP KEY" for each record from the first offset on */
  read(isolation: string, count: number): Promise<string[]>;
  offsetAt(timestamp: number): Promise<number>;
}

/** @returns the findings */
export async function outgrowDisks(directory: string, store: Store, sizes: Sizes): Promise<string[]> {
  const disks: Ext4Image[] = [];
  try {
    try {
      for (const nodeId of [1, 2, 3]) disks.push(await Ext4Image.make(join(directory, `disk-${nodeId}`), sizes.diskBytes));
    } catch (error) {
      console.log(`Skipped: small disks, so only the size of the data directories is checked (${String(error).split("\n")[0]})`);
    }
    await using cluster = await ClusterProcesses.start({
      directory,
      env: store.env,
      settings: {
        "remote.storage.url": store.url,
        "remote.storage.object.bytes": String(MiB),
        "remote.backup.interval.ms": "1000",
        "log.retention.check.interval.ms": "100",
        "log.journal.bytes": String(MiB),
        "log.min.free.bytes": String(MiB),
      },
      async site(nodeId) {
        const [kafka, grpc, node, http] = await Promise.all([freePort(), freePort(), freePort(), freePort()]);
        const dataDir = join(disks[nodeId - 1]?.mountPoint ?? directory, `node-${nodeId}`);
        return { host: "127.0.0.1", kafka, grpc, node, http, dataDir };
      },
    });
    return await run(cluster, sizes);
  } finally {
    for (const disk of disks) await disk[Symbol.asyncDispose]();
  }
}

async function run(cluster: ClusterProcesses, { diskBytes, topicBytes }: Sizes): Promise<string[]> {
  await using ottla = new Ottla({ bootstrap: cluster.bootstrap });
  const admin = ottla.admin();
  const configs = {
    "remote.storage.enable": "true",
    "local.retention.bytes": String(2 * MiB),
    "retention.ms": "-1",
    "segment.bytes": String(2 * MiB),
  };
  await admin.createTopic({ name: TOPIC, assignments: [[1, 2, 3]], configs });
  let peakBytes = 0;
  const written = await fill(ottla, topicBytes, async () => {
    // A producer that is faster than the store would fill any disk.
    for (const startedMs = performance.now(); ; await delay(20)) {
      const bytes = Math.max(...(await Promise.all(cluster.nodeIds.map((nodeId) => sizeOf(cluster.dataDir(nodeId))))));
      peakBytes = Math.max(peakBytes, bytes);
      if (bytes < diskBytes / 2) return;
      if (performance.now() - startedMs > WITHIN_MS)
        throw new Error(`A node keeps ${mib(bytes)}: ${JSON.stringify(await admin.describeBackup())}`);
    }
  });
  console.log(`${mib(written.length * RECORD_BYTES)} written to disks of ${mib(diskBytes)}; the fullest had ${mib(peakBytes)}`);
  const findings = peakBytes > diskBytes ? [`a data directory had ${mib(peakBytes)}`] : [];

  await cluster.killNode(1);
  await rm(cluster.dataDir(1), { recursive: true });
  const emptiedMs = performance.now();
  const { pid } = await cluster.startNode(1);
  await until(WITHIN_MS, "The emptied node does not lead", async () => {
    await admin.electLeaders([{ topic: TOPIC, partition: 0 }]);
    const [topic] = await admin.describeTopics([TOPIC]);
    return topic?.partitions[0]?.leader === 1 ? null : JSON.stringify(topic);
  });
  await allInSync(ottla, 3, WITHIN_MS);
  const copiedBytes = await bytesWrittenBy(pid);
  console.log(`An emptied node leads again after ${Math.round(performance.now() - emptiedMs)} ms, and has written ${mib(copiedBytes)}`);
  if (copiedBytes > diskBytes) findings.push(`the emptied node has written ${mib(copiedBytes)}`);

  for (const reader of readers(cluster.kafkaBootstrap.join(","))) findings.push(...(await checkReader(reader, written)));
  return findings;
}

/** Writes transactions, and aborts every fifth. */
async function fill(ottla: Ottla, bytes: number, hasRoom: () => Promise<void>): Promise<Written[]> {
  await using producer = ottla.producer({ transactionalId: "clicks" });
  const written: Written[] = [];
  // A lookup by time also finds transaction markers, which have the broker's time.
  const firstMs = Date.now() + 30 * 60_000;
  const abort = new Error("This transaction is aborted on purpose");
  for (let transaction = 0; written.length * RECORD_BYTES < bytes; transaction += 1) {
    await hasRoom();
    const isCommitted = transaction % 5 !== 1;
    const records = Array.from({ length: RECORDS_PER_TRANSACTION }, (_, at) => {
      const key = `click-${written.length + at}`;
      return { key, timestamp: firstMs + 2 * (written.length + at), value: Buffer.alloc(RECORD_BYTES, key) };
    });
    await producer
      .transaction(async (tx) => {
        const sent = await tx.sendAll(TOPIC, records);
        written.push(...records.map(({ key, timestamp }, at) => ({ key, timestamp, offset: sent[at]?.offset ?? -1, isCommitted })));
        if (!isCommitted) throw abort;
      })
      .catch((error: unknown) => {
        if (error !== abort) throw error;
      });
  }
  return written;
}

async function checkReader(reader: Reader, written: readonly Written[]): Promise<string[]> {
  const findings: string[] = [];
  for (const isolation of ["read_uncommitted", "read_committed"]) {
    const expected = written
      .filter(({ isCommitted }) => isCommitted || isolation === "read_uncommitted")
      .map(({ offset, timestamp, key }) => `${offset} ${timestamp} ${key}`);
    const startedMs = performance.now();
    const found = await reader.read(isolation, expected.length);
    console.log(`${reader.name}, ${isolation}: ${found.length} records in ${Math.round(performance.now() - startedMs)} ms`);
    const wrong = expected.findIndex((line, at) => line !== found[at]);
    if (wrong >= 0) findings.push(`${reader.name}, ${isolation}: got "${found[wrong]}" in place of "${expected[wrong]}"`);
  }
  const { timestamp = 0, offset } = written[Math.floor(written.length / 3)] ?? {};
  const found = await reader.offsetAt(timestamp - 1);
  console.log(`${reader.name}, by time: offset ${found}`);
  if (found !== offset) findings.push(`${reader.name}: the time ${timestamp - 1} is at offset ${found} in place of ${offset}`);
  return findings;
}

/** Both check the CRC of each batch, which covers the values. */
function* readers(bootstrap: string): Iterable<Reader> {
  const lines = async (command: readonly string[]): Promise<string[]> => (await runTool(command)).trimEnd().split("\n");
  const lastNumber = async (command: readonly string[]): Promise<number> => Number(/(\d+)\s*$/.exec(await runTool(command))?.[1]);
  const kcat = ["kcat", "-b", bootstrap];
  if (whyNot.kcat() !== null) console.log(`Skipped: ${whyNot.kcat()}`);
  else
    yield {
      name: "kcat",
      read: (isolation) =>
        lines([
          ...[...kcat, "-C", "-q", "-e", "-t", TOPIC, "-o", "beginning", "-f", "%o %T %k\\n"],
          ...["-X", "check.crcs=true", "-X", `isolation.level=${isolation}`],
        ]),
      offsetAt: (timestamp) => lastNumber([...kcat, "-Q", "-t", `${TOPIC}:0:${timestamp}`]),
    };
  try {
    fetchKafka(KAFKA_VERSION);
  } catch (error) {
    return console.log(`Skipped: Java (${String(error).split("\n")[0]})`);
  }
  const java = (tool: string): string[] => [
    ...kafkaTool,
    `org.apache.kafka.tools.${tool}`,
    "--bootstrap-server",
    bootstrap,
    "--topic",
    TOPIC,
  ];
  const format = ["print.timestamp=true", "print.offset=true", "print.key=true", "print.value=false"];
  yield {
    name: "Java",
    async read(isolation, count) {
      const found = await lines([
        ...[...java("consumer.ConsoleConsumer"), "--partition", "0", "--offset", "earliest", "--isolation-level", isolation],
        ...["--max-messages", String(count), ...format.flatMap((one) => ["--formatter-property", one])],
      ]);
      return found.map((line) => line.replace(/^CreateTime:(\d+)\tOffset:(\d+)\t/, "$2 $1 "));
    },
    offsetAt: (timestamp) => lastNumber([...java("GetOffsetShell"), "--time", String(timestamp)]),
  };
}

async function sizeOf(directory: string): Promise<number> {
  const files = await readdir(directory, { recursive: true });
  // A segment may be deleted meanwhile.
  const sizes = await Promise.all(
    files.map((file) =>
      stat(join(directory, file)).then(
        ({ size }) => size,
        () => 0,
      ),
    ),
  );
  return sizes.reduce((sum, size) => sum + size, 0);
}

/** Counts files and sockets, and also what was deleted since. */
async function bytesWrittenBy(pid: number): Promise<number> {
  return Number(/^wchar: (\d+)$/m.exec(await readFile(`/proc/${pid}/io`, "utf8"))?.[1]);
}

function mib(bytes: number): string {
  return `${(bytes / MiB).toFixed(1)} MiB`;
}
