import type { ClusterChange } from "@ottla/client";
import { escapeControlCharacters } from "@ottla/protocol";
import { Command } from "commander";
import { explainingControllerOutage } from "../controller-outage.ts";
import { type ClusterFlags, clusterOptions, type CommandContext, withClient } from "../invocation.ts";
import { parseWholeNumber } from "../option-values.ts";
import { showJson } from "../output/show.ts";

interface Options extends ClusterFlags {
  topic?: string;
  limit: string;
}

export function clusterChangesCommand(context: CommandContext): Command {
  return new Command("changes")
    .description("who changed topics, settings, users, ACLs, quotas, schemas or offsets, and who was denied")
    .option("--topic <name>", "only what concerns this topic, even if it was deleted")
    .option("-n, --limit <count>", "the number of changes, the newest ones", "50")
    .action(async ({ topic = "", ...options }: Options) => {
      const { terminal, signal } = context;
      const cluster = clusterOptions(options, context);
      const limit = parseWholeNumber("--limit", options.limit, 1, 10_000);
      await withClient(cluster, async (ottla) => {
        // One more than the limit shows whether there are older ones.
        const found = await explainingControllerOutage(ottla, cluster, () =>
          ottla.admin().describeChanges({ topic, limit: limit + 1, signal }),
        );
        const changes = found.slice(-limit);
        if (cluster.json) return showJson(terminal, changes);
        if (found.length === 0) return terminal.error("The history has no such changes that you may see\n");
        if (found.length > limit) terminal.error(`These are the newest ${limit} changes; --limit shows more\n`);
        await terminal.write(changes.map((change) => `${escapeControlCharacters(line(change))}\n`).join(""));
      });
    });
}

function line({ timeMs, user, clientId, host, denied, resourceType, resource, topic, item, before, after }: ClusterChange): string {
  const who = user === "" ? "" : `${user} (${clientId || "no client id"} at ${host})  `;
  const start = `${new Date(timeMs).toISOString()}  ${who}${denied ? "DENIED " : ""}`;
  const about = `${resourceType} ${resource}`.trim() + (resourceType === "group" && topic !== null ? ` in ${topic}` : "");
  if (item === "not listed") return `${start}${resource === "" ? "" : `${about}: `}not listed: ${after}`;
  const values = denied ? (after ?? "") : `${before ?? "(none)"} -> ${after ?? "(none)"}`;
  return `${start}${about}: ${item}  ${values}`.trimEnd();
}
