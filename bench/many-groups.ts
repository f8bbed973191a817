// 10 000 groups with 100 000 committed offsets on three nodes: their memory, the start of a node that has them, and what a commit takes
// beside them; then one member in each that only sends heartbeats, through the two nodes that do not lead the controllers; and how fast our
// client reads in a group and without one.
// --rounds N
import { join } from "node:path";
import { Ottla } from "@ottla/client";
import { errors, kafka as protocol } from "@ottla/protocol";
import { ClusterProcesses } from "../test/rigs/cluster-processes.ts";
import { KafkaWire } from "../test/compat/rig/wire.ts";
import { benchOptions } from "./support/options.ts";
import { usage } from "./support/process-usage.ts";
import { line, machine } from "./support/report.ts";

const groups = 10_000;
const partitions = 10;
/** With so many connections, few members share one, and none waits for the answer to another. */
const connections = 400;
const heartbeatMs = 5_000;
const settleSeconds = 10;
const idleSeconds = 20;
const records = 600_000;
const readings = 8;
/** Five times as often as by default, so that each reading in a group includes some commits. */
const commitEveryMs = 1_000;
const { consumerGroupHeartbeat, offsetCommit } = protocol.apis;

const { rounds, directory } = await benchOptions();
const figures = new Map<string, number[]>();
const note = (what: string, value: number): void => void figures.set(what, [...(figures.get(what) ?? []), value]);

async function measure(place: string): Promise<void> {
  await using cluster = await ClusterProcesses.start({ directory: place, nodes: 3 });
  await using ottla = new Ottla({ bootstrap: cluster.bootstrap });
  await ottla.admin().createTopics(["work", "read"].map((name) => ({ name, partitions, replicationFactor: 3 })));
  await measureReading(ottla);

  const { leaderId } = await ottla.admin().describeQuorum();
  const others = cluster.kafkaBootstrap.filter((_, at) => at + 1 !== leaderId);
  const wires = await Promise.all(Array.from({ length: connections }, (_, at) => KafkaWire.connect(others[at % others.length] ?? "")));
  const [wire] = wires;
  if (!wire) return;
  note("a commit with ten groups, ms", await commitMs(wire));
  const before = await memory(cluster);
  await share(wires, (each, group) => commit(each, `group-${group}`, 1));
  note("a commit with 10 000 groups, ms", await commitMs(wire));
  note("memory that they add to a node, MB", (await memory(cluster)) - before);
  await measureHeartbeats(cluster, wires, leaderId);
  for (const each of wires) await each[Symbol.asyncDispose]();

  await cluster.stopNode(3);
  note("start of a node that has them, ms", (await cluster.startNode(3)).startMs);
}

/** Calls a function once for each group, on all connections at the same time. */
async function share(wires: readonly KafkaWire[], work: (wire: KafkaWire, group: number) => Promise<unknown>): Promise<void> {
  let next = 0;
  await Promise.all(
    wires.map(async (wire) => {
      while (next < groups) await work(wire, next++);
    }),
  );
}

async function commit(wire: KafkaWire, groupId: string, committedOffset: number): Promise<void> {
  const committed = Array.from({ length: partitions }, (_, partitionIndex) => ({
    partitionIndex,
    committedOffset,
    committedLeaderEpoch: -1,
    committedMetadata: "",
  }));
  const request = { groupId, generationIdOrMemberEpoch: -1, memberId: "", topics: [{ name: "work", partitions: committed }] };
  const errorCode = await untilCoordinated(async () => {
    const { topics } = await wire.ask(offsetCommit, 7, request);
    return topics[0]?.partitions[0]?.errorCode;
  });
  if (errorCode !== 0) throw new Error(`A commit of ${groupId} was answered with error ${errorCode}`);
}

/** Asks again while a broker does not reach the controllers in time, as Kafka's clients do.
 * @returns the code of another error, 0 for none */
async function untilCoordinated(ask: () => Promise<number | undefined>): Promise<number | undefined> {
  for (;;) {
    const errorCode = await ask();
    if (errorCode !== errors.NOT_COORDINATOR.code) return errorCode;
  }
}

/** The mean of 500 commits of ten groups, one after the other. */
async function commitMs(wire: KafkaWire): Promise<number> {
  for (let at = 0; at < 200; at += 1) await commit(wire, `group-${at % 10}`, at);
  const startedMs = performance.now();
  for (let at = 0; at < 500; at += 1) await commit(wire, `group-${at % 10}`, at);
  return (performance.now() - startedMs) / 500;
}

/** @returns the memory of the node that takes most, in MB */
async function memory({ running }: ClusterProcesses): Promise<number> {
  const used = await Promise.all(running.map(({ pid }) => usage(pid)));
  return Math.max(...used.map(({ rssBytes }) => rssBytes / 1e6));
}

