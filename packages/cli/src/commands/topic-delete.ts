import type { Admin } from "@ottla/client";
import { forEachConcurrently } from "@ottla/host";
import { escapeControlCharacters, ProtocolError, recentClientLines, topicClientsCaveats } from "@ottla/protocol";
import { Command } from "commander";
import { sum } from "../disk-space/forecast.ts";
import { type ClusterFlags, clusterOptions, type CommandContext, withClient } from "../invocation.ts";
import { printItems } from "../output/show.ts";
import { counted, isoTime } from "../output/size.ts";
import { isYes } from "../terminal.ts";

/** A topic whose leaders do not answer must still be deleted soon. */
const COUNT_TIMEOUT_MS = 2_000;
const TOPICS_AT_ONCE = 16;

export function deleteCommand(context: CommandContext): Command {
  return new Command("delete")
    .description("delete topics with their records and committed offsets")
    .argument("<names...>")
    .option("--execute", "do not ask, and do not name the topics' recent clients", false)
    .action(async (names: string[], options: ClusterFlags & { execute: boolean }) => {
      const cluster = clusterOptions(options, context);
      await withClient(cluster, async (ottla) => {
        const admin = ottla.admin();
        const confirmed = options.execute ? names : await confirm(admin, names, context);
        const counts = cluster.json ? null : await countOffsets(admin, names, context.signal);
        await admin.deleteTopics(confirmed, { signal: context.signal });
        const rows = names.map((name) => ({ name, deleted: true }));
        await printItems(context.terminal, cluster.json, rows, {
          columns: [{ title: "TOPIC" }, { title: "" }],
          row: ({ name }) => [name, `deleted${lossText(counts?.get(name))}`],
        });
      });
    });
}

/** Names the recent clients of the topics, and asks if there is a terminal.
 * @returns the topics with their ids, so that one that is created again meanwhile is not deleted */
async function confirm(
  admin: Admin,
  names: readonly string[],
  { terminal, signal }: CommandContext,
): Promise<(string | { name: string; id: string })[]> {
  const { ask } = terminal;
  const shown: (string | { name: string; id: string })[] = [];
  const texts: string[] = [];
  await forEachConcurrently([...names.entries()], TOPICS_AT_ONCE, async ([at, name]) => {
    try {
      const found = await admin.describeTopicClients(name, { signal, timeoutMs: COUNT_TIMEOUT_MS });
      const lines = [...recentClientLines(found, isoTime), ...topicClientsCaveats(found, isoTime)];
      shown[at] = { name, id: found.topicId };
      if (ask !== undefined || found.clients.length > 0) texts[at] = `Clients of ${name}:\n${lines.map((line) => `  ${line}\n`).join("")}`;
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      if (ask !== undefined && error.error === "UNKNOWN_TOPIC_OR_PARTITION") throw error;
      shown[at] = name;
      if (ask !== undefined) texts[at] = `${escapeControlCharacters(`The clients of ${name} are unknown: ${error.message}`)}\n`;
    }
  });
  terminal.error(texts.join(""));
  if (ask === undefined) return [...names];
  if (!isYes(await ask(`Deleted records cannot be brought back. Delete ${counted(names.length, "topic")}? [y/N] `, signal)))
    throw new Error("Nothing was deleted");
  return shown;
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
