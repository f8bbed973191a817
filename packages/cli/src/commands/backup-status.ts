import type { BackupDescription, BackupProblem } from "@ottla/client";
import { escapeControlCharacters } from "@ottla/protocol";
import { Command } from "commander";
import { type ClusterFlags, clusterOptions, type CommandContext, withClient } from "../invocation.ts";
import { showJson } from "../output/show.ts";
import { counted, formatAge, formatBytes, formatCount, isoTime } from "../output/size.ts";
import { alignColumns, table } from "../output/table.ts";

export function backupStatusCommand(context: CommandContext): Command {
  return new Command("status")
    .description("the newest restore point, what is not backed up and why, and the size of the backup")
    .option("--exit-code", "exit with 1 if the backup is off, behind or damaged, or has no restore point yet; for scripts", false)
    .action(async (options: ClusterFlags & { exitCode: boolean }) => {
      const cluster = clusterOptions(options, context);
      await withClient(cluster, async (ottla) => {
        const backup = await ottla.admin().describeBackup({ signal: context.signal });
        if (cluster.json) await showJson(context.terminal, backup);
        else await context.terminal.write(backupStatusText(backup, Date.now()));
        if (options.exitCode && (!backup.enabled || backup.behind || backup.newestPointMs === null)) throw new Error(headlineOf(backup));
      });
    });
}

export function backupStatusText(backup: BackupDescription, nowMs: number): string {
  const { url, intervalMs, retentionMs, lagMs, newestPointMs, oldestPointMs, storedBytes, remoteLogBytes, tieredPartitions } = backup;
  const time = (ms: number | null): string => (ms === null ? "none" : `${isoTime(ms)} (${formatAge(Math.max(0, nowMs - ms))} ago)`);
  if (!backup.enabled)
    return [
      headlineOf(backup),
      ...(newestPointMs === null ? [] : [`Its last restore point is from ${time(newestPointMs)}`]),
      ...backup.problems.map((problem) => escapeControlCharacters(problemText(problem))),
      "To turn it on, start every node with the same remote.storage.url, for example:",
      "  ottla start --remote-storage-url s3://backups/shop",
      "  ottla start --remote-storage-url file:///mnt/backups",
      "",
    ].join("\n");
  const hasNoPoint = backup.behind && newestPointMs === null;
  const facts = alignColumns([
    ["object store", url === "" ? null : url],
    ["not backed up", hasNoPoint ? "everything" : lagMs === 0 ? "nothing" : `the changes of the last ${formatAge(lagMs)}`],
    ["newest point", time(newestPointMs)],
    ["oldest point", time(oldestPointMs)],
    ["last check", time(backup.checkedMs)],
    ["schedule", `every ${formatAge(intervalMs)} if something has changed, kept for ${formatAge(retentionMs)}`],
    ...(hasNoPoint ? [] : [["size", `${formatBytes(storedBytes)} in the store, for ${formatBytes(remoteLogBytes)} of current records`]]),
    ...(tieredPartitions === 0 ? [] : [["tiered", `${formatBytes(backup.tieredBytes)} in ${counted(tieredPartitions, "partition")}`]]),
  ]);
  const warnings = backup.warnings.map((warning) => `Warning: ${escapeControlCharacters(warning)}`);
  return `${[headlineOf(backup), ...facts.map((line) => `  ${line}`), ...warnings].join("\n")}\n${problemTable(backup)}`;
}

/** The lines for `ottla cluster status`, if the backup needs attention. */
export function backupNotice(backup: BackupDescription | undefined): string[] {
  if (backup === undefined) return [];
  const [first] = backup.problems;
  const behind = `${headlineOf(backup)}${first ? ` (${problemText(first)})` : ""}: see ottla backup status`;
  return [...(backup.behind ? [behind] : []), ...backup.warnings].map((line) => `${escapeControlCharacters(line)}\n`);
}

function headlineOf({ enabled, behind, lagMs, newestPointMs, problems, warnings }: BackupDescription): string {
  if (!enabled) return "The backup is off";
  if (problems.some(({ offsets }) => offsets !== null)) return "The backup is damaged";
  if (newestPointMs === null) return behind ? "The backup has no restore point" : "The backup has no restore point yet";
  if (!behind) return warnings.length === 0 ? "The backup is up to date" : "The backup is up to date, but needs attention";
  return lagMs === 0 ? "The backup is blocked" : `The backup is ${formatAge(lagMs)} behind`;
}

function problemText(problem: BackupProblem): string {
  const subject = partitionName(problem) ?? (problem.nodeId === null ? null : `node ${problem.nodeId}`);
  return subject === null ? problem.reason : `${subject}: ${problem.reason}`;
}

function partitionName({ topic, partition }: BackupProblem): string | null {
  return topic === null || partition === null ? topic : `${topic}-${partition}`;
}

function problemTable({ problems, problemCount }: BackupDescription): string {
  if (problems.length === 0) return "";
  const rows = problems.map((problem) => [partitionName(problem), problem.nodeId, problem.reason]);
  const more = problemCount > problems.length ? `and ${formatCount(problemCount - problems.length)} more\n` : "";
  return `\n${table([{ title: "PARTITION" }, { title: "NODE" }, { title: "PROBLEM" }], rows)}${more}`;
}
