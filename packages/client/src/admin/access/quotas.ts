import type { pb } from "@ottla/protocol";
import type { CallLimits, Cluster } from "../../connection/cluster.ts";
import { olderBrokerCannot, requireSuccess } from "../results.ts";
import type { Quota, QuotaChange, QuotaTarget } from "./api.ts";

/** Kafka's entity types, each paired with its field in {@link QuotaTarget}. */
const types = [
  ["user", "user"],
  ["client-id", "clientId"],
  ["ip", "ip"],
] as const;

export async function listQuotas(cluster: Cluster, limits: CallLimits): Promise<Quota[]> {
  const { quotas } = await cluster
    .call("describeQuotas", { case: "describeQuotas", value: {} }, limits)
    .catch(olderBrokerCannot("store quotas"));
  return quotas.map(({ entity, values }) => ({
    ...targetOf(entity),
    limits: Object.fromEntries(values.map(({ key, value }) => [key, Number(value)])),
  }));
}

/** @throws AdminError naming each quota that was refused */
export async function alterQuotas(
  cluster: Cluster,
  changes: readonly QuotaChange[],
  validateOnly: boolean,
  limits: CallLimits,
): Promise<void> {
  const value = {
    changes: changes.map((change) => {
      const entries = Object.entries(change.limits).filter(([, limit]) => limit !== undefined);
      const set = entries.flatMap(([key, limit]) => (limit === null ? [] : [{ key, value: String(limit) }]));
      return { entity: entityOf(change), set, remove: entries.flatMap(([key, limit]) => (limit === null ? [key] : [])) };
    }),
    validateOnly,
  };
  const { outcomes } = await cluster.call("alterQuotas", { case: "alterQuotas", value }, limits).catch(olderBrokerCannot("store quotas"));
  const named = outcomes.map((outcome, at) => ({ ...outcome, item: `the quota of ${describe(value.changes[at]?.entity ?? [])}` }));
  requireSuccess("change", named, ({ item }) => item);
}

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

function describe(entity: readonly pb.QuotaEntity[]): string {
  return entity.map(({ type, name }) => (name === undefined ? `any ${type}` : `${type} "${name}"`)).join(" with ") || "nobody";
}
