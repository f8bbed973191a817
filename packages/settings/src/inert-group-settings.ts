import { bool, int, long, string } from "./setting-types.ts";
import type { Setting } from "./setting.ts";

/**
 * Kafka's settings of groups that have no effect here; most are for streams groups, which Ottla does not have. Their values are checked,
 * stored and shown, because tools set and read them.
 */
export const inertGroupSettings: ReadonlyMap<string, Setting<unknown>> = new Map<string, Setting<unknown>>(
  Object.entries({
    "consumer.assignment.interval.ms": int({
      default: 1_000,
      min: 0,
      doc: "Time between two assignments. Ottla reassigns on every change.",
    }),
    "consumer.assignor.offload.enable": bool({ default: true, doc: "Whether a background thread assigns the partitions of a group." }),
    "share.assignment.interval.ms": int({ default: 1_000, min: 0, doc: "Time between two assignments of a share group." }),
    "share.assignor.offload.enable": bool({ default: true, doc: "Whether a background thread assigns the partitions of a share group." }),
    "streams.acceptable.recovery.lag": long({ default: 10_000, doc: "The maximum lag at which a standby replica may take over a task." }),
    "streams.assignment.interval.ms": int({ default: 1_000, min: 0, doc: "Time between two assignments of a streams group." }),
    "streams.assignor.name": string({ default: "", allowEmpty: true, doc: "The assignor for the tasks of a streams group." }),
    "streams.assignor.offload.enable": bool({ default: true, doc: "Whether a background thread assigns the tasks of a streams group." }),
    "streams.heartbeat.interval.ms": int({ default: 5_000, min: 1, doc: "Time between two heartbeats of a streams group's member." }),
    "streams.initial.rebalance.delay.ms": int({ default: 3_000, min: 0, doc: "How long a new streams group waits for more members." }),
    "streams.num.standby.replicas": int({ default: 0, min: 0, doc: "The number of standby replicas of each task." }),
    "streams.num.warmup.replicas": int({ default: 2, min: 0, doc: "The maximum number of warm-up replicas in a streams group." }),
    "streams.rack.aware.assignment.tags": string({
      default: "",
      allowEmpty: true,
      doc: "The client tags used for rack-aware assignment in a streams group.",
    }),
    "streams.session.timeout.ms": int({ default: 45_000, min: 1, doc: "The session timeout of a streams group's member." }),
    "streams.task.offset.interval.ms": int({ default: 60_000, min: 1, doc: "How often a streams group's members report task offsets." }),
  }),
);
