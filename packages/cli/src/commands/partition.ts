import { setTimeout as sleep } from "node:timers/promises";
import type { Admin, Ottla, TopicPartition } from "@ottla/client";
import { Command } from "commander";
import { repairPartition } from "../damage/repair-partition.ts";
import { describedTopics } from "../described-topics.ts";
import { UsageError } from "../exit-codes.ts";
import {
  type ClusterFlags,
  type ClusterOptions,
  clusterOptions,
  type CommandContext,
  requireGrpc,
  withClient,
  withClusterOptions,
} from "../invocation.ts";
import { parseWholeNumber } from "../option-values.ts";
import { describeReassignment } from "../output/partition-trouble.ts";
import { printItems } from "../output/show.ts";
import { WaitingLine } from "../output/waiting-line.ts";
import { replicationRate } from "../records/rate.ts";
import { partitionListCommand } from "./partition-list.ts";

const POLL_INTERVAL_MS = 500;

export function partitionCommand(context: CommandContext): Command {
  const command = new Command("partition");
  for (const make of [partitionListCommand, reassignCommand, repairCommand, electCommand])
    command.addCommand(withClusterOptions(make(context)));
  return command;
}

function reassignCommand(context: CommandContext): Command {
  return new Command("reassign")
    .description("move a partition to other brokers without interrupting clients")
    .argument("<topic>")
    .argument("<partition>")
    .option("--to <ids>", "the brokers for its replicas, the preferred leader first, such as 3,1,2")
    .option("--rate <bytes>", "bytes a second that the leader sends to each new replica, such as 20MiB; default: no limit")
    .option("--wait", "wait until the new replicas are in sync and the old ones are removed", false)
    .option("--cancel", "cancel the move and return to the previous replicas", false)
    .action(
      async (
        topic: string,
        partitionText: string,
        options: ClusterFlags & { to?: string; rate?: string; wait: boolean; cancel: boolean },
      ) => {
        const cluster = clusterOptions(options, context);
        const partition = parseWholeNumber("PARTITION", partitionText, 0);
        if (options.cancel === (options.to !== undefined))
          throw new UsageError("Give either the new replicas with --to 1,2,3 (broker ids, the preferred leader first) or --cancel");
        const replicas = options.to === undefined ? undefined : parseBrokerIds("--to", options.to);
        const { signal } = context;
        await withClient(cluster, async (ottla) => {
          if (options.rate !== undefined) await requireGrpc(ottla, "--rate of ottla partition reassign");
          const admin = ottla.admin();
          if (replicas === undefined) await admin.cancelReassignments([{ topic, partition }], { signal });
          else await admin.reassignPartitions([{ topic, partition, replicas }], { signal, ...replicationRate(options.rate) });
          if (options.wait) await waitUntilMoved(admin, { topic, partition }, context);
          await printReplicas(ottla, { topic, partition }, cluster);
        });
      },
    );
}

function repairCommand(context: CommandContext): Command {
  return new Command("repair")
    .description("replace the damaged replicas of a partition by copying a repaired replica; ottla cluster status prints this command")
    .argument("<topic>")
    .argument("<partition>")
    .requiredOption(
      "--replicas <ids>",
      "all brokers that have a replica of the partition, damaged or not, the preferred leader first, such as 3,1,2",
    )
    .option("--rate <bytes>", "bytes a second that the leader sends to each new replica, such as 20MiB; default: no limit")
    .option(
      "--accept-loss",
      "replace a damaged replica even if it may have intact records that you gave up on the repaired replica with ottla recover",
      false,
    )
    .action(
      async (topic: string, partitionText: string, options: ClusterFlags & { replicas: string; rate?: string; acceptLoss: boolean }) => {
        const cluster = clusterOptions(options, context);
        const partition = parseWholeNumber("PARTITION", partitionText, 0);
        const replicas = parseBrokerIds("--replicas", options.replicas);
        if (new Set(replicas).size < replicas.length) throw new UsageError(`--replicas names a broker twice: ${options.replicas}`);
        const rate = replicationRate(options.rate);
        await withClient(cluster, async (ottla) => {
          await requireGrpc(ottla, "ottla partition repair");
          await repairPartition(ottla.admin(), { topic, partition, replicas, acceptLoss: options.acceptLoss, ...rate }, context);
          await printReplicas(ottla, { topic, partition }, cluster);
        });
      },
    );
}

