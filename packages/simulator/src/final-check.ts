import { Ottla } from "@ottla/client";
import type { Host } from "@ottla/host";
import type { Cluster } from "./cluster/cluster.ts";
import { GRPC_PORT } from "./cluster/settings.ts";
import type { DamagedRange } from "./faults/damage-all-copies.ts";
import { check } from "./history/check.ts";
import { withoutLostRecords } from "./history/lost-records.ts";
import type { Anomaly, FinalRead, ReplicaDump, Event, PartitionOffsetRange } from "./history/history.ts";
import type { Recorder } from "./history/recorder.ts";
import { refusalAnomalies, withoutDamaged } from "./history/damaged.ts";
import type { Invariants } from "./invariants/invariants.ts";
import { skippingDamage } from "./load/damaged-offsets.ts";
import type { Trace } from "./trace.ts";

export interface CheckedHistory {
  readonly events: readonly Event[];
  /** All records of each partition, as a consumer read them at the end. */
  readonly drains: readonly FinalRead[];
  /** The batches on the disk of each replica at the end. */
  readonly dumps: readonly ReplicaDump[];
}

export interface FinalCheckOptions {
  readonly cluster: Cluster;
  readonly recorder: Recorder;
  readonly invariants: Invariants;
  readonly trace: Trace;
  readonly topic: string;
  readonly partitions: number;
  /** Whether brokers acknowledge records before these are synced, so that an unclean election may lose them. */
  readonly acknowledgesUnsynced: boolean;
  /** Batches that were damaged in every replica. */
  readonly damagedRanges: readonly DamagedRange[];
}

/** Reads all records at the end of a run and checks them against the history of what clients sent and read. */
export async function checkHistory(options: FinalCheckOptions): Promise<{ history: CheckedHistory; anomalies: Anomaly[] }> {
  const { recorder, invariants, acknowledgesUnsynced } = options;
  await using ottla = connect(options.cluster, options.trace, "judge"); // "judge" is the client id
  const drains = await drain(ottla, options);
  // The invariants identify a partition by `log`, which is `topicId-index`. The history identifies it by a number that `recorder` assigns
  // across all topics.
  const withPartitionNumber = <T extends { readonly log: string }>({ log, ...rest }: T) => ({
    ...rest,
    partition: recorder.partitionNumber(invariants.nameOf(log)),
  });
  // Clients may have seen records that the run was allowed to lose or has damaged. The events are adjusted so that these do not count as
  // anomalies.
  const lost = acknowledgesUnsynced ? invariants.electionLosses.map(withPartitionNumber) : [];
  const damaged = options.damagedRanges.map(withPartitionNumber);
  const events = withoutDamaged(withoutLostRecords(recorder.events, lost), damaged);
  const history = { events, drains, dumps: dumpsOf(options) };
  // The checks write a position as partition number and offset, such as 3@17. The report shows the partition's name instead: orders-2@17.
  const withPartitionNames = (text: string): string =>
    text.replaceAll(/\b(\d+)@/g, (_, number: string) => `${recorder.nameOf(Number(number))}@`);
  const anomalies = [...check(events, drains, history.dumps), ...refusalAnomalies(drains, damaged)];
  return { history, anomalies: anomalies.map(({ kind, text }) => ({ kind, text: withPartitionNames(text) })) };
}

/** Reads the committed values of a topic, in order, by partition. */
export async function readResults(cluster: Cluster, trace: Trace, topic: string): Promise<string[][]> {
  await using ottla = connect(cluster, trace, "judge-of-results");
  const results: string[][] = [];
  await using consumer = ottla.consumer({ assign: [{ topic, offset: "beginning" }], until: "end" });
  for await (const { partition, records } of consumer.batches())
    (results[partition] ??= []).push(...records.map(({ value }) => Buffer.from(value ?? "").toString()));
  return Array.from(results, (values) => values ?? []);
}

/**
 * Connects to the nodes that are not permanently lost. A lost node may be cut off only from the other nodes, and would give outdated
 * answers.
 */
