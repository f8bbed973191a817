import { ProtocolError } from "@ottla/protocol";
import { topicSettings } from "@ottla/settings";
import type { Context } from "../commands/context.ts";

/** The stored settings of a topic, merged with the cluster-wide defaults. */
type Stored = ReadonlyMap<string, string>;

const AS_RETENTION = -2;
const UNLIMITED = -1;

export function isTieringEnabled(stored: Stored): boolean {
  return stored.get("remote.storage.enable")?.trim().toLowerCase() === "true";
}

/** Checks a change of a topic's settings against the rules of tiered storage (KIP-405, KIP-950). Other topics may have any values.
 * @param subject such as `topic "orders"`
 * @throws ProtocolError INVALID_CONFIG */
export function checkTiering({ config }: Context, subject: string, before: Stored, after: Stored): void {
  const [wasEnabled, isEnabled] = [isTieringEnabled(before), isTieringEnabled(after)];
  if (!wasEnabled && !isEnabled) return;
  const settings = topicSettings(config, after);
  if (!isEnabled) {
    if (settings.remoteLogDeleteOnDisable) return;
    throw new ProtocolError(
      "INVALID_CONFIG",
      `Cannot turn off remote.storage.enable for ${subject}: that deletes the records that are only in the object store. To confirm it, also set remote.log.delete.on.disable=true`,
    );
  }
  const refusal = (why: string): ProtocolError =>
    new ProtocolError("INVALID_CONFIG", `Cannot use remote.storage.enable=true for ${subject}: ${why}`);
  if (!wasEnabled && config.remoteStorageUrl === "")
    throw refusal("the cluster has no object store; set remote.storage.url on every node, such as s3://bucket/prefix, and restart them");
  if (settings.cleanupPolicy.includes("compact"))
    throw refusal(
      `cleanup.policy is ${settings.cleanupPolicy.join(",")}, and compacted topics are backed up but not tiered; set cleanup.policy=delete or remote.storage.enable=false`,
    );
  for (const [name, local, total] of [
    ["retention.ms", settings.localRetentionMs, settings.retentionMs],
    ["retention.bytes", settings.localRetentionBytes, settings.retentionBytes],
  ] as const) {
    if (local !== AS_RETENTION && total !== UNLIMITED && (local === UNLIMITED || local > total))
      throw refusal(`local.${name}=${local} exceeds ${name}=${total}; lower local.${name}, or raise ${name}`);
  }
}