async function measureHeartbeats(cluster: ClusterProcesses, wires: readonly KafkaWire[], leaderId: number): Promise<void> {
  const members = new Map<KafkaWire, { readonly groupId: string; readonly memberId: string; readonly memberEpoch: number }[]>();
  await share(wires, async (wire, group) => {
    const who = { groupId: `group-${group}`, memberId: `member-${group}` };
    const request = {
      ...who,
      memberEpoch: 0,
      subscribedTopicRegex: null,
      rebalanceTimeoutMs: 10_000,
      subscribedTopicNames: ["work"],
      topicPartitions: [],
    };
    let memberEpoch = 0;
    const errorCode = await untilCoordinated(async () => {
      const answer = await wire.ask(consumerGroupHeartbeat, 1, request);
      memberEpoch = answer.memberEpoch;
      return answer.errorCode;
    });
    if (errorCode !== 0) throw new Error(`Joining ${who.groupId} was answered with error ${errorCode}`);
    members.set(wire, [...(members.get(wire) ?? []), { ...who, memberEpoch }]);
  });
  const cpuSeconds = (): Promise<number[]> =>
    Promise.all(cluster.nodeIds.map(async (nodeId) => (await usage(cluster.node(nodeId).pid)).cpuSeconds));
  const beat = (endMs: number): Promise<unknown> =>
    Promise.all(
      [...members].map(async ([wire, own]) => {
        for (let nextMs = performance.now(); nextMs < endMs;)
          for (const member of own) {
            await wire.ask(consumerGroupHeartbeat, 1, {
              ...member,
              subscribedTopicNames: null,
              subscribedTopicRegex: null,
              topicPartitions: null,
            });
            nextMs += heartbeatMs / own.length;
            await new Promise((resolve) => setTimeout(resolve, Math.max(0, nextMs - performance.now())));
          }
      }),
    );
  // The nodes may still write what the joins have changed. That must not count as the cost of heartbeats.
  await beat(performance.now() + settleSeconds * 1_000);
  const before = await cpuSeconds();
  await beat(performance.now() + idleSeconds * 1_000);
  const after = await cpuSeconds();
  const used = after.map((seconds, at) => (100 * (seconds - (before[at] ?? 0))) / idleSeconds);
  note("heartbeats of 10 000 members, % of a core of the controllers' leader", used[leaderId - 1] ?? Number.NaN);
  note("and of the others, which have 5 000 connected each", Math.max(...used.filter((_, at) => at + 1 !== leaderId)));
}

async function measureReading(ottla: Ottla): Promise<void> {
  {
    await using producer = ottla.producer();
    const some = Array.from({ length: 10_000 }, () => ({ value: Buffer.alloc(1_024, "x") }));
    for (let sent = 0; sent < records; sent += some.length) await producer.sendAll("read", some);
  }
  const options = { until: "end", offsetReset: "earliest" } as const;
  const alone = (): Promise<Reading> => read(ottla.consumer({ ...options, assign: ["read"] }));
  const inGroup = (turn: number): Promise<Reading> =>
    read(ottla.consumer({ ...options, group: `reading-${turn}`, topics: ["read"], autoCommitIntervalMs: commitEveryMs }));
  for (let turn = 0; turn <= readings; turn += 1) {
    // The two take turns in being first, because the second one runs in a warmer process.
    const isFirst = turn % 2 === 0;
    const before = isFirst ? null : await alone();
    const grouped = await inGroup(turn);
    const single = before ?? (await alone());
    if (turn === 0) continue;
    note("reading in a group, part of the speed without one", single.ms / grouped.ms);
    note("processor time of the client for it, part of that without one", grouped.cpuMs / single.cpuMs);
  }
}

interface Reading {
  readonly ms: number;
  readonly cpuMs: number;
}

/** Measures from the first batch to the last, without the time to join the group and to find out that all of it has reached the end. */
async function read(consumer: ReturnType<Ottla["consumer"]>): Promise<Reading> {
  await using reading = consumer;
  let first: { readonly ms: number; readonly cpu: NodeJS.CpuUsage } | null = null;
  let last: Reading = { ms: Number.NaN, cpuMs: Number.NaN };
  for await (const _ of reading.batches()) {
    first ??= { ms: performance.now(), cpu: process.cpuUsage() };
    const { user, system } = process.cpuUsage(first.cpu);
    last = { ms: performance.now() - first.ms, cpuMs: (user + system) / 1_000 };
  }
  return last;
}

console.log(machine());
for (let round = 0; round < rounds; round += 1) await measure(join(directory, `round-${round}`));
for (const [what, values] of figures) console.log(line(what, values, "", 2));
