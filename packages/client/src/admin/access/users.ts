import { credentialChanges, pb, ProtocolError, scramMechanisms } from "@ottla/protocol";
import type { CallLimits, Cluster } from "../../connection/cluster.ts";
import { countdown } from "../call-options.ts";
import { waitForBrokers } from "../propagation.ts";
import { requireSuccess, throwFailures } from "../results.ts";
import type { User, UserPassword } from "./api.ts";

/** Lists all users with their SCRAM mechanisms. */
export async function listUsers(cluster: Cluster, limits: CallLimits): Promise<User[]> {
  return (await describe(cluster, [], limits)).map(({ name, credentials }) => ({
    name,
    mechanisms: credentials.map(({ mechanism, iterations }) => ({
      name: scramMechanisms.find(({ id }) => id === mechanism)?.name ?? String(mechanism),
      iterations,
    })),
  }));
}

/** Salts each password for every SCRAM mechanism, and stores the results in the cluster.
 * @throws AdminError naming each user that was refused */
export async function setPasswords(cluster: Cluster, users: readonly UserPassword[], limits: CallLimits): Promise<void> {
  const remaining = countdown(cluster, limits);
  const names = users.map(({ name }) => name);
  const known = await describe(cluster, names, limits).catch((error: unknown) => {
    // A caller without permissions should be denied the change itself, which the cluster records as an attempt.
    if (error instanceof ProtocolError && error.error === "CLUSTER_AUTHORIZATION_FAILED") return [];
    throw error;
  });
  const current = new Map(known.map(({ name, credentials }) => [name, credentials]));
  const changes: pb.CredentialChange[] = [];
  // One at a time, because the salting shares Node's thread pool with all file access of the process.
  for (const { name: user, ...rest } of users) {
    limits.signal?.throwIfAborted();
    changes.push(...(await credentialChanges(cluster.host, { user, ...rest }, current.get(user))));
  }
  await alter(cluster, "set the password of", changes, remaining());
}

/** @throws AdminError naming each user that does not exist */
export async function deleteUsers(cluster: Cluster, names: readonly string[], limits: CallLimits): Promise<void> {
  if (names.length === 0) return;
  const known = await describe(cluster, names, limits);
  const knownNames = new Set(known.map((user) => user.name));
  const missing = [...new Set(names)].filter((name) => !knownNames.has(name));
  const message = "there is no such user";
  throwFailures(
    "delete",
    missing.map((name) => ({ item: `user "${name}"`, error: "RESOURCE_NOT_FOUND", message })),
  );
  const changes = known.flatMap(({ name: user, credentials }) =>
    credentials.map(({ mechanism }) => pb.CredentialChange.create({ user, mechanism, remove: true })),
  );
  await alter(cluster, "delete", changes, limits);
}

/** Describes these users, or all users if the list is empty. */
async function describe(cluster: Cluster, users: readonly string[], limits: CallLimits): Promise<pb.UserDescription[]> {
  const answer = await cluster.call("describeUsers", { case: "describeUsers", value: { users: [...users] } }, limits);
  return answer.users;
}

/** Sends credential changes. A user may have one change per mechanism.
 * @param action the verb for the error message, such as "delete"
 * @throws AdminError naming each refused user once */
async function alter(cluster: Cluster, action: string, changes: pb.CredentialChange[], limits: CallLimits): Promise<void> {
  const remaining = countdown(cluster, limits);
  const { outcomes } = await cluster.call("alterUsers", { case: "alterUsers", value: { changes } }, limits);
  const byUser = new Map<string, pb.Outcome>();
  for (const [at, { user }] of changes.entries()) {
    const outcome = outcomes[at];
    // A user keeps the outcome of its first change that failed.
    if (outcome !== undefined && (byUser.get(user)?.errorCode ?? 0) === 0) byUser.set(user, outcome);
  }
  requireSuccess(
    action,
    [...byUser].map(([user, outcome]) => ({ ...outcome, user })),
    ({ user }) => `user "${user}"`,
  );
  await waitForBrokers(cluster, remaining(), async (atBroker) => {
    const users = new Map((await describe(cluster, [...byUser.keys()], atBroker)).map(({ name, credentials }) => [name, credentials]));
    return changes.every(({ user, mechanism, remove, iterations }) => {
      const stored = users.get(user)?.find((credential) => credential.mechanism === mechanism);
      return stored?.iterations === (remove ? undefined : iterations);
    });
  });
}
