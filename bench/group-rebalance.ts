// Rebalances on three nodes: the time to the first record of a new group, and until 1 000 partitions are shared evenly again after one
// member is added to 100 or taken from them; then the same with 10 of Java's consumers (group.protocol=consumer) and 100 partitions on one
// node of Ottla and of Kafka.
// --rounds N  --kafka-libs DIR
import { spawn } from "node:child_process";
import { join } from "node:path";
import { Ottla, type TopicPartition } from "@ottla/client";
import { ClusterProcesses } from "../test/rigs/cluster-processes.ts";
import { kafka, ottla, type Subject } from "./support/kafka-subject.ts";
import { createKafkaTopic } from "./support/kafka-topic.ts";
import { benchOptions } from "./support/options.ts";
import { line, machine } from "./support/report.ts";
import { untilTrue } from "../test/support/wait.ts";

const members = 100;
/** Few, because each has its own threads, on the same machine as the nodes. */
const javaMembers = 10;
const partitions = 1_000;
const javaPartitions = 100;
const withinMs = 120_000;
const { rounds, kafkaLibs, directory } = await benchOptions();
const figures = new Map<string, number[]>();
const note = (what: string, ms: number): void => {
  console.log(`${what}: ${Math.round(ms)} ms`);
  figures.set(what, [...(figures.get(what) ?? []), ms]);
};

async function measureOwnClient(place: string): Promise<void> {
  await using cluster = await ClusterProcesses.start({ directory: place, nodes: 3 });
  const bootstrap = cluster.bootstrap;
  await using admin = new Ottla({ bootstrap });
  await admin.admin().createTopics([
    { name: "first", partitions: 6 },
    { name: "work", partitions },
  ]);
  await admin.producer().send("first", { value: "hello" });
  note("our client: first record of a new group", await firstRecord(bootstrap));

  const owners = new Owners();
  const running: Member[] = [];
  // One after the other: a hundred clients that connect at the same time measure connections.
  for (let at = 0; at < members; at += 1) {
    const member = new Member(bootstrap, owners);
    await member.joined;
    running.push(member);
  }
  await owners.shared(members);
  owners.idleMs = 0;
  const added = performance.now();
  const last = new Member(bootstrap, owners);
  await owners.shared(members + 1);
  note("our client: settled after one was added", performance.now() - added);
  note("our client: longest time that a partition stood idle", owners.idleMs);
  const taken = performance.now();
  await last.close();
  await owners.shared(members);
  note("our client: settled after one was taken away", performance.now() - taken);
  await Promise.all(running.map((member) => member.close()));
}

async function firstRecord(bootstrap: readonly string[]): Promise<number> {
  const startedMs = performance.now();
  await using client = new Ottla({ bootstrap });
  const consumer = client.consumer({ group: "new", topics: ["first"], count: 1 });
  for await (const _ of consumer) return performance.now() - startedMs;
  return Number.NaN;
}

/** Which member has which partitions, according to their callbacks. */
class Owners {
  readonly #shares = new Map<Member, Set<string>>();
  readonly #freeSinceMs = new Map<string, number>();
  idleMs = 0;

  assigned(member: Member, taken: readonly TopicPartition[]): void {
    const share = this.#shares.get(member) ?? new Set();
    this.#shares.set(member, share);
    for (const { partition } of taken) {
      share.add(`${partition}`);
      this.idleMs = Math.max(this.idleMs, performance.now() - (this.#freeSinceMs.get(`${partition}`) ?? performance.now()));
    }
  }

  revoked(member: Member, given: readonly TopicPartition[]): void {
    for (const { partition } of given) {
      this.#shares.get(member)?.delete(`${partition}`);
      this.#freeSinceMs.set(`${partition}`, performance.now());
    }
  }

  /** Resolves once so many members have equal shares of all partitions. */
  async shared(count: number): Promise<void> {
    const isEven = (): boolean => {
      const sizes = [...this.#shares.values()].map(({ size }) => size).filter((size) => size > 0);
      return (
        sizes.length === count && sizes.reduce((sum, size) => sum + size, 0) === partitions && Math.max(...sizes) - Math.min(...sizes) <= 1
      );
    };
    await untilTrue(async () => isEven(), withinMs, `${count} members to share ${partitions} partitions`);
  }
}

class Member {
  readonly joined: Promise<unknown>;
  readonly #client: Ottla;
  readonly #running: Promise<void>;

  constructor(bootstrap: readonly string[], owners: Owners) {
    this.#client = new Ottla({ bootstrap });
    const consumer = this.#client.consumer({
      group: "many",
      topics: ["work"],
      onAssigned: (taken) => owners.assigned(this, taken),
      onRevoked: (given) => owners.revoked(this, given),
    });
    this.#running = consumer.run({ eachRecord: () => {} });
    this.joined = consumer.assignment();
  }

  async close(): Promise<void> {
    await this.#client.close();
    await this.#running;
  }
}

/** Measures Java's consumers, which one process runs. It prints a line `name: milliseconds` for each figure. */
async function measureJava(who: string, libs: string, subject: Subject): Promise<void> {
  await using running = subject;
  await createKafkaTopic(running.bootstrap, "work", javaPartitions, running.topicConfigs);
  const program = join(import.meta.dirname, "support/GroupRebalance.java");
  const child = spawn("java", ["-Xmx2g", "-cp", `${libs}/*`, program, running.bootstrap, "work", `${javaMembers}`, `${javaPartitions}`], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  let text = "";
  child.stdout.setEncoding("utf8").on("data", (chunk: string) => (text += chunk));
  const code = await new Promise((resolve) => child.once("close", resolve));
  if (code !== 0) throw new Error(`${who}: the consumers ended with ${String(code)}`);
  for (const [, what, ms] of text.matchAll(/^(.+): (\d+)$/gm)) note(`${who}: ${what}`, Number(ms));
}

console.log(machine());
for (let round = 0; round < rounds; round += 1) {
  await measureOwnClient(join(directory, `own-${round}`));
  if (!kafkaLibs) continue;
  await measureJava("Java on Ottla", kafkaLibs, await ottla({ nodes: 1, policy: "commit", directory }));
  await measureJava("Java on Kafka", kafkaLibs, await kafka(kafkaLibs, { nodes: 1, policy: "commit", directory }));
}
for (const [what, values] of figures) console.log(line(what, values, "ms"));
