import type { Labels, Metric } from "@ottla/host";
import type { LostCounts } from "../share-groups/dead-letters/lost-records.ts";
import type { SharePartition } from "../share-groups/share-partition.ts";
import type { GroupPosition } from "./group-series.ts";

/** Limit on the share partitions in one scrape. */
const MAX_SHOWN = 10_000;

/** The delivery metrics of share groups, for the partitions that this broker leads. */
export function shareSamples(all: Iterable<SharePartition>, lost: Iterable<LostCounts>): Metric[] {
  const lostCounts = [...lost];
  const rows = [...all].slice(0, MAX_SHOWN).map(({ group, partition, activity }) => ({
    labels: { group, topic: partition.topicName, partition: String(partition.index) } as Labels,
    activity: { ...activity, blocked: activity.blockedReason === undefined ? 0 : 1 },
  }));
  const series = (
    type: "gauge" | "counter",
    name: string,
    help: string,
    of: "taken" | "waiting" | "blocked" | "repeated" | "givenUp",
  ): Metric => ({
    type,
    name,
    help,
    values: rows.map(({ labels, activity }) => ({ labels, value: activity[of] })),
  });
  return [
    series("gauge", "ottla_share_group_taken_records", "Records that members of the share group have currently acquired", "taken"),
    series(
      "gauge",
      "ottla_share_group_waiting_records",
      "Records that are scheduled for later delivery, or failed and wait for a retry",
      "waiting",
    ),
    series(
      "gauge",
      "ottla_share_group_blocked",
      "1 if the limit of unfinished records keeps the share group from later records",
      "blocked",
    ),
    series("counter", "ottla_share_group_repeated_deliveries_total", "How often a record was redelivered", "repeated"),
    series(
      "counter",
      "ottla_share_group_given_up_records_total",
      "Dead jobs: records that were dropped or dead-lettered, or that reached the limit of delivery attempts",
      "givenUp",
    ),
    {
      type: "counter",
      name: "ottla_share_group_removed_records_total",
      help: "Offsets whose records retention or an administrator deleted before the share group had finished them",
      values: lostCounts.map(({ group, topic, removed }) => ({ labels: { group, topic }, value: removed })),
    },
    {
      type: "counter",
      name: "ottla_share_group_dropped_records_total",
      help: "Records that were rejected or reached share.delivery.count.limit, and got no dead letter",
      values: lostCounts.map(({ group, topic, dropped }) => ({ labels: { group, topic }, value: dropped })),
    },
  ];
}

/** The progress of a share group in a partition. */
export interface SharePosition extends GroupPosition {
  /** The number of unfinished offsets, according to the controllers. Some of their records may have been deleted. */
  readonly unfinishedCount: number;
}

/** The lag of share groups, including groups without members. */
export function shareLagSamples(positions: readonly SharePosition[], nowMs: number): Metric[] {
  const rows = positions.map(({ group, topic, partition, unfinishedCount, next, end, unreadSinceMs }) => {
    // `next` is the first offset that the group can still read, and `end` is the high watermark. Their difference leaves out deleted
    // records.
    const records = Math.min(unfinishedCount, Math.max(0, end - next));
    const seconds = records === 0 ? 0 : unreadSinceMs === null ? null : Math.max(0, nowMs - unreadSinceMs) / 1000;
    return { labels: { group, topic, partition: String(partition.index) }, records, seconds };
  });
  return [
    {
      type: "gauge",
      name: "ottla_share_group_lag_records",
      help: "Unfinished offsets, including records that members have acquired and records whose delivery is delayed",
      values: rows.map(({ labels, records }) => ({ labels, value: records })),
    },
    {
      type: "gauge",
      name: "ottla_share_group_lag_seconds",
      help: "Age of the oldest unfinished record",
      values: rows.flatMap(({ labels, seconds }) => (seconds === null ? [] : { labels, value: seconds })),
    },
  ];
}
