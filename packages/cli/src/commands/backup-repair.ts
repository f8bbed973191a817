import { setTimeout as sleep } from "node:timers/promises";
import type { Admin, BackupDescription } from "@ottla/client";
import { escapeControlCharacters } from "@ottla/protocol";
import { BackupError } from "@ottla/remote";
import { Command } from "commander";
import { ExitWithCode, exitCodes, UsageError } from "../exit-codes.ts";
import { type ClusterFlags, clusterOptions, type CommandContext, withClient } from "../invocation.ts";
import { parseWholeNumber } from "../option-values.ts";
import { showJson } from "../output/show.ts";
import { backupStatusText } from "./backup-status.ts";

const POLL_MS = 250;

interface RepairFlags extends ClusterFlags {
  readonly acceptLoss: boolean;
  readonly topic?: string;
  readonly partition?: string;
}

const repairHelp = `
The active controller downloads everything that the partitions have in the store, and the leaders upload again what is missing or damaged.
The command waits for that, and exits with 1 if something is still missing. Ctrl-C ends only the wait.

--accept-loss gives up the offsets of a topic that ottla backup status lists as lost. Consumers then skip them. Records that turn out to be
in the store or on the leader's disk are kept. But a partition that has lost all its replicas does not wait for a store that keeps failing.

Examples:
  ottla backup repair
  ottla backup repair --accept-loss --topic clicks`;

const takeOverHelp = `
When a copy of a cluster's data directories is started with the same remote.storage.url, neither of the two deletes anything in the store,
and at most one writes there. Stop the other, and run this against the cluster that is to keep the store. The other's restore points expire
after remote.backup.retention.ms, and the records of its tiered topics may then become unreadable.`;

export function backupRepairCommand(context: CommandContext): Command {
  return new Command("repair")
    .description("check all that the partitions have in the store now, and upload again what the brokers still have")
    .option("--accept-loss", "give up the records of --topic that neither the store nor the leader has", false)
    .option("--topic <name>", "the topic for --accept-loss")
    .option("--partition <number>", "only this partition of the topic")
    .addHelpText("after", repairHelp)
    .action(async (flags: RepairFlags) => {
      const { acceptLoss, topic } = flags;
      if (acceptLoss && topic === undefined) throw new UsageError("--accept-loss needs --topic; ottla backup status lists what is missing");
      if (!acceptLoss && (topic ?? flags.partition) !== undefined) throw new UsageError("--topic and --partition need --accept-loss");
      const partition = flags.partition === undefined ? undefined : parseWholeNumber("--partition", flags.partition, 0, 2 ** 31 - 1);
      await (topic === undefined ? repair(flags, context) : acceptLossOf({ topic, partition }, flags, context));
    });
}

export function backupTakeOverCommand(context: CommandContext): Command {
  return new Command("take-over")
    .description("make this cluster the owner of an object store that a copy of it has used too")
    .option("--accept-loss", "also if the store has records that only the copy has uploaded", false)
    .addHelpText("after", takeOverHelp)
    .action((flags: Pick<RepairFlags, "acceptLoss"> & ClusterFlags) =>
      withClient(clusterOptions(flags, context), async (ottla) => {
        await ottla.admin().takeOverBackup({ acceptLoss: flags.acceptLoss, signal: context.signal });
        await showOutcome(ottla.admin(), flags, context);
      }),
    );
}

function repair(flags: ClusterFlags, context: CommandContext): Promise<void> {
  const { signal } = context;
  return withClient(clusterOptions(flags, context), async (ottla) => {
    const admin = ottla.admin();
    const before = await admin.describeBackup({ signal });
    await admin.repairBackup({ signal });
    const { verifiedMs } = await showOutcome(admin, flags, context);
    if (verifiedMs === null || verifiedMs === before.verifiedMs)
      throw new BackupError(
        "INTERRUPTED",
        "Not all objects were checked, because the store failed or another controller became active; run the command again",
      );
  });
}

function acceptLossOf(place: Parameters<Admin["acceptBackupLoss"]>[0], flags: ClusterFlags, context: CommandContext): Promise<void> {
  return withClient(clusterOptions(flags, context), async (ottla) => {
    const givenUp = await ottla.admin().acceptBackupLoss(place, { signal: context.signal });
    const lines = givenUp.map(({ topic, partition, reason }) => `${topic}-${partition}: ${reason}`);
    if (lines.length === 0) lines.push(`No offsets of ${place.topic} are listed as lost, so nothing was given up`);
    if (!flags.json) await context.terminal.write(lines.map((line) => `${escapeControlCharacters(line)}\n`).join(""));
    await showOutcome(ottla.admin(), flags, context, { givenUp });
  });
}

/** Prints the status once the work has ended.
 * @param more what the JSON output has besides the status
 * @throws ExitWithCode if the backup has problems */
async function showOutcome(
  admin: Admin,
  { json }: ClusterFlags,
  { terminal, signal }: CommandContext,
  more = {},
): Promise<BackupDescription> {
  let backup = await admin.describeBackup({ signal });
  if (backup.working && !json) terminal.error("Waiting for the cluster; ottla backup status shows the progress\n");
  while (backup.working) {
    await sleep(POLL_MS, undefined, { signal });
    backup = await admin.describeBackup({ signal });
  }
  await (json ? showJson(terminal, { ...backup, ...more }) : terminal.write(backupStatusText(backup, Date.now())));
  if (backup.problemCount > 0) throw new ExitWithCode(exitCodes.failed);
  return backup;
}
