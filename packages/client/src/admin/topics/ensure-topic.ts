import { DEAD_LETTER_TOPIC_CONFIGS, ProtocolError } from "@ottla/protocol";
import type { Cluster } from "../../connection/cluster.ts";
import { AdminError } from "../../errors.ts";
import { Admin } from "../admin.ts";
import type { CallOptions } from "../call-options.ts";

/** Equals a producer's default timeout, so that the check of a dead-letter topic outlasts the same outages as the write to it. */
const DEAD_LETTER_TIMEOUT_MS = 120_000;

/**
 * Creates a topic with one partition that the client needs for itself. It first checks whether the topic is missing, so that a user who may
 * not create topics can use an existing one.
 */
export async function ensureTopic(cluster: Cluster, name: string, configs: Record<string, string>, signal: AbortSignal): Promise<void> {
  await createIfMissing(cluster, name, configs, { signal });
}

/** Implements `ClientContext.ensureDeadLetterTopic`. */
export async function ensureDeadLetterTopic(cluster: Cluster, name: string, signal = cluster.closing): Promise<void> {
  try {
    await createIfMissing(cluster, name, DEAD_LETTER_TOPIC_CONFIGS, { signal, timeoutMs: DEAD_LETTER_TIMEOUT_MS });
  } catch (error) {
    if (!(error instanceof ProtocolError) || error.retriable || signal.aborted) throw error;
    const fix = error.error.endsWith("_AUTHORIZATION_FAILED")
      ? "Let this user create and write it, or create it yourself with retention.ms=-1"
      : "Create it yourself, with retention.ms=-1 or the longest retention that the cluster allows";
    throw new ProtocolError(error.error, `Cannot find or create the dead-letter topic "${name}": ${error.message}. ${fix}`, {
      cause: error,
    });
  }
}

async function createIfMissing(cluster: Cluster, name: string, configs: Record<string, string>, options: CallOptions): Promise<void> {
  // A send would otherwise create the topic with the broker's defaults, if this call fails or the topic is deleted later.
  cluster.metadata.neverCreated.add(name);
  const admin = new Admin(cluster);
  await admin.describeTopics([name], options).catch(async (error: unknown) => {
    if (!(error instanceof AdminError && error.error === "UNKNOWN_TOPIC_OR_PARTITION")) throw error;
    await admin.createTopic({ name, partitions: 1, configs }, { ...options, ifNotExists: true });
  });
}
