import { parseAddress } from "@ottla/metadata";
import { addressQuotaKinds, clientQuotaKinds, type pb, ProtocolError } from "@ottla/protocol";
import { metadataLimits } from "@ottla/settings";
import type { Context } from "../commands/context.ts";
import { outcomeOf } from "../commands/outcome.ts";

const MAX_NAME_LENGTH = 1024;

/** The quotas that each combination of entity types can have. */
const quotaKinds: ReadonlyMap<string, readonly string[]> = new Map<string, readonly string[]>([
  ["user", clientQuotaKinds],
  ["client-id", clientQuotaKinds],
  ["client-id,user", clientQuotaKinds],
  ["ip", addressQuotaKinds],
]);

/** Sets and removes the quotas of users, client ids and addresses. If one change of an entity is invalid, none of its changes is made. */
export function alterQuotas({ entry, config }: Context, { changes, validateOnly }: pb.AlterQuotasCall): pb.AlterQuotasAnswer {
  const limit = metadataLimits(config).quotas;
  return {
    outcomes: changes.map((change) =>
      outcomeOf(() => {
        const { entity } = change;
        const before = entry.state.quotas.get(entity);
        const values = changedValues(checkEntity(entity), before?.values ?? [], change);
        if (before === undefined && values.length > 0 && entry.state.quotas.size >= limit)
          throw new ProtocolError(
            "POLICY_VIOLATION",
            `The cluster allows at most ${limit} quotas: remove some with "ottla quota remove", set a default quota instead, or give the controllers more memory`,
          );
        if (validateOnly) return;
        if (values.length > 0) entry.write({ case: "quota", value: { entity, values } });
        else if (before !== undefined) entry.write({ case: "removeQuota", value: { entity } });
      }),
    ),
  };
}

/** @returns the quotas that the entity can have
 * @throws ProtocolError INVALID_REQUEST */
function checkEntity(entity: readonly pb.QuotaEntity[]): readonly string[] {
  const types = entity.map(({ type }) => type).sort();
  const kinds = quotaKinds.get(types.join(","));
  if (kinds === undefined)
    throw new ProtocolError("INVALID_REQUEST", `Cannot limit "${types.join(" and ")}": a quota is for user, client-id, both, or ip`);
  for (const { type, name } of entity) {
    // An entity without a name is the default for all of its type.
    if (name === undefined) continue;
    if (name === "" || name.length > MAX_NAME_LENGTH)
      throw new ProtocolError("INVALID_REQUEST", `The name of a ${type} must have 1 to ${MAX_NAME_LENGTH} characters, not ${name.length}`);
    if (type === "ip" && parseAddress(name) === null) throw new ProtocolError("INVALID_REQUEST", `"${name}" is not an IP address`);
  }
  return kinds;
}

/** The quota values of an entity after the change is applied. */
function changedValues(allowed: readonly string[], before: readonly pb.QuotaValue[], { set, remove }: pb.QuotaChange): pb.QuotaValue[] {
  const values = new Map(before.map(({ key, value }) => [key, value]));
  for (const key of [...remove, ...set.map((each) => each.key)])
    if (!allowed.includes(key))
      throw new ProtocolError("INVALID_REQUEST", `There is no quota "${key}" for this entity; valid quotas are ${allowed.join(", ")}`);
  for (const key of remove) values.delete(key);
  for (const { key, value } of set) {
    const limit = value.trim() === "" ? Number.NaN : Number(value);
    if (!(limit > 0 && limit < Infinity))
      throw new ProtocolError("INVALID_REQUEST", `The quota ${key} must be a number above 0, not "${value}"`);
    values.set(key, String(limit));
  }
  return [...values].map(([key, value]) => ({ key, value }));
}
