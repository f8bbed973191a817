import type { Cluster } from "../rig/cluster.ts";
import { untilEqual } from "../rig/until.ts";
import { Member, type MemberKind } from "./member.ts";
import { Writer } from "./writer.ts";

const partitions = 6;
const firstLookMs = 500;
/** A consumer that falls silent keeps its partitions for 45 s with Kafka's defaults. */
const withinMs = 75_000;

/** A second member takes half of the work, and all of it when the first one leaves. */
export function handOver(kind: MemberKind, cluster: Cluster): Promise<void> {
  return withGroup(kind, cluster, async (_, start) => {
    const first = start();
    await untilShared(first);
    const second = start();
    await untilShared(first, second);
    await first.stop();
    await untilShared(second);
  });
}

/** The same, and before that a broker and a member are killed. */
export function surviveFailures(kind: MemberKind, cluster: Cluster): Promise<void> {
  return withGroup(kind, cluster, async (topic, start) => {
    const first = start();
    await untilShared(first);
    const second = start();
    await untilShared(first, second);
    await cluster.killLeader({ topic, partition: 0 });
    await untilShared(first, second);
    await second.kill();
    await untilShared(first);
    const third = start();
    await untilShared(first, third);
    await first.stop();
    await untilShared(third);
  });
}

/** Lets members work while records are written to each partition; in the end every record must have been read. */
async function withGroup(kind: MemberKind, cluster: Cluster, work: (topic: string, start: () => Member) => Promise<void>): Promise<void> {
  const topic = await cluster.topic(partitions);
  const group = cluster.freshName();
  const members: Member[] = [];
  await using writer = new Writer(cluster.bootstrap, topic, partitions);
  try {
    await work(topic, () => {
      const member = new Member(kind, cluster.bootstrap, group, topic);
      members.push(member);
      return member;
    });
    await writer.stop();
    const dropped = kind.dropsLast ? 1 : 0;
    await untilEqual(async () => unread(writer.ends, members).slice(dropped), [], withinMs);
  } catch (cause) {
    // This tells a member that has stalled from a partition that gets no records.
    throw new Error(`The members failed while the partitions ended at ${writer.ends.join(", ")}`, { cause });
  } finally {
    await Promise.all(members.map((member) => member.kill()));
  }
}

/** Resolves once each partition is read by one of the members, and each of them reads some. */
async function untilShared(...members: Member[]): Promise<void> {
  const deadlineMs = performance.now() + withinMs;
  // On a busy machine, one write to every partition can take longer than the first look.
  for (let lookMs = firstLookMs; ; lookMs *= 1.1) {
    const before = members.map(({ reads }) => reads.length);
    await new Promise((resolve) => setTimeout(resolve, lookMs));
    const shares = members.map(({ reads }, at) => new Set(reads.slice(before[at]).map(([partition]) => partition)));
    const shared = shares.flatMap((share) => [...share]);
    if (shares.every(({ size }) => size > 0) && shared.length === partitions && new Set(shared).size === partitions) return;
    if (performance.now() > deadlineMs) {
      const states = members.map(({ state }, at) => `partitions ${[...(shares[at] ?? [])].join(", ") || "none"}: ${state}`);
      throw new Error(`After ${withinMs} ms the members do not share ${partitions} partitions:\n${states.join("\n")}`);
    }
  }
}

function unread(ends: readonly number[], members: readonly Member[]): string[] {
  const read = new Set(members.flatMap(({ reads }) => reads.map(String)));
  return ends
    .flatMap((end, partition) => Array.from({ length: end }, (_, offset) => `${partition},${offset}`))
    .filter((one) => !read.has(one));
}
