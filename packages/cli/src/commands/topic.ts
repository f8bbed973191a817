import type { Admin, CreatedTopic, Protocol } from "@ottla/client";
import { Command } from "commander";
import { throwIfListIsHidden } from "../acls/missing-right.ts";
import { describedTopics } from "../described-topics.ts";
import { type TopicSize, withSizes } from "../disk-space/topic-sizes.ts";
import { type ClusterFlags, clusterOptions, type CommandContext, withClient, withClusterOptions } from "../invocation.ts";
import { parseSettings, collectRepeated, parseWholeNumber } from "../option-values.ts";
import { printItems } from "../output/show.ts";
import { formatBytes } from "../output/size.ts";
import { WaitingLine } from "../output/waiting-line.ts";
import { alterCommand } from "./topic-alter.ts";
import { clientsCommand } from "./topic-clients.ts";
import { deleteCommand } from "./topic-delete.ts";
import { describeColumns, describeTopics } from "./topic-describe.ts";
import { sendBackCommand } from "./topic-send-back.ts";
import { trimCommand } from "./topic-trim.ts";

/** When to tell the user why the creation of topics is slow. It takes longer than this only when the controllers wait for a broker. */
const explainAfterMs = 1_000;

export function topicCommand(context: CommandContext): Command {
  const command = new Command("topic");
  for (const make of [
    createCommand,
    listCommand,
    describeCommand,
    clientsCommand,
    alterCommand,
    deleteCommand,
    trimCommand,
    sendBackCommand,
  ])
    command.addCommand(withClusterOptions(make(context)));
  return command;
}

function createCommand(context: CommandContext): Command {
  return new Command("create")
    .description("create topics")
    .argument("<names...>")
    .option("-p, --partitions <count>", "default: num.partitions of the cluster")
    .option("-r, --replication-factor <count>", "default: that of the cluster; on Ottla as many as there are brokers, at most three")
    .option("-c, --config <name=value>", "a topic setting, such as retention.ms=7d; may be repeated", collectRepeated, [])
    .option("--if-not-exists", "accept topics that exist already", false)
    .option("--validate-only", "check, create nothing", false)
    .action(
      async (
        names: string[],
        options: ClusterFlags & {
          partitions?: string;
          replicationFactor?: string;
          config: string[];
          ifNotExists: boolean;
          validateOnly: boolean;
        },
      ) => {
        const cluster = clusterOptions(options, context);
        const configs = parseSettings("--config", options.config);
        const shape = {
          configs,
          ...(options.partitions === undefined ? {} : { partitions: parseWholeNumber("--partitions", options.partitions, 1) }),
          ...(options.replicationFactor === undefined
            ? {}
            : { replicationFactor: parseWholeNumber("--replication-factor", options.replicationFactor, 1) }),
        };
        await withClient(cluster, async (ottla) => {
          const admin = ottla.admin();
          const { validateOnly, ifNotExists } = options;
          const topics = await withWaitNotice(admin, context, () =>
            admin.createTopics(
              names.map((name) => ({ name, ...shape })),
              { validateOnly, ifNotExists, signal: context.signal },
            ),
          );
          const created = topics.flatMap(({ existed, ...topic }) => (existed ? [] : topic));
          await printItems(context.terminal, cluster.json, created, {
            emptyMessage: "Nothing to create: every topic exists",
            columns: [{ title: "TOPIC" }, { title: "PARTITIONS", align: "right" }, { title: "REPLICAS", align: "right" }, { title: "" }],
            row: (topic) => [topic.name, topic.partitions, topic.replicationFactor, validateOnly ? "valid, not created" : "created"],
          });
          if (!cluster.json) await warnAboutTwoReplicas(admin, created, await ottla.protocol(), context);
        });
      },
    );
}

/**
 * Runs `work`, which creates topics. If it takes long, shows which brokers are not live: the controllers wait for those if a new topic
 * needs them.
 */
