import { join } from "node:path";
import { encodeBatchSync, kafka, type Uuid } from "@ottla/protocol";
import { NodeProcess } from "../../rigs/node-process.ts";
import { KafkaWire } from "../../compat/rig/wire.ts";
import { measureProcess } from "../../soak/measure.ts";
import { bundleProgram } from "../../support/bundle-program.ts";
import { type Seeds, seedsFor } from "./seeds.ts";

const TOPIC = "fuzz";

/** A node in a process of its own, with a topic to be misused and one for a client that behaves. */
export interface Target extends AsyncDisposable {
  readonly node: NodeProcess;
  /** HOST:PORT */
  readonly address: string;
  /** Holds more records than a connection's buffers. */
  readonly topic: string;
  readonly servedTopic: string;
  readonly seeds: Seeds;
  /** The memory that a garbage collection leaves. RSS rises for minutes without a leak, while V8 and the allocator grow. */
  liveBytes(): Promise<number>;
}

export async function startTarget(directory: string): Promise<Target> {
  const probe = await bundleProgram(new URL("probe.ts", import.meta.url), []);
  const node = await NodeProcess.start({
    dataDir: join(directory, "data"),
    env: { FUZZ_PROBES: directory, NODE_OPTIONS: `--require "${probe}"` },
    settings: {
      "grpc.listeners": "127.0.0.1:0",
      // What is written by accident shall not fill the disk, nor make everybody wait for it.
      "log.retention.bytes": String(64 * 2 ** 20),
      "log.segment.bytes": String(16 * 2 ** 20),
      "log.flush.policy": "os",
    },
  });
  try {
    const [address = ""] = node.kafkaBootstrap;
    await using wire = await KafkaWire.connect(address);
    const topicId = await createTopics(wire, [TOPIC, "served"]);
    // More than a node keeps of its newest batches: the memory for them is full before the first case, and does not look like growth.
    for (let left = 32; left > 0; left -= 1) await write(wire, TOPIC, 500_000);
    const { apiKeys } = await wire.ask(kafka.apis.apiVersions, 0, {});
    const answered = new Map(apiKeys.map(({ apiKey, minVersion, maxVersion }) => [apiKey, [minVersion, maxVersion] as const]));
    const seeds = await seedsFor(answered, TOPIC, topicId);
    // One measurement at a time, because they share a file.
    let last = Promise.resolve(0);
    const liveBytes = (): Promise<number> =>
      (last = last.then(async () => Number((await measureProcess(node.pid, directory))["liveBytes"])));
    return {
      node,
      address,
      topic: TOPIC,
      servedTopic: "served",
      seeds,
      liveBytes,
      [Symbol.asyncDispose]: () => node[Symbol.asyncDispose](),
    };
  } catch (error) {
    await node.kill();
    throw error;
  }
}

/** @returns the id of the first */
async function createTopics(wire: KafkaWire, names: readonly string[]): Promise<Uuid> {
  const created = await wire.ask(kafka.apis.createTopics, 7, {
    topics: names.map((topic) => ({ name: topic, numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] })),
    timeoutMs: 10_000,
  });
  const [first] = created.topics;
  if (!first || created.topics.some(({ errorCode }) => errorCode !== 0)) throw new Error(`Topics: ${JSON.stringify(created)}`);
  return first.topicId;
}

async function write(wire: KafkaWire, topic: string, valueBytes: number): Promise<void> {
  const records = encodeBatchSync([{ key: null, value: Buffer.alloc(valueBytes), timestamp: 1_767_225_600_000 }]);
  const written = await wire.ask(kafka.apis.produce, 7, {
    acks: -1,
    timeoutMs: 10_000,
    topicData: [{ name: topic, partitionData: [{ index: 0, records }] }],
  });
  if (written.responses[0]?.partitionResponses[0]?.errorCode !== 0) throw new Error(`Records: ${JSON.stringify(written)}`);
}
