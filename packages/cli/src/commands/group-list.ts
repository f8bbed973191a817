import type { PartitionLag } from "@ottla/client";
import { escapeControlCharacters } from "@ottla/protocol";
import { Command } from "commander";
import { throwIfListIsHidden } from "../acls/missing-right.ts";
import { commitTime, listGroups, withoutClutter, withoutUnknownGroups } from "../groups/listed-groups.ts";
import { type ClusterFlags, clusterOptions, type CommandContext, withClient } from "../invocation.ts";
import { printItems } from "../output/show.ts";

/** The most groups in one lag request. Without `--behind` only one such request is sent, so further groups are listed without their lag. */
const GROUPS_AT_ONCE = 1_000;

/** The lag is shown for this many share groups at most, because each one needs separate requests. */
const SHARE_GROUPS_MAX = 100;

interface Options extends ClusterFlags {
  behind: boolean;
  all: boolean;
}

export function listCommand(context: CommandContext): Command {
  return new Command("list")
    .description("the groups of the cluster with their state, members and lag")
    .option("--behind", "only groups that have records to read, the largest lag first", false)
    .option("--all", "also the groups that have been unused for offsets.retention.minutes, however many there are", false)
    .action(async (options: Options) => {
      const cluster = clusterOptions(options, context);
      await withClient(cluster, async (ottla) => {
        const admin = ottla.admin();
        const all = (await listGroups(admin, context.signal)).toSorted((one, other) => (one.group < other.group ? -1 : 1));
        if (all.length === 0) await throwIfListIsHidden(admin, "group", context.signal);
        const groups = options.all ? all : withoutClutter(all, context.terminal);
        // Members can have a lag before their first commit.
        const reading = groups.flatMap(({ group, partitions, members, type }) =>
          type !== "share" && (partitions || members) ? group : [],
        );
        const measured = options.behind ? reading : reading.slice(0, GROUPS_AT_ONCE);
        if (measured.length < reading.length)
          context.terminal.error(
            `There are ${reading.length} groups; only the first ${measured.length} have their lag here (--behind looks at all)\n`,
          );
        const lags = new Map<string, number>();
        // `ages: false` leaves out the lag in time, which costs a read for each partition.
        const lagOf = (some: readonly string[]): Promise<PartitionLag[]> => admin.groupLag(some, { ages: false, signal: context.signal });
        const hinted = new Set<string>();
        for (let from = 0; from < measured.length; from += GROUPS_AT_ONCE) {
          const partitions = await withoutUnknownGroups(measured.slice(from, from + GROUPS_AT_ONCE), lagOf);
          addTotals(lags, partitions);
          for (const { group, hint } of partitions) if (hint !== undefined) hinted.add(group);
        }
        if (hinted.size > 0) context.terminal.error(hintAbout([...hinted]));
        const shareGroups = groups.filter(({ type }) => type === "share").map(({ group }) => group);
        const hasProgress = (await ottla.protocol()) === "grpc";
        const progress = hasProgress ? await admin.shareProgress(shareGroups.slice(0, SHARE_GROUPS_MAX), { signal: context.signal }) : [];
        // The lag of a share group is what it has not finished (`left`).
        for (const { group, left } of progress) if (left !== null) lags.set(group, (lags.get(group) ?? 0) + left);
        const rows = groups.map((group) => ({ ...group, lag: lags.get(group.group) ?? null }));
        const behind = rows.filter(({ lag }) => lag !== null && lag > 0).sort((one, other) => (other.lag ?? 0) - (one.lag ?? 0));
        await printItems(context.terminal, cluster.json, options.behind ? behind : rows, {
          emptyMessage: options.behind ? "No group has anything left to read" : `There are no ${all.length > 0 ? "other " : ""}groups`,
          columns: [
            { title: "GROUP" },
            { title: "STATE" },
            { title: "MEMBERS", align: "right" },
            { title: "PARTITIONS", align: "right" },
            { title: "LAG", align: "right" },
            { title: "LAST COMMIT" },
          ],
          row: ({ group, state, members, partitions, lag, lastCommitMs }) => [
            group,
            state,
            members,
            partitions,
            lag,
            commitTime(lastCommitMs),
          ],
        });
      });
    });
}

function hintAbout([first = "", ...others]: readonly string[]): string {
  const groups = `group ${escapeControlCharacters(first)}${others.length === 0 ? "" : ` and ${others.length} more`}`;
  return `Hint: the lag of ${groups} may include records that no consumer is meant to read; "ottla group describe" says why\n`;
}

/** Adds up the lag of each group over all partitions; partitions whose lag is unknown are left out. */
function addTotals(sums: Map<string, number>, rows: readonly PartitionLag[]): void {
  for (const { group, lag } of rows) if (lag !== null) sums.set(group, (sums.get(group) ?? 0) + lag);
}
