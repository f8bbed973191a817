import type { Admin, GroupListing } from "@ottla/client";
import { ProtocolError } from "@ottla/protocol";
import type { OpenClients } from "../brokers/open-clients.ts";
import { pollUntil } from "../operations/waiting.ts";

/** How long a running worker may take to connect to a broker that has restarted. */
const RECONNECT_MS = 2000;
const EXPIRY_TIMEOUT_MS = 30_000;
const SESSION_TIMEOUT = "share.session.timeout.ms";

/** Deletes the groups without members, and the share groups whose workers have died.
 * @returns the other groups */
export async function deleteUnusedGroups(admin: Admin, groups: readonly GroupListing[], clients: OpenClients): Promise<GroupListing[]> {
  const hasClient = clients.watch();
  const deleteIfUnused = async ({ group, type, members }: GroupListing): Promise<boolean> => {
    const wasEmpty = members === 0 && (await deleteIfEmpty(admin, group));
    if (type !== "share") return wasEmpty;
    const isDeleted = wasEmpty || (await deleteIfAbandoned(admin, group, hasClient));
    if (isDeleted) await removeWorkerConfigs(admin, group);
    return isDeleted;
  };
  const deleted = await Promise.all(groups.map(deleteIfUnused));
  return groups.filter((_, at) => !deleted[at]);
}

async function deleteIfEmpty(admin: Admin, group: string): Promise<boolean> {
  try {
    await admin.deleteGroups([group]);
    return true;
  } catch (error) {
    // After a restart, the workers of a share group are listed only from their next heartbeat on.
    if (error instanceof ProtocolError && error.error === "NON_EMPTY_GROUP") return false;
    throw error;
  }
}

/** Lets the sessions of a share group's workers expire early. It stops once any client is connected, which may be one of them. */
async function deleteIfAbandoned(admin: Admin, group: string, hasClient: () => boolean): Promise<boolean> {
  if (hasClient()) return false;
  const former = (await admin.describeGroupConfigs(group)).find(({ name, source }) => name === SESSION_TIMEOUT && source === "group");
  await admin.alterGroupConfigs(group, { [SESSION_TIMEOUT]: String(RECONNECT_MS) });
  try {
    return await pollUntil(
      EXPIRY_TIMEOUT_MS,
      async () => (hasClient() ? false : (await deleteIfEmpty(admin, group)) || undefined),
      async () => `The sessions of the dead workers of the share group ${group} have not expired in time`,
    );
  } finally {
    await admin.alterGroupConfigs(group, { [SESSION_TIMEOUT]: former?.value ?? null });
  }
}

/**
 * Removes the configs that the first worker (share consumer) of `@ottla/client` stores for its share group. They outlive the group, and
 * must not apply to the worker of the next test.
 */
async function removeWorkerConfigs(admin: Admin, group: string): Promise<void> {
  const configNames = (await admin.describeGroupConfigs(group)).filter(({ source }) => source === "group").map(({ name }) => name);
  // Only `@ottla/client` sets `share.order`. The configs of a group of Kafka's clients come from the test itself, and stay.
  if (configNames.includes("share.order"))
    await admin.alterGroupConfigs(group, Object.fromEntries(configNames.map((name) => [name, null])));
}
