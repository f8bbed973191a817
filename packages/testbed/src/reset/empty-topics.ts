import { type Admin, AdminError, type TopicDescription, type TopicPartition } from "@ottla/client";
import { DELAYED_JOBS_UNTIL } from "@ottla/protocol";
import { pollUntil } from "../operations/waiting.ts";

/** How long the leaders may take to learn of a changed `cleanup.policy`. */
const POLICY_MS = 10_000;

/**
 * Deletes all records of these topics, and the due time of their delayed jobs.
 * A compacted topic permits that only while its policy includes `delete`.
 */
export async function emptyTopics(admin: Admin, topics: readonly TopicDescription[]): Promise<void> {
  const all = topics.flatMap(({ name, partitions }) => partitions.map(({ partition }) => ({ topic: name, partition })));
  if (all.length === 0) return;
  if (!(await tryDelete(admin, all))) await emptyCompacted(admin, all);
  const resources = topics.map(({ name }) => ({ topic: name }));
  for (const { resource, configs } of await admin.describeConfigs(resources, { names: [DELAYED_JOBS_UNTIL] }))
    if (configs.some(({ value }) => value !== "-1")) await admin.alterConfigs([{ resource, set: { [DELAYED_JOBS_UNTIL]: null } }]);
}

async function emptyCompacted(admin: Admin, partitions: readonly TopicPartition[]): Promise<void> {
  const names = [...new Set(partitions.map(({ topic }) => topic))];
  const policies = await admin.describeConfigs(names.map((topic) => ({ topic })));
  const compacted = policies.flatMap(({ resource, configs }) => {
    const policy = configs.find(({ name }) => name === "cleanup.policy");
    if (policy === undefined || policy.value?.includes("delete")) return [];
    return { resource, own: policy.source === "topic" ? policy.value : null };
  });
  await admin.alterConfigs(compacted.map(({ resource }) => ({ resource, set: { "cleanup.policy": "compact,delete" } })));
  try {
    await pollUntil(
      POLICY_MS,
      async () => ((await tryDelete(admin, partitions)) ? true : undefined),
      async () => "The records of a compacted topic could not be deleted in time",
    );
  } finally {
    await admin.alterConfigs(compacted.map(({ resource, own }) => ({ resource, set: { "cleanup.policy": own } })));
  }
}

/** @returns false if a partition has kept its records because it is compacted */
async function tryDelete(admin: Admin, partitions: readonly TopicPartition[]): Promise<boolean> {
  try {
    await admin.deleteRecords(partitions.map((partition) => ({ ...partition, before: "end" })));
    return true;
  } catch (error) {
    if (error instanceof AdminError && error.failures.every((failure) => failure.error === "POLICY_VIOLATION")) return false;
    throw error;
  }
}
