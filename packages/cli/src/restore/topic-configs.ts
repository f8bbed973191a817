// The settings of a topic that is restored under a new name.
import { mirrorSettings } from "@ottla/protocol";
import { restorePauseMs } from "@ottla/settings";
import { isoTime } from "../output/size.ts";

/** What the topic needs so that it accepts every record as it is, and loses none, while it is filled. */
const WHILE_COPYING: Readonly<Record<string, string>> = {
  "cleanup.policy": "delete",
  "retention.ms": "-1",
  "retention.bytes": "-1",
  "compression.type": "producer",
  "max.message.bytes": String(16 * 1024 * 1024),
  "message.timestamp.type": "CreateTime",
  "message.timestamp.before.max.ms": String(Number.MAX_SAFE_INTEGER),
  "message.timestamp.after.max.ms": String(Number.MAX_SAFE_INTEGER),
};

export const PAUSED_UNTIL = "retention.paused.until.ms";

/** A setting that stays different from that of the backed-up topic. */
export interface ChangedConfig {
  readonly name: string;
  /** Null for the cluster's default. */
  readonly was: string | null;
  readonly value: string | null;
  readonly reason: string;
}

export interface TopicConfigs {
  readonly whileCopying: Record<string, string>;
  /** The changes to make at the end; null removes a setting. */
  readonly afterwards: Record<string, string | null>;
  readonly changed: ChangedConfig[];
}

export interface Destination {
  readonly name: string;
  readonly replicationFactor: number;
  readonly canTier: boolean;
  /** Whether the topic takes the place of the original, and so keeps its retention after a pause. */
  readonly keepsRetention: boolean;
}

/** @param own the settings of the backed-up topic */
export function topicConfigs(
  own: ReadonlyMap<string, string>,
  { name: topic, replicationFactor, canTier, keepsRetention }: Destination,
): TopicConfigs {
  const configs = new Map(own);
  const changed: ChangedConfig[] = [];
  const change = (name: string, value: string | null, reason: string): void => {
    const was = own.get(name) ?? null;
    if (was === value) return;
    if (value === null) configs.delete(name);
    else configs.set(name, value);
    changed.push({ name, was, value, reason });
  };
  configs.delete(PAUSED_UNTIL);
  if (!keepsRetention) {
    change("retention.ms", "-1", "records keep their timestamps, so old ones would be deleted at once");
    change("retention.bytes", "-1", "no restored record is deleted until you say so");
  }
  for (const part of ["key", "value"]) {
    const name = `confluent.${part}.schema.validation`;
    if (isOn(own, name)) change(name, null, `it would need the subject ${topic}-${part}`);
  }
  for (const role of ["leader", "follower"]) change(`${role}.replication.throttled.replicas`, null, "the replicas are placed anew");
  for (const name of Object.values(mirrorSettings)) change(name, null, "the new topic is not a mirror");
  if (Number(own.get("min.insync.replicas")) > replicationFactor)
    change("min.insync.replicas", String(replicationFactor), "the topic has fewer replicas here");
  if (isOn(own, "remote.storage.enable") && !canTier) change("remote.storage.enable", null, "this cluster has no tiered storage");
  return {
    whileCopying: { ...Object.fromEntries(configs), ...WHILE_COPYING },
    afterwards: Object.fromEntries(Object.keys(WHILE_COPYING).map((name) => [name, configs.get(name) ?? null])),
    changed,
  };
}

/** The setting that keeps a topic with these settings from deleting restored records immediately. */
export function retentionPause(own: ReadonlyMap<string, string>, nowMs: number): ChangedConfig {
  const limits = { retentionMs: Number(own.get("retention.ms") ?? Infinity), retentionBytes: Number(own.get("retention.bytes") ?? -1) };
  const untilMs = Math.floor(nowMs) + restorePauseMs(limits);
  return { name: PAUSED_UNTIL, was: null, value: String(untilMs), reason: `retention deletes expired records from ${isoTime(untilMs)} on` };
}

export function isOn(configs: ReadonlyMap<string, string>, name: string): boolean {
  return configs.get(name)?.trim().toLowerCase() === "true";
}
