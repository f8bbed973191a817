import type { Labels, Metric } from "@ottla/host";
import type { Partition } from "../partition/partition.ts";

/** How far a group has read a partition that this broker leads. */
export interface GroupPosition {
  readonly group: string;
  readonly topic: string;
  readonly partition: Partition;
  /** The offset that the group has committed; -1 if it has committed none. */
  readonly offset: number;
  /** When the group began to read the topic; set only if it has no commit here. Earlier records do not count as lag. */
  readonly beganMs?: number | undefined;
  /**
   * The offset of the next record that the group can read. It is higher than the committed offset if records were deleted since the commit.
   * It equals `end` if only aborted records and transaction end markers follow.
   */
  next: number;
  /** The high watermark. */
  readonly end: number;
  /** The timestamp of the oldest record that the group has not read; null if it is unknown, or if there is no such record. */
  unreadSinceMs: number | null;
}

interface Value {
  readonly labels: Labels;
  readonly value: number;
}

/**
 * The lag of groups under the names of kafka_exporter (which labels a group `consumergroup`) and of kafka-lag-exporter (`group`,
 * `cluster_name`), so that the dashboards of both work.
 * @param options.maxDetailed how many positions get series for their partition. The others count only towards the totals of their group.
 */
export function groupSeries(
  positions: readonly GroupPosition[],
  { clusterId, nowMs, maxDetailed }: { clusterId: string; nowMs: number; maxDetailed: number },
): Metric[] {
  const cluster = { cluster_name: clusterId };
  const rows = positions.map((position) => {
    const { group, topic, partition, offset, next, end, unreadSinceMs } = position;
    const lag = Math.max(0, end - next);
    const partitionLabels = { topic, partition: String(partition.index) };
    return {
      offset,
      lag,
      end,
      seconds: lag === 0 ? 0 : unreadSinceMs === null ? null : Math.max(0, nowMs - unreadSinceMs) / 1000,
      // The label sets for kafka_exporter (`exporter…`) and for kafka-lag-exporter (`lagExporter…`).
      exporter: { consumergroup: group, ...partitionLabels },
      exporterTopic: { consumergroup: group, topic },
      lagExporter: { ...cluster, group, ...partitionLabels },
      lagExporterGroup: { ...cluster, group },
      lagExporterPartition: { ...cluster, ...partitionLabels },
    };
  });
  const detailed = rows.slice(0, maxDetailed);
  const withSeconds = (some: typeof rows) => some.filter((row): row is typeof row & { seconds: number } => row.seconds !== null);
  const committed = (some: typeof rows) => some.filter(({ offset }) => offset >= 0);
  const sum = (one: number, other: number): number => one + other;
  return [
    series("kafka_consumergroup_current_offset", "Offset that the group has committed", committed(detailed), "exporter", "offset"),
    series(
      "kafka_consumergroup_lag",
      "Offsets between the group's position and the high watermark; 0 if no record is left to read",
      detailed,
      "exporter",
      "lag",
    ),
    series(
      "kafka_consumergroup_current_offset_sum",
      "Sum of the group's committed offsets in the partitions that this broker leads",
      committed(rows),
      "exporterTopic",
      "offset",
      sum,
    ),
    series(
      "kafka_consumergroup_lag_sum",
      "Sum of the group's lag in the partitions that this broker leads",
      rows,
      "exporterTopic",
      "lag",
      sum,
    ),
    series("kafka_consumergroup_group_offset", "Offset that the group has committed", committed(detailed), "lagExporter", "offset"),
    series("kafka_consumergroup_group_lag", "Offsets that the group has yet to read", detailed, "lagExporter", "lag"),
    series(
      "kafka_consumergroup_group_lag_seconds",
      "Age of the oldest record not yet read",
      withSeconds(detailed),
      "lagExporter",
      "seconds",
    ),
    series(
      "kafka_consumergroup_group_max_lag",
      "Largest lag of the group in the partitions that this broker leads",
      rows,
      "lagExporterGroup",
      "lag",
      Math.max,
    ),
    series(
      "kafka_consumergroup_group_max_lag_seconds",
      "Age of the oldest record not yet read",
      withSeconds(rows),
      "lagExporterGroup",
      "seconds",
      Math.max,
    ),
    series("kafka_partition_latest_offset", "Next offset of a partition that groups read", rows, "lagExporterPartition", "end", Math.max),
  ];
}

/** Builds a gauge from rows. `labels` and `value` name the properties of a row that hold its label set and its value.
 * @param combine combines the values of rows with the same labels; needed only if there are such rows */
function series<L extends string, V extends string>(
  name: string,
  help: string,
  rows: readonly (Readonly<Record<L, Labels>> & Readonly<Record<V, number>>)[],
  labels: L,
  value: V,
  combine?: (one: number, other: number) => number,
): Metric {
  const values: Value[] = rows.map((row) => ({ labels: row[labels], value: row[value] }));
  if (combine === undefined) return { type: "gauge", name, help, values };
  const combined = new Map<string, Value>();
  for (const one of values) {
    const key = JSON.stringify(one.labels);
    const other = combined.get(key);
    combined.set(key, other === undefined ? one : { labels: one.labels, value: combine(other.value, one.value) });
  }
  return { type: "gauge", name, help, values: [...combined.values()] };
}
