import { Command } from "commander";
import { confirmDeletion, EXECUTE_HELP } from "../confirm-deletion.ts";
import { repeatedFlags } from "../connection/repeated-flags.ts";
import { retentionNotice } from "../disk-space/retention-notice.ts";
import { UsageError } from "../exit-codes.ts";
import { type ClusterFlags, clusterOptions, type CommandContext, requireGrpc, withClient } from "../invocation.ts";
import { collectRepeated, parseKeyValues, settingChanges, parseWholeNumber } from "../option-values.ts";
import { replicationRate } from "../records/rate.ts";
import { describeTopics } from "./topic-describe.ts";

export function alterCommand(context: CommandContext): Command {
  return new Command("alter")
    .description("add partitions, change the replication factor or settings")
    .argument("<name>")
    .option("-p, --partitions <total>", "the new total number")
    .option(
      "--force",
      "add partitions or set retention.ms even if that reorders or deletes waiting jobs, ends a stream application, or leaves stale values in a compacted topic",
      false,
    )
    .option("-r, --replication-factor <count>", "the new number of replicas of each partition; changed without interrupting clients")
    .option("--rate <bytes>", "with --replication-factor: bytes a second that a leader sends to each new replica, such as 20MiB")
    .option("-s, --set <name=value>", "a setting, such as retention.ms=7d or retention.bytes=10GB; may be repeated", collectRepeated, [])
    .option("-d, --delete <name>", "reset a setting to its default, may be repeated", collectRepeated, [])
    .option("--append <name=value>", "add to a list setting", collectRepeated, [])
    .option("--subtract <name=value>", "remove from a list setting", collectRepeated, [])
    .option("--execute", EXECUTE_HELP, false)
    .option("--validate-only", "check, change nothing; also shows what a lower retention would delete and free", false)
    .action(
      async (
        name: string,
        options: ClusterFlags & {
          partitions?: string;
          force: boolean;
          replicationFactor?: string;
          rate?: string;
          set: string[];
          delete: string[];
          append: string[];
          subtract: string[];
          execute: boolean;
          validateOnly: boolean;
        },
      ) => {
        const cluster = clusterOptions(options, context);
        const request = { validateOnly: options.validateOnly, signal: context.signal };
        const changes = {
          resource: { topic: name },
          set: settingChanges(options.set, options.delete),
          append: Object.fromEntries(parseKeyValues("--append", options.append)),
          subtract: Object.fromEntries(parseKeyValues("--subtract", options.subtract)),
        };
        const changesSettings = [changes.set, changes.append, changes.subtract].some((part) => Object.keys(part).length > 0);
        if (options.partitions === undefined && options.replicationFactor === undefined && !changesSettings)
          throw new UsageError(
            `Nothing to alter in ${name}; give --partitions, --replication-factor, --set, --delete, --append or --subtract`,
          );
        const factor =
          options.replicationFactor === undefined ? null : parseWholeNumber("--replication-factor", options.replicationFactor, 1, 1000);
        if (factor === null && options.rate !== undefined) throw new UsageError("--rate goes together with --replication-factor");
        if (options.force && options.partitions === undefined && typeof changes.set["retention.ms"] !== "string")
          throw new UsageError("--force goes together with --partitions or --set retention.ms");
        const rate = replicationRate(options.rate);
        await withClient(cluster, async (ottla) => {
          if (factor !== null) await requireGrpc(ottla, "--replication-factor of ottla topic alter");
          const admin = ottla.admin();
          const notice = await retentionNotice(ottla, { topic: name, connectionFlags: repeatedFlags(options, cluster) }, changes, {
            force: options.force,
            signal: context.signal,
          });
          // With retention.ms, --force is the consent to a deletion.
          const execute = options.execute || (options.force && options.partitions === undefined);
          if (changesSettings) await confirmDeletion(admin, changes, { validateOnly: options.validateOnly, execute }, context);
          if (options.partitions !== undefined)
            await admin.createPartitions(name, parseWholeNumber("--partitions", options.partitions, 1), {
              ...request,
              force: options.force,
            });
          if (changesSettings) await admin.alterConfigs([changes], request);
          if (factor !== null) await admin.alterReplicationFactor(name, factor, { ...request, ...rate });
          await describeTopics(ottla, [name], cluster.json, context);
          for (const line of notice) context.terminal.error(`${line}\n`);
          if (options.validateOnly) context.terminal.error("The change is valid. Nothing was changed, because of --validate-only\n");
        });
      },
    );
}
