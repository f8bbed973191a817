import type { Admin, LogDirDescription } from "@ottla/client";
import { ProtocolError } from "@ottla/protocol";
import { Command } from "commander";
import { needsPreferredElection, troubleOf, withUnreadyLeader } from "@ottla/client/internal";
import { noteHiddenTopics, throwIfListIsHidden } from "../acls/missing-right.ts";
import { describedTopics } from "../described-topics.ts";
import { type ClusterFlags, clusterOptions, type CommandContext, withClient } from "../invocation.ts";
import { outdatedReplicaCells, replicaCells, replicaColumns } from "../output/partition-columns.ts";
import { describeReassignment } from "../output/partition-trouble.ts";
import { printItems } from "../output/show.ts";

interface Options extends ClusterFlags {
  unhealthy: boolean;
  moving: boolean;
  away: boolean;
}

export function partitionListCommand(context: CommandContext): Command {
  return new Command("list")
    .description("partitions with their leaders and replicas")
    .argument("[topics...]", "default: all")
    .option("--unhealthy", "only those without a leader, below min.insync.replicas or under-replicated", false)
    .option("--moving", "only those whose replicas are being moved", false)
    .option("--away", "only those that are not led by their preferred replica", false)
    .action(async (names: string[], options: Options) => {
      const cluster = clusterOptions(options, context);
      await withClient(cluster, async (ottla, isOutdated) => {
        const admin = ottla.admin();
        const topics = await describedTopics(ottla, names.length === 0 ? undefined : names, context.signal);
        // ACLs may hide topics from this user. If the list is empty for that reason, the command fails; if it may be incomplete, a note
        // says so.
        if (topics.length === 0) await throwIfListIsHidden(admin, "topic", context.signal);
        else if (names.length === 0) await noteHiddenTopics(admin, context);
        const unready = withUnreadyLeader(topics, options.unhealthy ? await logDirsIfPermitted(admin, context.signal) : []);
        const rows = topics
          .toSorted((one, other) => (one.name < other.name ? -1 : 1))
          .flatMap(({ name: topic, partitions }) =>
            partitions.map((one) => ({
              topic,
              ...one,
              trouble: unready.has(one) ? "offline" : troubleOf(one),
              away: needsPreferredElection(one),
            })),
          )
          .filter((one) => !options.unhealthy || one.trouble !== null)
          .filter((one) => !options.moving || one.adding.length + one.removing.length > 0)
          .filter((one) => !options.away || one.away);
        await printItems(context.terminal, cluster.json, rows, {
          emptyMessage: "No such partitions",
          columns: [{ title: "TOPIC" }, { title: "PARTITION", align: "right" }, ...replicaColumns, { title: "" }],
          row: (one) => [
            one.topic,
            one.partition,
            ...(isOutdated() ? outdatedReplicaCells(one) : replicaCells(one)),
            isOutdated() ? "" : [one.trouble ?? "", describeReassignment(one)].filter((text) => text !== "").join("; "),
          ],
        });
      });
    });
}

/** The list needs no permission on the cluster, and managed services reject this request. */
function logDirsIfPermitted(admin: Admin, signal: AbortSignal): Promise<LogDirDescription[]> {
  return admin.describeLogDirs({ signal }).catch((error: unknown) => {
    if (error instanceof ProtocolError) return [];
    throw error;
  });
}
