import { ottlaCommand, type pb, type ProtocolError } from "@ottla/protocol";
import { isCompacted } from "../../partition/cleanup/compaction.ts";
import { hasRetention, isMirror } from "../../partition/mirror.ts";
import { effectiveSettings } from "../../partition/settings.ts";
import type { Components } from "../components.ts";
import type { RequestContext } from "../context.ts";
import { compactedKeysError } from "./compacted-keys.ts";
import { orderedJobsError } from "./ordered-jobs.ts";
import { streamStateError } from "./stream-state.ts";

/** A retention of more than a year counts as keeping records forever. */
const EXPIRY_MAX_MS = 366 * 86_400_000;

/**
 * Checks that it does no harm when added partitions move the keys of a topic.
 * @returns the error POLICY_VIOLATION, or null if the partitions may be added
 */
export async function addedPartitionsError(
  components: Components<"access" | "askBroker" | "clock" | "config" | "controllerLink" | "image">,
  context: RequestContext,
  { name, total, force }: pb.NewPartitions,
): Promise<ProtocolError | null> {
  const { config, image } = components;
  const topic = image.topicByName(name);
  // The controllers reject an unknown topic and a total that adds nothing.
  if (force || topic === undefined || total <= topic.partitions.length) return null;
  const settings = effectiveSettings(config, image, topic);
  // A mirror must have the partitions of its source.
  if (isMirror(settings)) return null;
  const howToForce = `use the option force, which Kafka's protocol lacks, or run: ${ottlaCommand("topic alter", [name], ["--partitions", String(total), "--force"])}`;
  const error =
    (await orderedJobsError(components, context, topic, howToForce)) ?? (await streamStateError(components, context, topic, howToForce));
  const staleValuesExpire = hasRetention(settings) && settings.retentionMs >= 0 && settings.retentionMs <= EXPIRY_MAX_MS;
  return error ?? (isCompacted(settings) && !staleValuesExpire ? await compactedKeysError(components, context, topic, howToForce) : null);
}