function parseBrokerIds(flag: string, text: string): number[] {
  return text.split(",").map((id) => parseWholeNumber(flag, id.trim(), 0));
}

async function printReplicas(ottla: Ottla, { topic, partition }: TopicPartition, { context, json }: ClusterOptions): Promise<void> {
  const [described] = await describedTopics(ottla, [topic], context.signal);
  const currentState = (described?.partitions ?? []).filter((each) => each.partition === partition);
  await printItems(context.terminal, json, currentState, {
    columns: [{ title: "TOPIC" }, { title: "PARTITION", align: "right" }, { title: "REPLICAS" }, { title: "IN SYNC" }, { title: "" }],
    row: (one) => [topic, one.partition, one.replicas.join(","), one.inSyncReplicas.join(","), describeReassignment(one)],
  });
}

type ElectFlags = ClusterFlags & { all: boolean; unclean: boolean; broker?: string };

function electCommand(context: CommandContext): Command {
  return new Command("elect-leader")
    .description("make the preferred replica the leader, or with --unclean any remaining replica")
    .argument("[topic]")
    .argument("[partition]")
    .option("--all", "every partition whose preferred replica does not lead; with --unclean every partition without a leader", false)
    .option("--unclean", "elect a replica that is not in sync where no other can lead: acknowledged records may be lost", false)
    .option("--broker <id>", "with --unclean: elect this replica even if another leads; the others drop the records that it lacks")
    .action(async (topic: string | undefined, partitionText: string | undefined, options: ElectFlags) => {
      const cluster = clusterOptions(options, context);
      if (options.all === (topic !== undefined)) throw new UsageError("Give either TOPIC PARTITION or --all");
      if (options.unclean && topic !== undefined && partitionText === undefined)
        throw new UsageError("--unclean may lose records: give TOPIC PARTITION for one partition, or --all for every one without a leader");
      if (options.broker !== undefined && (options.all || !options.unclean))
        throw new UsageError("--broker may lose records: give it with TOPIC PARTITION and --unclean");
      const choice = options.broker === undefined ? {} : { broker: parseWholeNumber("--broker", options.broker, 0) };
      const { signal, terminal } = context;
      await withClient(cluster, async (ottla) => {
        const admin = ottla.admin();
        // An empty list means all partitions.
        const wanted = topic === undefined ? [] : await partitionsOf(admin, topic, partitionText, signal);
        const elected = await admin.electLeaders(wanted, { unclean: options.unclean, ...choice, signal });
        await printItems(terminal, cluster.json, elected, {
          emptyMessage: options.unclean ? "Every partition has a leader" : "Every partition has its preferred leader",
          columns: [{ title: "TOPIC" }, { title: "PARTITION", align: "right" }, { title: "" }],
          row: (one) => [one.topic, one.partition, one.failure ?? (one.changed ? "elected" : "has this leader already")],
        });
      });
    });
}

/** The partition that the command line names, or all partitions of the topic if it names none. */
async function partitionsOf(
  admin: Admin,
  topic: string,
  partitionText: string | undefined,
  signal: AbortSignal,
): Promise<TopicPartition[]> {
  if (partitionText !== undefined) return [{ topic, partition: parseWholeNumber("PARTITION", partitionText, 0) }];
  const [described] = await admin.describeTopics([topic], { signal });
  return (described?.partitions ?? []).map(({ partition }) => ({ topic, partition }));
}

async function waitUntilMoved(admin: Admin, { topic, partition }: TopicPartition, { terminal, signal }: CommandContext): Promise<void> {
  using line = new WaitingLine(terminal);
  for (;;) {
    const [reassignment] = (await admin.listReassignments({ signal })).filter(
      (each) => each.topic === topic && each.partition === partition,
    );
    if (reassignment === undefined) return;
    const notLive = reassignment.waitingFor.length > 0 ? `; not live: ${reassignment.waitingFor.join(",")}` : "";
    const obstacles = [notLive, ...reassignment.hindered.map(({ nodeId, why }) => `; broker ${nodeId} is held up: ${why}`)].join("");
    line.show(`Moving ${topic}-${partition}: waiting for ${reassignment.adding.join(",") || "the former replicas to go"}${obstacles}`);
    await sleep(POLL_INTERVAL_MS, undefined, { signal });
  }
}
