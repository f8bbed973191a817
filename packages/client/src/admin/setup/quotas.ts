import { describeTarget } from "../access/quotas.ts";
import { parseQuotaTarget } from "../access/words.ts";
import type { QuotaSetup } from "./api.ts";
import { rejectRepeated } from "./check-shape.ts";
import { type Planning, validate } from "./planning.ts";
import { plainValue, readableValue } from "./values.ts";

export async function planQuotas(planning: Planning, given: readonly QuotaSetup[]): Promise<void> {
  if (given.length === 0) return;
  const quotas = given.map((quota) => ({ ...parseQuotaTarget(quota), limits: quota.limits }));
  const { admin, call } = planning;
  rejectRepeated("quotas", quotas.map(describeTarget));
  const existing = new Map((await admin.listQuotas(call)).map((quota) => [describeTarget(quota), new Map(Object.entries(quota.limits))]));
  for (const { limits, ...target } of quotas) {
    const name = describeTarget(target);
    const present = (kind: string): number | null => existing.get(name)?.get(kind) ?? null;
    const different = Object.entries(limits)
      .map(([kind, limit]) => [kind, limit === null ? null : Number(plainValue(name, kind, limit))] as const)
      .filter(([kind, limit]) => limit !== present(kind));
    if (different.length === 0) continue;
    const change = [{ ...target, limits: Object.fromEntries(different) }];
    await validate(planning, admin.alterQuotas(change, { ...call, validateOnly: true }));
    const shown = (kind: string, limit: number | null): string => readableValue(kind, String(limit ?? "unlimited"));
    const parts = different.map(([kind, limit]) => `${kind} to ${shown(kind, limit)} (was ${shown(kind, present(kind))})`);
    const text = `Change the quota of ${name}: set ${parts.join(", ")}`;
    const keepsAny = [...new Map<string, number | null>([...(existing.get(name) ?? []), ...different]).values()].some(
      (limit) => limit !== null,
    );
    const adds = { quotas: Number(keepsAny) - Number(existing.has(name)) };
    planning.steps.push({ changes: [{ kind: "quota", name, text, risk: null }], adds, run: () => admin.alterQuotas(change, call) });
  }
}
