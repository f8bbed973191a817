// A dry run counts only its own change against a limit of the cluster, so the changes of a set-up may exceed the limit together.
import { callLimits } from "../call-options.ts";
import { nullIfRejected } from "../configs/estimate-deletion.ts";
import type { Planning } from "./planning.ts";

const ITEMS = { partitions: "partitions", acls: "ACLs", quotas: "quotas", group_settings: "groups with settings" };

/** How many partitions, ACLs and so on a step adds, by the name of the cluster's limit on them. Negative if the step removes some. */
export type Growth = Readonly<Partial<Record<keyof typeof ITEMS, number>>>;

export async function checkLimits({ cluster, call, steps, problems }: Planning): Promise<void> {
  if (!cluster.isOttla || steps.every(({ adds }) => adds === undefined)) return;
  const limits = { ...callLimits(call), native: true };
  // The owner of a few topics may lack the permission to describe the cluster.
  const answer = await cluster.call("describeQuorum", { case: "describeQuorum", value: {} }, limits).catch(nullIfRejected);
  for (const [name, items] of Object.entries(ITEMS) as [keyof Growth, string][]) {
    const usage = answer?.limits.find((each) => each.name === name);
    if (usage === undefined) continue;
    let count = usage.used;
    let peak = 0;
    for (const { adds } of steps) {
      const added = adds?.[name] ?? 0;
      count += added;
      if (added > 0) peak = Math.max(peak, count);
    }
    if (peak > usage.limit)
      problems.push(
        `The cluster has ${usage.used} ${items} and would need room for ${peak}, but its limit is ${usage.limit}. Remove some first, or give the controllers more memory`,
      );
  }
}