export function connect(cluster: Cluster, trace: Trace, clientId: string): Ottla {
  const host: Host | undefined = cluster.clients[0];
  if (host === undefined) throw new Error("Cannot read the records of a cluster without client hosts");
  return new Ottla({
    host,
    bootstrap: cluster.survivingMachines.map(({ hostName }) => `${hostName}:${GRPC_PORT}`),
    protocol: "grpc",
    clientId,
    logger: trace.logger(clientId),
  });
}

/** The batches of every replica, as observed at its disk. Replicas compact independently and then differ, so batches are left out below
 * `compactedTo`, the highest offset that compaction has reached in any replica. */
function dumpsOf({ cluster, recorder, invariants, acknowledgesUnsynced, damagedRanges }: FinalCheckOptions): ReplicaDump[] {
  // Damaged batches are left out, because a replica may have them as they were written or not at all.
  const isDamaged = (logKey: string, offset: number): boolean =>
    damagedRanges.some(({ log, fromOffset, untilOffset }) => log === logKey && offset >= fromOffset && offset < untilOffset);
  // If records may be lost, leave out permanently lost nodes (`gone`): they may still have records that a later unclean election discarded.
  const machines = cluster.allMachines.filter(({ gone }) => !(gone && acknowledgesUnsynced));
  return machines.flatMap(({ hostName, logs, broker }) =>
    [...(broker?.inspect().replicas ?? [])].map(({ topicId, index, topicName, highWatermark, log }) => ({
      node: hostName,
      partition: recorder.partition(topicName, index),
      highWatermark,
      startOffset: log.startOffset,
      batches: (logs.logs.get(`${topicId}-${index}`)?.batches ?? [])
        .filter(({ baseOffset }) => baseOffset >= (invariants.committedLogs.get(`${topicId}-${index}`)?.compactedTo ?? 0))
        .filter(({ baseOffset }) => !isDamaged(`${topicId}-${index}`, baseOffset))
        .map(({ baseOffset, lastOffset, crc, leaderEpoch }) => ({ baseOffset, lastOffset, hash: `${leaderEpoch}:${crc.toString(16)}` })),
    })),
  );
}

/** Reads all records of the topic, and collects the offsets that brokers report as damaged. */
export async function drain(
  ottla: Ottla,
  { recorder, topic, partitions: count }: Pick<FinalCheckOptions, "recorder" | "topic" | "partitions">,
): Promise<FinalRead[]> {
  const admin = ottla.admin();
  const partitions = Array.from({ length: count }, (_, partition) => ({ topic, partition }));
  const [starts, ends] = await Promise.all([
    admin.listOffsets(partitions.map((one) => ({ ...one, at: "earliest" as const }))),
    admin.listOffsets(partitions.map((one) => ({ ...one, at: "latest" as const }))),
  ]);
  const records = partitions.map((): { offset: number; value: string }[] => []);
  const refused = partitions.map((): Omit<PartitionOffsetRange, "partition">[] => []);
  await using consumer = ottla.consumer({ assign: [{ topic, offset: "beginning" }], until: "end" });
  const read = async (): Promise<void> => {
    for await (const batch of consumer.batches())
      for (const { offset, value } of batch.records)
        records[batch.partition]?.push({ offset, value: value === null ? "" : Buffer.from(value).toString() });
  };
  await skippingDamage(consumer, topic, read, ({ partition, fromOffset, untilOffset }) => {
    const ranges = refused[partition] ?? [];
    // If the damage spans two files, the broker reports the range in each, and the two are joined here.
    const before = ranges.at(-1)?.untilOffset === fromOffset ? ranges.pop() : undefined;
    ranges.push({ fromOffset: before?.fromOffset ?? fromOffset, untilOffset });
  });
  return partitions.map(({ partition }, at) => ({
    partition: recorder.partition(topic, partition),
    startOffset: starts[at]?.offset ?? -1,
    endOffset: ends[at]?.offset ?? -1,
    records: records[at] ?? [],
    refused: refused[at] ?? [],
  }));
}
