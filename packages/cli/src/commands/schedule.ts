import { Command } from "commander";
import { noteHiddenTopics } from "../acls/missing-right.ts";
import { repeatedFlags } from "../connection/repeated-flags.ts";
import { commitTime } from "../groups/listed-groups.ts";
import { type ClusterFlags, clusterOptions, type CommandContext, withClient, withClusterOptions } from "../invocation.ts";
import { printItems } from "../output/show.ts";
import { overdueScheduleNotices } from "./cluster-status-text.ts";

const listColumns = `Columns:
  STATE        on-time; overdue: the next tick was due over a minute ago; ended: no tick is left;
               not-started: no process has planned a tick yet; unknown: the schedule's topic cannot be read
  LAST ACTIVE  when a process last worked on the schedule. It keeps advancing while a tick fails, and stops if no process runs`;

export function scheduleCommand(context: CommandContext): Command {
  const { terminal, signal } = context;
  const list = new Command("list")
    .description("the schedules of the cluster with their last and next tick, and whether they are overdue")
    .addHelpText("after", `\n${listColumns}`)
    .action(async (options: ClusterFlags) => {
      const cluster = clusterOptions(options, context);
      await withClient(cluster, async (ottla) => {
        const admin = ottla.admin();
        const schedules = await admin.listSchedules(await admin.describeTopics(undefined, { signal }), { signal });
        await printItems(terminal, cluster.json, schedules, {
          emptyMessage: "There are no schedules",
          columns: ["SCHEDULE", "STATE", "LAST TICK", "NEXT TICK", "LAST ACTIVE"].map((title) => ({ title })),
          row: (one) => [one.name, one.state, ...[one.lastTickMs, one.nextTickMs, one.lastActiveMs].map(commitTime)],
        });
        for (const notice of overdueScheduleNotices(schedules, repeatedFlags(options, cluster))) terminal.error(notice);
        await noteHiddenTopics(admin, context);
        const unread = schedules.flatMap(({ name, error }) => (error === undefined ? [] : `Cannot read schedule ${name}: ${error}`));
        if (unread.length > 0) throw new Error(unread.join("\n"));
      });
    });
  return new Command("schedule").addCommand(withClusterOptions(list));
}
