// Offset commits on three nodes: how many offsets a second are acknowledged when 200 groups commit 50 partitions in each request, and how
// long a commit takes at 5 000 offsets a second. With --kafka-libs the same with Kafka. --rounds N  --kafka-libs DIR
import { kafka as protocol } from "@ottla/protocol";
import { KafkaWire } from "../test/compat/rig/wire.ts";
import { kafka, ottla, type Subject } from "./support/kafka-subject.ts";
import { createKafkaTopic } from "./support/kafka-topic.ts";
import { benchOptions } from "./support/options.ts";
import { line, machine, ratio } from "./support/report.ts";

const groups = 200;
const partitions = 50;
const secondsEach = 10;
const pacedPerSecond = 5_000;
const { findCoordinator, offsetCommit } = protocol.apis;
/** Errors after which the coordinator is looked up again: it is loading, not available, or another broker. */
const coordinatorErrors: ReadonlySet<number> = new Set([14, 15, 16]);

interface Figures {
  readonly perSecond: number[];
  readonly p99Ms: number[];
}

const { rounds, kafkaLibs, directory } = await benchOptions();
const [ours, theirs]: Figures[] = [
  { perSecond: [], p99Ms: [] },
  { perSecond: [], p99Ms: [] },
];
async function measure(subject: Subject, into: Figures | undefined): Promise<void> {
  await using running = subject;
  await createKafkaTopic(running.bootstrap, "work", partitions, running.topicConfigs, 3);
  const members = await Promise.all(Array.from({ length: groups }, (_, at) => Committer.connect(running.bootstrap, `group-${at}`)));
  await load(members, 0, 2);
  into?.perSecond.push((await load(members, 0, secondsEach)).length * (partitions / secondsEach));
  const everyMs = (1_000 * groups * partitions) / pacedPerSecond;
  const paced = (await load(members, everyMs, secondsEach)).sort((a, b) => a - b);
  into?.p99Ms.push(paced[Math.floor(paced.length * 0.99)] ?? Number.NaN);
  for (const member of members) await member.close();
}

/** Runs commits of all members at the same time.
 * @param everyMs the time between two commits of one member; 0: without a pause
 * @returns how long each commit took */
async function load(members: readonly Committer[], everyMs: number, seconds: number): Promise<number[]> {
  const endMs = performance.now() + seconds * 1_000;
  const tookMs: number[] = [];
  await Promise.all(
    members.map(async (member, at) => {
      let nextMs = performance.now() + (everyMs * at) / members.length;
      for (;;) {
        const waitMs = nextMs - performance.now();
        if (waitMs > 0) await new Promise((resolve) => setTimeout(resolve, waitMs));
        const startedMs = performance.now();
        if (startedMs >= endMs) return;
        await member.commit();
        tookMs.push(performance.now() - startedMs);
        nextMs = everyMs === 0 ? 0 : nextMs + everyMs;
      }
    }),
  );
  return tookMs;
}

/** A consumer that chooses its partitions itself, and commits for its group at the broker that coordinates it. */
class Committer {
  #wire: KafkaWire;
  readonly #bootstrap: string;
  readonly #group: string;
  #offset = 0;
  /** Reused for all commits, to leave the processor to the nodes. */
  readonly #committed = Array.from({ length: partitions }, (_, partitionIndex) => {
    return { partitionIndex, committedOffset: 0, committedLeaderEpoch: -1, committedMetadata: "" };
  });
  readonly #request;

  private constructor(wire: KafkaWire, bootstrap: string, group: string) {
    this.#wire = wire;
    this.#bootstrap = bootstrap;
    this.#group = group;
    this.#request = {
      groupId: group,
      generationIdOrMemberEpoch: -1,
      memberId: "",
      topics: [{ name: "work", partitions: this.#committed }],
    };
  }

  static async connect(bootstrap: string, group: string): Promise<Committer> {
    return new Committer(await coordinator(bootstrap, group), bootstrap, group);
  }

  async commit(): Promise<void> {
    this.#offset += 1;
    for (const partition of this.#committed) partition.committedOffset = this.#offset;
    const answer = await this.#wire.ask(offsetCommit, 7, this.#request);
    const failed = answer.topics[0]?.partitions.find(({ errorCode }) => errorCode !== 0);
    if (!failed) return;
    // Kafka's groups get their coordinators while the first of them commit.
    if (!coordinatorErrors.has(failed.errorCode)) throw new Error(`A commit of ${this.#group} was answered with error ${failed.errorCode}`);
    await this.close();
    this.#wire = await coordinator(this.#bootstrap, this.#group);
    await this.commit();
  }

  close(): Promise<void> {
    return this.#wire[Symbol.asyncDispose]();
  }
}

async function coordinator(bootstrap: string, group: string): Promise<KafkaWire> {
  await using first = await KafkaWire.connect(bootstrap.split(",")[0] ?? "");
  for (;;) {
    const { host, port, errorCode } = await first.ask(findCoordinator, 2, { key: group, keyType: 0 });
    if (errorCode === 0) return await KafkaWire.connect(`${host}:${port}`);
    await new Promise((resolve) => setTimeout(resolve, 200));
  }
}

function report(who: string, figures: Figures | undefined): void {
  console.log(line(`${who}: committed offsets`, figures?.perSecond ?? [], "offsets/s"));
  console.log(line(`${who}: p99 of a commit at ${pacedPerSecond} offsets/s`, figures?.p99Ms ?? [], "ms", 1));
}

console.log(machine());
for (let round = 0; round < rounds; round += 1) {
  await measure(await ottla({ nodes: 3, policy: "commit", directory }), ours);
  if (kafkaLibs) await measure(await kafka(kafkaLibs, { nodes: 3, policy: "commit", directory }), theirs);
}
report("Ottla", ours);
if (kafkaLibs) {
  report("Kafka", theirs);
  console.log(ratio("committed offsets: Ottla over Kafka", ours?.perSecond ?? [], theirs?.perSecond ?? []));
}
