import { BackupError, type VerificationProblem, type PointName, type Verification } from "@ottla/remote";
import { Command, Option } from "commander";
import { pointOption, type SourceFlags, withSourceOptions } from "../backup/source.ts";
import { ExitWithCode, exitCodes } from "../exit-codes.ts";
import type { CommandContext } from "../invocation.ts";
import { ProgressLine } from "../output/progress.ts";
import { showJson } from "../output/show.ts";
import { counted, formatBytes, formatCount, isoTime } from "../output/size.ts";
import { alignColumns } from "../output/table.ts";

/** How often the command starts, if the points expire while it reads them. */
const MAX_ATTEMPTS = 3;

const help = `
It downloads everything that a restore would, and checks the checksums of objects and record batches, that no partition or offset is
missing, and that the manifests describe the batches. It needs no cluster and changes nothing. The exit code is 1 if there is a problem.

Examples:
  ottla backup verify --from s3://backups/shop
  ottla backup verify --from file:///mnt/backups --all`;

export function backupVerifyCommand(context: CommandContext): Command {
  return withSourceOptions(new Command("verify"))
    .description("read the newest restore point back from the object store, and check it")
    .option("--until <time>", "the newest point at or before this time, such as 2026-03-01T02:00Z")
    .addOption(pointOption())
    .addOption(new Option("--all", "every restore point; what they share is read once").default(false).conflicts(["until", "point"]))
    .addHelpText("after", help)
    .action(async (flags: SourceFlags & { all: boolean; json: boolean }) => {
      const { terminal, signal } = context;
      const { verify } = await import("@ottla/remote");
      const { openSource } = await import("../backup/open-source.ts");
      using source = openSource(flags, context);
      const { store, codecs } = source;
      using progress = new ProgressLine(terminal, "Verifying");
      for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
        const { all, newest } = await source.points();
        const points = flags.all ? all : [newest];
        const result = await verify({ store, codecs, points, onRead: (records, bytes) => progress.add(records, bytes) }, signal);
        if (result.points === 0) continue;
        progress.end();
        await (flags.json ? showJson(terminal, result) : terminal.write(report(result, newest)));
        if (result.damagedPoints > 0) throw new ExitWithCode(exitCodes.failed);
        return;
      }
      throw new BackupError(
        "NO_RESTORE_POINT",
        `Cannot verify ${store.url}: its restore points expire before they are read; raise remote.backup.retention.ms`,
      );
    });
}

function report(result: Verification, newest: PointName): string {
  const { points, damagedPoints, expiredPoints, newestIntactMs, bytes, problems, hasMoreProblems } = result;
  const isSingle = points + expiredPoints === 1;
  const [verdict, count] = damagedPoints === 0 ? ["intact", "All"] : ["damaged", `${formatCount(damagedPoints)} of`];
  const subject = isSingle
    ? `The restore point ${isoTime(newest.timeMs)} is`
    : `${count} ${counted(points, "restore point")} ${(damagedPoints || points) === 1 ? "is" : "are"}`;
  return [
    ...problems.flatMap(problemLines),
    ...(hasMoreProblems ? [`Only the first ${formatCount(problems.length)} problems are listed`] : []),
    `${subject} ${verdict} (${formatBytes(bytes)} of records read)`,
    ...(expiredPoints === 0 ? [] : [`Not counted: ${counted(expiredPoints, "point")} that expired meanwhile`]),
    ...(damagedPoints > 0
      ? ["If the cluster still runs, run ottla backup repair: the brokers then upload the missing records again, if they still have them"]
      : []),
    ...(damagedPoints > 0 && isSingle ? ["To find an intact restore point, run this command with --all"] : []),
    ...(damagedPoints > 0 && newestIntactMs !== null ? [`The newest intact restore point is ${isoTime(newestIntactMs)}`] : []),
    "",
  ].join("\n");
}

function problemLines({ object, topic, partition, offsets, reason, points: { count, firstMs, lastMs } }: VerificationProblem): string[] {
  const place =
    topic === null ? "Restore point" : `${topic}-${partition}${offsets === null ? "" : `, offsets ${offsets.first} to ${offsets.last}`}`;
  const affected = count === 1 ? isoTime(firstMs) : `${formatCount(count)}, from ${isoTime(firstMs)} to ${isoTime(lastMs)}`;
  const facts = alignColumns([
    ["object", object],
    ["restore points", affected],
  ]);
  return [`${place}: ${reason}`, ...facts.map((line) => `  ${line}`), ""];
}
