import { shellQuote } from "@ottla/protocol";
import { checkTopicName } from "@ottla/settings";
import { missingLines } from "../restore/missing.ts";
import { type RestoredTopic, restoreTopic } from "../restore/restore-topic.ts";
import { openSource } from "../backup/open-source.ts";
import type { SourceFlags } from "../backup/source.ts";
import { UsageError } from "../exit-codes.ts";
import { type ClusterFlags, clusterOptions, type CommandContext, withClient } from "../invocation.ts";
import { showJson } from "../output/show.ts";
import { counted, isoTime } from "../output/size.ts";
import { alignColumns } from "../output/table.ts";

export interface RestoreTopicFlags extends ClusterFlags, SourceFlags {
  readonly topic: string;
  readonly as?: string | undefined;
  readonly acceptLoss: boolean;
}

export async function runRestoreTopic(flags: RestoreTopicFlags, context: CommandContext): Promise<void> {
  const { topic, as } = flags;
  if (as === undefined) throw new UsageError(`--topic needs the name of the new topic, such as --as ${shellQuote(`${topic}-restored`)}`);
  checkTopicName(as);
  const cluster = clusterOptions(flags, context);
  using source = openSource(flags, context);
  // It loads the client, which other commands do without.
  const restored = await withClient(cluster, (ottla) =>
    restoreTopic({ ottla, source, topic, as, hasUntil: (flags.until ?? flags.point) !== undefined, acceptLoss: flags.acceptLoss, context }),
  );
  await (cluster.json ? showJson(context.terminal, restored) : context.terminal.write(report(restored)));
}

function report({
  topic,
  as,
  point,
  resumed,
  partitions,
  replicationFactor,
  records,
  changedConfigs,
  earlierTopicMs,
  missing,
}: RestoredTopic): string {
  const changes = changedConfigs.map(({ name, was, value, reason }) => [
    `${name}=${value ?? "(default)"}`,
    `was ${was ?? "the default"}`,
    reason,
  ]);
  return [
    `${resumed ? "Finished restoring" : "Restored"} ${topic} as ${as} from the restore point ${isoTime(point.timeMs)}`,
    `${counted(records, "record")} in ${counted(partitions, "partition")}, replication factor ${replicationFactor}`,
    "Offsets are renumbered from 0 in each partition, and no group's offsets are restored",
    ...missingLines(missing),
    ...(changes.length === 0 ? [] : [`Changed settings (ottla topic alter ${as} --set NAME=VALUE sets them):`]),
    ...alignColumns(changes).map((line) => `  ${line}`),
    ...(earlierTopicMs === null
      ? []
      : [
          `Note: an earlier topic named ${topic} was deleted before this one was created. To restore that one, use --until ${isoTime(earlierTopicMs)}`,
        ]),
    "",
  ].join("\n");
}
