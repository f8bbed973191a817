import type { Admin } from "@ottla/client";
import { ProtocolError } from "@ottla/protocol";
import { Command } from "commander";
import { sum } from "../disk-space/forecast.ts";
import { type ClusterFlags, clusterOptions, type CommandContext, withClient } from "../invocation.ts";
import { printItems } from "../output/show.ts";
import { counted } from "../output/size.ts";

/** A topic whose leaders do not answer must still be deleted soon. */
const COUNT_TIMEOUT_MS = 2_000;

export function deleteCommand(context: CommandContext): Command {
  return new Command("delete")
    .description("delete topics with their records and committed offsets")
    .argument("<names...>")
    .action(async (names: string[], options: ClusterFlags) => {
      const cluster = clusterOptions(options, context);
      await withClient(cluster, async (ottla) => {
        const admin = ottla.admin();
        const counts = cluster.json ? null : await countOffsets(admin, names, context.signal);
        await admin.deleteTopics(names, { signal: context.signal });
        const rows = names.map((name) => ({ name, deleted: true }));
        await printItems(context.terminal, cluster.json, rows, {
          columns: [{ title: "TOPIC" }, { title: "" }],
          row: ({ name }) => [name, `deleted${lossText(counts?.get(name))}`],
        });
      });
    });
}

/** Transaction markers and compaction leave offsets without a record, so the count is an upper bound. */
function lossText(offsets: number | undefined): string {
  if (offsets === undefined) return ", with an unknown number of records";
  return offsets === 0 ? "" : `, with up to ${counted(offsets, "record")}`;
}

/** @returns null if a topic is missing, or a leader does not answer */
async function countOffsets(admin: Admin, names: readonly string[], signal: AbortSignal): Promise<Map<string, number> | null> {
  const limits = { signal, timeoutMs: COUNT_TIMEOUT_MS };
  try {
    const topics = await admin.describeTopics([...new Set(names)], limits);
    const partitions = topics.flatMap(({ name, partitions: all }) => all.map(({ partition }) => ({ topic: name, partition })));
    const totals = async (at: "earliest" | "latest"): Promise<Map<string, number>> => {
      const listed = await admin.listOffsets(
        partitions.map((each) => ({ ...each, at })),
        limits,
      );
      const byTopic = Map.groupBy(listed, ({ topic }) => topic);
      return new Map(Array.from(byTopic, ([topic, rows]) => [topic, sum(rows.map(({ offset }) => offset))]));
    };
    const [starts, ends] = [await totals("earliest"), await totals("latest")];
    return new Map(Array.from(ends, ([topic, end]) => [topic, end - (starts.get(topic) ?? 0)]));
  } catch (error) {
    if (error instanceof ProtocolError) return null;
    throw error;
  }
}
