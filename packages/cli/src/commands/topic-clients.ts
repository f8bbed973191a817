import { topicClientsCaveats } from "@ottla/protocol";
import { Command } from "commander";
import { type ClusterFlags, clusterOptions, type CommandContext, withClient } from "../invocation.ts";
import { printTable, showJson } from "../output/show.ts";
import { formatBytes, isoTime } from "../output/size.ts";

export function clientsCommand(context: CommandContext): Command {
  return new Command("clients")
    .description("who writes to a topic and who reads it")
    .argument("<name>")
    .addHelpText(
      "after",
      "\nRates cover the last 30 to 60 seconds. The user needs the permission Describe on the topic and on the cluster.",
    )
    .action(async (name: string, options: ClusterFlags) => {
      const { terminal, signal } = context;
      const cluster = clusterOptions(options, context);
      const found = await withClient(cluster, (ottla) => ottla.admin().describeTopicClients(name, { signal }));
      if (cluster.json) return await showJson(terminal, found);
      await printTable(terminal, found.clients, {
        columns: [
          ...["ROLE", "USER", "CLIENT ID", "HOST", "GROUP"].map((title) => ({ title })),
          { title: "RECORDS/S", align: "right" },
          { title: "BYTES/S", align: "right" },
          { title: "LAST SEEN" },
        ],
        row: ({ role, user, clientId, host, groups, recordsPerSecond, bytesPerSecond, lastSeenMs }) => [
          role,
          user,
          clientId || null,
          host,
          groups.join(", ") || null,
          recordsPerSecond?.toFixed(1) ?? null,
          bytesPerSecond === null ? null : formatBytes(Math.round(bytesPerSecond)),
          lastSeenMs === null ? null : isoTime(lastSeenMs),
        ],
      });
      for (const caveat of topicClientsCaveats(found, isoTime)) terminal.error(`${caveat}\n`);
    });
}
