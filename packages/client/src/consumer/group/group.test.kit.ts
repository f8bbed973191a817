import { silentLogger } from "@ottla/runtime";
import type { ReceivedRecord, TopicPartition } from "../../records.ts";
import type { FakeCluster } from "../../testing/fake-cluster.test.kit.ts";
import type { GroupConsumerOptions } from "../options.ts";
import type { Consumer } from "../consumer.ts";

/** A consumer of group `g` with what it has processed, as `partition:value`, and how its partitions came and went. */
export interface TestMember {
  readonly consumer: Consumer<ReceivedRecord>;
  readonly processed: string[];
  readonly events: string[];
  /** Settles when its `run` has ended. */
  readonly running: Promise<void>;
}

const labels = (partitions: readonly TopicPartition[]): string =>
  partitions.map(({ topic, partition }) => `${topic}-${partition}`).join(" ");

/** Starts a member that takes `workMs` for each record. */
export function member(
  cluster: FakeCluster,
  { workMs = 0, ...options }: Partial<GroupConsumerOptions> & { workMs?: number } = {},
): TestMember {
  const processed: string[] = [];
  const events: string[] = [];
  const consumer = cluster.client({ logger: silentLogger }).consumer({
    group: "g",
    topics: ["t"],
    onAssigned: (partitions) => void events.push(`+ ${labels(partitions)}`),
    onRevoked: (partitions) => void events.push(`- ${labels(partitions)}`),
    onLost: (partitions) => void events.push(`lost ${labels(partitions)}`),
    ...options,
  });
  const running = consumer.run({
    eachRecord: async ({ partition, value }) => {
      if (workMs > 0) await new Promise<void>((resolve) => cluster.clock.after(workMs, resolve));
      processed.push(`${partition}:${String(value)}`);
    },
  });
  return { consumer, processed, events, running };
}

export function committed(cluster: FakeCluster, group = "g"): number[] {
  const offsets = cluster.groups.get(group) ?? [];
  return offsets.toSorted((one, other) => one.partition - other.partition).map(({ offset }) => offset);
}
