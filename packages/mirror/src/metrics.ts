import { counter, gauge, type Metric } from "@ottla/runtime";
import type { Mirror, TopicProgress } from "./mirror.ts";

export function mirrorMetrics({ progress, copiedBytes, failing }: Pick<Mirror, "progress" | "copiedBytes" | "failing">): Metric[] {
  const byTopic = (name: string, help: string, valueOf: (topic: TopicProgress) => number | null): Metric => {
    const values = progress.flatMap((each) => {
      const value = valueOf(each);
      return value === null ? [] : { labels: { topic: each.topic }, value };
    });
    return { type: "gauge", name, help, values };
  };
  return [
    byTopic("ottla_mirror_lag_offsets", "The offsets of the source that are not copied yet.", ({ lag }) => lag),
    byTopic(
      "ottla_mirror_lag_seconds",
      "The time since the copy last had all records. It also rises behind an open transaction, and while a cluster cannot be reached.",
      ({ lagMs }) => (lagMs === null ? null : lagMs / 1000),
    ),
    byTopic("ottla_mirror_topic_stopped", "1 if the topic is not being copied; the mirror's output says why.", ({ problem }) =>
      Number(problem !== null),
    ),
    gauge(
      "ottla_mirror_failing",
      "1 if the last attempt to follow topics, group offsets, schemas or ACLs has failed.",
      Number(failing.size > 0),
    ),
    counter("ottla_mirror_copied_bytes_total", "The bytes that this process has imported.", copiedBytes),
  ];
}