async function withWaitNotice<T>(admin: Admin, { terminal, signal }: CommandContext, work: () => Promise<T>): Promise<T> {
  using line = new WaitingLine(terminal);
  let done = false;
  const timer = setTimeout(() => {
    admin.describeCluster({ signal }).then(
      ({ nodes }) => {
        const brokers = nodes.filter(({ broker }) => broker);
        const notLive = brokers.filter(({ fenced, shuttingDown }) => fenced || shuttingDown).map(({ nodeId }) => nodeId);
        if (done || notLive.length === 0) return;
        line.show(`Waiting for brokers: ${brokers.length - notLive.length} of ${brokers.length} are live; not live: ${notLive.join(", ")}`);
      },
      () => {}, // `work` reports its own errors
    );
  }, explainAfterMs);
  try {
    return await work();
  } finally {
    done = true;
    clearTimeout(timer);
  }
}

function listCommand(context: CommandContext): Command {
  return new Command("list")
    .description("the topics of the cluster, with their sizes on the brokers' disks")
    .action(async (options: ClusterFlags) => {
      const cluster = clusterOptions(options, context);
      await withClient(cluster, async (ottla) => {
        const admin = ottla.admin();
        const names = await admin.listTopics({ signal: context.signal });
        if (names.length === 0) await throwIfListIsHidden(admin, "topic", context.signal);
        const described = names.length === 0 ? [] : await describedTopics(ottla, names.sort(), context.signal);
        const { topics, notes } = await withSizes(ottla, described, context.signal);
        await printItems(context.terminal, cluster.json, topics, {
          // A Kafka broker omits the topics that the user may not describe, and we cannot find out whether it has omitted any.
          emptyMessage:
            (await ottla.protocol()) === "kafka"
              ? "No topics yet, or this user lacks the permission Describe on them; create one with: ottla topic create NAME"
              : "No topics yet; create one with: ottla topic create NAME",
          columns: [
            { title: "TOPIC" },
            { title: "PARTITIONS", align: "right" },
            { title: "REPLICAS", align: "right" },
            { title: "SIZE OF ALL REPLICAS", align: "right" },
          ],
          row: (topic) => [topic.name, topic.partitions.length, topic.partitions[0]?.replicas.length ?? null, sizeCell(topic)],
        });
        for (const note of notes) context.terminal.error(`${note}\n`);
      });
    });
}

function sizeCell({ sizeBytes, sizeIsComplete }: TopicSize): string | null {
  return sizeBytes === null ? null : `${sizeIsComplete ? "" : "at least "}${formatBytes(sizeBytes)}`;
}

function describeCommand(context: CommandContext): Command {
  return new Command("describe")
    .description("partitions, leaders, offsets, sizes and settings of topics")
    .argument("<names...>")
    .addHelpText("after", `\n${describeColumns}`)
    .action(async (names: string[], options: ClusterFlags) => {
      const cluster = clusterOptions(options, context);
      await withClient(cluster, (ottla, isOutdated) => describeTopics(ottla, names, cluster.json, context, isOutdated));
    });
}

/** Warns about new topics with two replicas if min.insync.replicas is 2: writes then stop when either broker is down. */
async function warnAboutTwoReplicas(
  admin: Admin,
  created: readonly Pick<CreatedTopic, "name" | "replicationFactor">[],
  protocol: Protocol,
  { terminal, signal }: CommandContext,
): Promise<void> {
  const two = created.filter(({ replicationFactor }) => replicationFactor === 2).map(({ name }) => ({ topic: name }));
  if (two.length === 0) return;
  // The warning is optional: without the right to describe the topics, or after --validate-only, there is none.
  const described = await admin.describeConfigs(two, { names: ["min.insync.replicas"], signal }).catch(() => []);
  if (!described.some(({ configs }) => configs.some(({ value }) => value === "2"))) return;
  const why = protocol === "grpc" ? "a majority of two is two" : "min.insync.replicas is 2";
  terminal.error(`With 2 replicas, writes with acks=all stop while one of their brokers is down: ${why}. With 3 replicas they go on.\n`);
}
