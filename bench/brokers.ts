// How the work of a broker grows with the cluster: 3 and 30 simulated brokers, each with the same partitions and load. Counts messages and
// bytes in simulated time, so the figures do not depend on the machine.
import { Ottla } from "@ottla/client";
import { delay, type Frame, memoryHost } from "@ottla/host";
import { Cluster, Trace } from "@ottla/simulator";
import { alignColumns } from "../packages/cli/src/output/table.ts";

const topic = "load";
const LED_PER_BROKER = 20;
const RECORDS_PER_BROKER = 100;
const PERIOD_MS = 5_000;

/** Counts what each machine sends. */
class Traffic extends Trace {
  readonly sent = new Map<string, { messages: number; bytes: number }>();

  override recordFrame(from: string, _to: string, _service: string, frame: Frame): void {
    const { messages, bytes } = this.sent.get(from) ?? { messages: 0, bytes: 0 };
    this.sent.set(from, { messages: messages + 1, bytes: frame.reduce((sum, part) => sum + part.byteLength, bytes) });
  }
}

const rows = [["Brokers", "Phase", "Simulated ms", "Messages: median node", "busiest", "kB: median node", "busiest"]];
for (const nodes of [3, 30]) await measure(nodes);
console.log(alignColumns(rows).join("\n"));

async function measure(nodes: number): Promise<void> {
  const driver = memoryHost({ seed: 1, hostName: "driver" });
  const { clock } = driver;
  const traffic = new Traffic(clock, "nothing");
  const ignore = (): void => {};
  const cluster = new Cluster({
    driver,
    seed: 1,
    nodes,
    voters: 3,
    clients: 1,
    programMachines: 0,
    trace: traffic,
    flushPolicy: "commit",
    racks: false,
    observer: () => ({
      appended: ignore,
      onBatchesRemoved: ignore,
      onDirectoryRemoved: ignore,
      onCompacted: ignore,
      onSynced: ignore,
      syncedAfterFailure: ignore,
    }),
    onReplayed: ignore,
    onEnded: (nodeId, error) => console.error(`Node ${nodeId} has ended`, error),
  });
  const [host] = cluster.clients;
  if (host === undefined) throw new Error("The cluster has no client machine");
  const ottla = new Ottla({ host, ...cluster.grpcAccess });
  const admin = ottla.admin();
  const producer = ottla.producer({ lingerMs: 0 });
  const partitions = Array.from({ length: nodes * LED_PER_BROKER }, (_, partition) => partition);
  const send = (partition: number): Promise<unknown> => producer.send(topic, { value: "x".repeat(100), partition });
  const describe = async () => (await admin.describeTopics([topic])).flatMap((described) => described.partitions);
  const until = async (isDone: () => boolean): Promise<void> => {
    while (!isDone()) await delay(clock, 10);
  };
  const isInSync = (): boolean =>
    cluster.machines.every(({ broker }) => broker?.inspect().replicas.every(({ leader }) => (leader?.record.isr.length ?? 3) === 3));

  async function phase(name: string, work: () => Promise<unknown>): Promise<void> {
    traffic.sent.clear();
    const startedMs = clock.monotonicMs();
    await clock.run(work());
    const tookMs = clock.monotonicMs() - startedMs;
    // What is still under way belongs to this phase.
    if (tookMs < PERIOD_MS) await clock.run(delay(clock, 100));
    const medianAndMost = (what: "messages" | "bytes"): number[] => {
      const sorted = cluster.machines.map(({ hostName }) => traffic.sent.get(hostName)?.[what] ?? 0).sort((a, b) => a - b);
      return [sorted[Math.floor(nodes / 2)] ?? 0, sorted.at(-1) ?? 0];
    };
    const figures = [tookMs, ...medianAndMost("messages"), ...medianAndMost("bytes").map((bytes) => bytes / 1_000)];
    rows.push([String(nodes), name, ...figures.map((figure) => figure.toFixed(0))]);
  }

  await phase("start", async () => {
    for (const { nodeId } of cluster.machines) await cluster.start(nodeId);
    await until(() => cluster.machines.every(({ serving }) => serving));
  });
  await phase(`create ${LED_PER_BROKER} partitions per broker, write to each`, async () => {
    await admin.createTopic({ name: topic, partitions: partitions.length, replicationFactor: 3 });
    await Promise.all(partitions.map(send));
  });
  await phase("idle", () => delay(clock, PERIOD_MS));
  await phase(`${RECORDS_PER_BROKER} records per broker`, async () => {
    const sent: Promise<unknown>[] = [];
    for (let count = 0; count < nodes * RECORDS_PER_BROKER; count += 1) {
      sent.push(send(driver.random.below(partitions.length)));
      await delay(clock, PERIOD_MS / (nodes * RECORDS_PER_BROKER));
    }
    await Promise.all(sent);
  });
  const { controllerId } = await clock.run(admin.describeCluster());
  const victim = controllerId === nodes ? nodes - 1 : nodes;
  const led = (await clock.run(describe())).filter(({ leader }) => leader === victim);
  await phase("one broker is killed, write to all that it led", async () => {
    cluster.machine(victim).kill();
    await Promise.all(led.map(({ partition }) => send(partition)));
  });
  await phase("it starts, until all replicas are in sync", async () => {
    await cluster.start(victim);
    await until(isInSync);
  });
  await clock.run(ottla.close());
  for (const machine of cluster.allMachines) machine.kill();
}
