import type { Cluster } from "../../connection/cluster.ts";
import { AdminError } from "../../errors.ts";
import { Admin } from "../admin.ts";

/**
 * Creates a topic with one partition that the client needs for itself. It first checks whether the topic is missing, so that a user who may
 * not create topics can use an existing one.
 */
export async function ensureTopic(cluster: Cluster, name: string, configs: Record<string, string>, signal: AbortSignal): Promise<void> {
  cluster.metadata.neverCreated.add(name);
  const admin = new Admin(cluster);
  await admin.describeTopics([name], { signal }).catch(async (error: unknown) => {
    if (!(error instanceof AdminError && error.error === "UNKNOWN_TOPIC_OR_PARTITION")) throw error;
    await admin.createTopic({ name, partitions: 1, configs }, { ifNotExists: true, signal });
  });
}
