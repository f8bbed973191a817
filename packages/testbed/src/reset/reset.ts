import type { Admin, GroupListing, TopicDescription } from "@ottla/client";
import type { BrokerCluster } from "../brokers/broker-cluster.ts";
import { pollUntil } from "../operations/waiting.ts";
import { emptyTopics } from "./empty-topics.ts";
import { deleteStoppedApplications } from "./stream-applications.ts";
import { deleteUnusedGroups } from "./unused-groups.ts";

/** How long a broker that was down may take to rejoin the in-sync replicas. */
const IN_SYNC_MS = 10_000;
/** How long consumers get to find a broker that has restarted. */
const FOLLOW_MS = 2000;
/** How long a running service has to end its transaction, and how long the end may take to reach the partitions. */
const TRANSACTION_GRACE_MS = 500;
const TRANSACTION_END_MS = 10_000;

/** Ends the faults of all brokers. Those that were down or sick start again, and lead the partitions that they led. */
export async function healBrokers(cluster: BrokerCluster): Promise<void> {
  const anyRestarts = cluster.brokers.some(({ needsRestart }) => needsRestart);
  await Promise.all(cluster.brokers.map((broker) => broker.heal()));
  if (!anyRestarts) return;
  await restoreLeaders(cluster.ottla.admin());
  await untilConsumersFollow(cluster);
}

/**
 * Gives Kafka's consumers a moment to find the leaders. kafkajs blocks its process for good if it is disconnected while it adds a broker to
 * its list, which would happen if the next test were short and the last.
 */
async function untilConsumersFollow(cluster: BrokerCluster): Promise<void> {
  const topics = await cluster.ottla.admin().describeTopics();
  const awaited = topics.flatMap((topic) =>
    topic.partitions.flatMap(({ partition, leader }) =>
      Array.from(cluster.fetched.portsByClient(topic, partition).keys(), (clientId) => ({ topic, partition, leader, clientId })),
    ),
  );
  const follows = ({ topic, partition, leader, clientId }: (typeof awaited)[number]): boolean =>
    leader < 0 || cluster.fetched.portsByClient(topic, partition).get(clientId)?.includes(cluster.broker(leader).ports.kafka) === true;
  const endMs = performance.now() + FOLLOW_MS;
  await pollUntil(
    IN_SYNC_MS,
    async () => (awaited.every(follows) || performance.now() > endMs ? true : undefined),
    async () => "The consumers have not found the restarted broker",
  );
}

/**
 * Removes the records, open transactions and unused groups of a test. Topics stay and their offsets do not start again at 0, because a
 * running service keeps its position in them.
 */
export async function removeData({ ottla, fetched, clients }: BrokerCluster): Promise<void> {
  const admin = ottla.admin();
  const [topics, groups] = await Promise.all([admin.describeTopics(), admin.listGroups(), abortTransactions(admin)]);
  // The relay of `@ottla/sql` would take a missing receipt for lost records.
  const others = (await deleteStoppedApplications(ottla, topics, groups)).filter(({ name }) => !name.startsWith("ottla-outbox-"));
  const [kept] = await Promise.all([deleteUnusedGroups(admin, groups, clients), emptyTopics(admin, others)]);
  fetched.forgetOffsets(await memberClientIds(admin, kept));
}

async function memberClientIds(admin: Admin, groups: readonly GroupListing[]): Promise<string[]> {
  const used = groups.flatMap(({ group, members }) => (members > 0 ? group : []));
  const described = used.length === 0 ? [] : await admin.describeGroups(used);
  return described.flatMap(({ members }) => members.map(({ clientId }) => clientId));
}

/** An open transaction would hide the next test's records from consumers that read committed records only. */
async function abortTransactions(admin: Admin): Promise<void> {
  const abortAtMs = performance.now() + TRANSACTION_GRACE_MS;
  let left = await admin.listTransactions({ unfinished: true });
  if (left.length === 0) return;
  await pollUntil(
    TRANSACTION_END_MS,
    async (signal) => {
      // A service that goes on starts new transactions, which are not waited for.
      left = (await admin.listTransactions({ unfinished: true, signal })).filter(({ transactionalId, startedMs }) =>
        left.some((old) => old.transactionalId === transactionalId && old.startedMs === startedMs),
      );
      const overdue = left.filter(({ state }) => state === "ongoing" && performance.now() > abortAtMs);
      await Promise.all(overdue.map(({ transactionalId }) => admin.abortTransaction(transactionalId, { signal })));
      return left.length === 0 ? true : undefined;
    },
    async () => `These transactions have not ended in time: ${left.map(({ transactionalId }) => transactionalId).join(", ")}`,
  );
}

/** Waits until all replicas are in sync again, and then elects the preferred leaders. */
async function restoreLeaders(admin: Admin): Promise<void> {
  const isInSync = ({ partitions }: TopicDescription): boolean =>
    partitions.every(({ replicas, inSyncReplicas }) => inSyncReplicas.length === replicas.length);
  await pollUntil(
    IN_SYNC_MS,
    async (signal) => ((await admin.describeTopics(undefined, { signal })).every(isInSync) ? true : undefined),
    async () => "A restarted broker has not rejoined the in-sync replicas in time",
  );
  await admin.electLeaders();
}
