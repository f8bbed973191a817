import type { pb } from "@ottla/protocol";
import type { CallLimits, Cluster } from "../../connection/cluster.ts";
import { countdown } from "../call-options.ts";
import { waitForBrokers } from "../propagation.ts";
import { requireSuccess } from "../results.ts";
import type { Quota, QuotaChange, QuotaTarget } from "./api.ts";

/** Kafka's entity types, each paired with its field in {@link QuotaTarget}. */
const types = [
  ["user", "user"],
  ["client-id", "clientId"],
  ["ip", "ip"],
] as const;

/** @param callLimits the timeout and abort signal of the request */
export async function listQuotas(cluster: Cluster, callLimits: CallLimits): Promise<Quota[]> {
  const { quotas } = await cluster.call("describeQuotas", { case: "describeQuotas", value: {} }, callLimits);
  return quotas.map(({ entity, values }) => ({
    ...targetOf(entity),
    limits: Object.fromEntries(values.map(({ key, value }) => [key, Number(value)])),
  }));
}

/** Sets the limits of each change, and removes those that are null.
 * @throws AdminError naming each quota that was refused */
export async function alterQuotas(
  cluster: Cluster,
  changes: readonly QuotaChange[],
  validateOnly: boolean,
  callLimits: CallLimits,
): Promise<void> {
  const remaining = countdown(cluster, callLimits);
  const value = {
    changes: changes.map((change) => {
      const entries = Object.entries(change.limits).filter(([, limit]) => limit !== undefined);
      const set = entries.flatMap(([key, limit]) => (limit === null ? [] : [{ key, value: String(limit) }]));
      return { entity: entityOf(change), set, remove: entries.flatMap(([key, limit]) => (limit === null ? [key] : [])) };
    }),
    validateOnly,
  };
  const { outcomes } = await cluster.call("alterQuotas", { case: "alterQuotas", value }, callLimits);
  const named = outcomes.map((outcome, at) => ({ ...outcome, item: `the quota of ${describeTarget(changes[at] ?? {})}` }));
  // "change" is the verb of the error message.
  requireSuccess("change", named, ({ item }) => item);
  if (validateOnly) return;
  await waitForBrokers(cluster, remaining(), async (atBroker) => {
    const quotas = await listQuotas(cluster, atBroker);
    return changes.every((change) => isApplied(change, quotas));
  });
}

function isApplied(change: QuotaChange, quotas: readonly Quota[]): boolean {
  const quota = quotas.find((one) => types.every(([, key]) => one[key] === change[key]));
  const present = new Map(Object.entries(quota?.limits ?? {}));
  return Object.entries(change.limits).every(([kind, limit]) => limit === undefined || (present.get(kind) ?? null) === limit);
}

/** A null name in the target stands for the default of that entity type, which the request expresses by leaving the name out. */
function entityOf(target: QuotaTarget): pb.QuotaEntity[] {
  return types.flatMap(([type, key]) => {
    const name = target[key];
    return name === undefined ? [] : [{ type, name: name ?? undefined }];
  });
}

function targetOf(entity: readonly pb.QuotaEntity[]): QuotaTarget {
  return Object.fromEntries(
    types.flatMap(([type, key]) => entity.filter((part) => part.type === type).map(({ name }) => [key, name ?? null])),
  );
}

export function describeTarget(target: QuotaTarget): string {
  const parts = entityOf(target).map(({ type, name }) => (name === undefined ? `any ${type}` : `${type} "${name}"`));
  return parts.join(" with ") || "nobody";
}
