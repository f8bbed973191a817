import type { Admin, TopicDescription } from "@ottla/client";
import type { BrokerCluster } from "../brokers/broker-cluster.ts";
import { pollUntil } from "./waiting.ts";

/** How long a broker that was down may take to rejoin the in-sync replicas. */
const IN_SYNC_MS = 10_000;

/** Empties the cluster for the next test. Topics stay and their offsets do not start again at 0, because a running service keeps its position in them. */
export async function reset(cluster: BrokerCluster): Promise<void> {
  cluster.faults.clear();
  const wasAnyDown = cluster.brokers.some(({ isRunning }) => !isRunning);
  // `heal` ends a broker's injected faults, and starts it if it is down.
  await Promise.all(cluster.brokers.map((broker) => broker.heal()));
  const admin = cluster.ottla.admin();
  const [topics, groups] = await Promise.all([admin.describeTopics(), admin.listGroups()]);
  const partitions = topics
    .filter(({ name }) => !name.startsWith("__"))
    .flatMap(({ name, partitions }) => partitions.map(({ partition }) => ({ topic: name, partition, before: "end" as const })));
  const unused = groups.filter(({ members }) => members === 0);
  await Promise.all([
    partitions.length === 0 ? [] : admin.deleteRecords(partitions),
    unused.length === 0 ? undefined : admin.deleteGroups(unused.map(({ group }) => group)),
    ...unused.filter(({ type }) => type === "share").map(({ group }) => removeWorkerConfigs(admin, group)),
  ]);
  if (wasAnyDown) await restoreLeaders(cluster);
}

/** Removes the configs that the first worker (share consumer) of `@ottla/client` stores for its share group. They outlive the group, and must not apply to
 * the worker of the next test. */
async function removeWorkerConfigs(admin: Admin, group: string): Promise<void> {
  const configNames = (await admin.describeGroupConfigs(group)).filter(({ source }) => source === "group").map(({ name }) => name);
  // Only `@ottla/client` sets `share.order`. The configs of a group of Kafka's clients come from the test itself, and stay.
  if (configNames.includes("share.order"))
    await admin.alterGroupConfigs(group, Object.fromEntries(configNames.map((name) => [name, null])));
}

/** Waits until all replicas are in sync again, and then elects the preferred leaders. */
async function restoreLeaders({ ottla }: BrokerCluster): Promise<void> {
  const admin = ottla.admin();
  const isInSync = ({ partitions }: TopicDescription): boolean =>
    partitions.every(({ replicas, inSyncReplicas }) => inSyncReplicas.length === replicas.length);
  // `pollUntil` polls the first function while it returns undefined. The second function gives the message of the timeout error.
  await pollUntil(
    IN_SYNC_MS,
    async (signal) => ((await admin.describeTopics(undefined, { signal })).every(isInSync) ? true : undefined),
    async () => "A restarted broker has not rejoined the in-sync replicas in time",
  );
  await admin.electLeaders();
}
