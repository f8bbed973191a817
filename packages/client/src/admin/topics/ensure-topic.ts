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
  cluster.metadata.neverCreated.add(name);
  await createIfMissing(cluster, name, configs, { signal });
}

/** Implements `ClientContext.ensureDeadLetterTopic`. */
export async function ensureDeadLetterTopic(cluster: Cluster, name: string, signal = cluster.closing): Promise<ProtocolError | null> {
  try {
    await createIfMissing(cluster, name, DEAD_LETTER_TOPIC_CONFIGS, { signal, timeoutMs: DEAD_LETTER_TIMEOUT_MS });
    return null;
  } catch (error) {
    if (!(error instanceof ProtocolError) || error.retriable || signal.aborted) throw error;
    // A user without the permission to describe the topic cannot tell whether it exists, so a warning could be a false alarm.
    if (!error.error.endsWith("_AUTHORIZATION_FAILED"))
      cluster.warnOnce(
        { topic: name },
        `cannot create the dead-letter topic "${name}", so its records may expire. Create it with retention.ms=-1: ${error.message}`,
      );
    return error;
  }
}

async function createIfMissing(cluster: Cluster, name: string, configs: Record<string, string>, options: CallOptions): Promise<void> {
  const admin = new Admin(cluster);
  await admin.describeTopics([name], options).catch(async (error: unknown) => {
    if (!(error instanceof AdminError && error.error === "UNKNOWN_TOPIC_OR_PARTITION")) throw error;
    await admin.createTopic({ name, partitions: 1, configs }, { ...options, ifNotExists: true });
  });
}
