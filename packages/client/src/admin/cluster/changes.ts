import { ProtocolError } from "@ottla/protocol";
import type { CallLimits, Cluster } from "../../connection/cluster.ts";
import { countdown } from "../call-options.ts";

/** An entry in the history of changes: something that an administrator has changed, or was denied. Long texts are cut off. */
export interface ClusterChange {
  /** Rises with each entry. */
  readonly number: number;
  readonly timeMs: number;
  /** Such as `User:alice`. */
  readonly user: string;
  readonly clientId: string;
  readonly host: string;
  /** Whether the user lacked the permission, so that nothing has changed. */
  readonly denied: boolean;
  /** `topic`, `group`, `broker`, `user`, `acl`, `quota`, `subject`, `transactionalId` or `cluster`. */
  readonly resourceType: string;
  readonly resource: string;
  /** The topic that the change concerns, also if the resource is a group, an ACL or a subject. */
  readonly topic: string | null;
  /** What has changed, such as `retention.ms`, or the call that was denied. `not listed` stands for entries that are missing. */
  readonly item: string;
  /** Null if there was no value. For a setting, the default applied. */
  readonly before: string | null;
  readonly after: string | null;
}

/** Returns the newest `limit` entries, oldest first.
 * @param topic empty for all entries */
export async function describeChanges(cluster: Cluster, topic: string, limit: number, limits: CallLimits): Promise<ClusterChange[]> {
  const remaining = countdown(cluster, { ...limits, native: true });
  const changes: ClusterChange[] = [];
  let beforeNumber = 0;
  do {
    const call = { case: "describeChanges", value: { topic, beforeNumber } } as const;
    const page = await cluster.call("describeChanges", call, remaining()).catch(explainIfUnknown);
    for (const entry of page.entries)
      changes.push({ ...entry, topic: entry.topic || null, before: entry.before || null, after: entry.after || null });
    beforeNumber = page.nextBeforeNumber;
  } while (beforeNumber > 0 && changes.length < limit);
  return changes.slice(0, limit).reverse();
}

/** Kafka has no request for the call, and an earlier release of Ottla finds it invalid. */
function explainIfUnknown(cause: unknown): never {
  const isUnknown = cause instanceof ProtocolError && (cause.error === "INVALID_REQUEST" || cause.message.includes("Kafka protocol"));
  if (!isUnknown) throw cause;
  const message = "This broker has no history of changes: Apache Kafka keeps none, and Ottla does from metadata.version 17 on";
  throw new ProtocolError("UNSUPPORTED_VERSION", message, { cause });
}
