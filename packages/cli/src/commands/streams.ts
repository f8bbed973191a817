import { randomUUID } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import type { Admin, Ottla } from "@ottla/client";
import { ProtocolError, streamTopic } from "@ottla/protocol";
import { Command } from "commander";
import { UsageError } from "../exit-codes.ts";
import { findStreamApplication, type StreamApplication } from "../groups/stream-application.ts";
import { type ClusterFlags, clusterOptions, type CommandContext, withClient, withClusterOptions } from "../invocation.ts";
import { printTable, showJson } from "../output/show.ts";
import { isYes } from "../terminal.ts";

interface Options extends ClusterFlags {
  readonly execute: boolean;
  readonly dryRun: boolean;
}

const actions = {
  reset: {
    description: "delete the state and the offsets of a stopped application, so that it computes everything again",
    outcome: "At its next start, it reads its input from the first record that is kept, and writes its results again",
  },
  remove: {
    description: "delete the internal topics, the group and the group's settings of a stopped application",
    outcome: "Its folder in the state directory of each process is not used any more, and you can delete it",
  },
};

const help = `
The command shows what it deletes, and asks for confirmation on a terminal. Input, output, late and dead-letter topics stay. If the command
stops halfway, run it again.`;

export function streamsCommand(context: CommandContext): Command {
  const command = new Command("streams");
  for (const action of ["reset", "remove"] as const) command.addCommand(withClusterOptions(deletingCommand(action, context)));
  return command;
}

function deletingCommand(action: keyof typeof actions, context: CommandContext): Command {
  const { terminal, signal } = context;
  const command = new Command(action)
    .description(actions[action].description)
    .argument("<id>", "the option id of the application")
    .option("--execute", "delete without asking", false)
    .option("--dry-run", "only show what would be deleted", false)
    .addHelpText("after", help);
  return command.action(async (id: string, options: Options) => {
    const cluster = clusterOptions(options, context);
    if (options.execute && options.dryRun) throw new UsageError("--execute and --dry-run exclude each other; give one");
    await withClient(cluster, async (ottla) => {
      const admin = ottla.admin();
      const application = await findStreamApplication(ottla, id, signal);
      if (application === null) {
        if (cluster.json) await showJson(terminal, []);
        return terminal.error(`There is no stream application ${id}, so there is nothing to delete\n`);
      }
      const { members, topics, programTopic } = application;
      if (members !== null && members > 0)
        throw new Error(
          `The application ${id} is running: stop all its processes first. A process that was killed, or has an instanceId, counts until its session has expired`,
        );
      const settings = action === "remove" ? await groupSettings(admin, id, signal) : [];
      const rows = [
        ...(members === null ? [] : [{ kind: "group", name: id }]),
        ...settings.map((name) => ({ kind: "group setting", name })),
        ...[...topics, programTopic ?? []].flat().map((name) => ({ kind: "topic", name })),
      ];
      if (!cluster.json)
        await printTable(terminal, rows, { columns: [{ title: "KIND" }, { title: "NAME" }], row: (one) => [one.kind, one.name] });
      if (programTopic === null)
        terminal.error(
          `The list of its topics, ${streamTopic(id, "program")}, is lost. If some of them remain, start the application once: it lists them again, and stops with an error\n`,
        );
      const deleted = options.execute || (!options.dryRun && !cluster.json && (await isConfirmed(ottla, id, application, context)));
      if (deleted) await deleteApplication(admin, id, application, settings, signal);
      if (cluster.json)
        await showJson(
          terminal,
          rows.map((row) => ({ ...row, deleted })),
        );
      terminal.error(deleted ? `Deleted. ${actions[action].outcome}\n` : "Nothing was deleted; do it with --execute\n");
    });
  });
}

/** @throws Error if the application has changed while the question was open */
async function isConfirmed(ottla: Ottla, id: string, shown: StreamApplication, { terminal, signal }: CommandContext): Promise<boolean> {
  if (terminal.ask === undefined) return false;
  const admin = ottla.admin();
  const stateOf = async ({ topics, programTopic }: StreamApplication): Promise<unknown> => ({
    topicIds: new Set((await admin.describeTopics([...topics, programTopic ?? []].flat(), { signal })).map((topic) => topic.id)),
    offsets: new Set((await admin.fetchGroupOffsets(id, [], { signal })).map((one) => `${one.topic}-${one.partition} ${one.offset}`)),
  });
  const before = await stateOf(shown);
  if (!isYes(await terminal.ask(`Delete these, with all state of the application ${id}? [y/N] `, signal))) return false;
  const current = await findStreamApplication(ottla, id, signal);
  if (current !== null && isDeepStrictEqual(await stateOf(current), before)) return true;
  throw new Error(`Nothing was deleted, because the application ${id} has run or changed since the list was shown. Run the command again`);
}

/** The names of the settings that are set for a group. */
async function groupSettings(admin: Admin, group: string, signal: AbortSignal): Promise<string[]> {
  try {
    return (await admin.describeGroupConfigs(group, { signal })).flatMap(({ name, source }) => (source === "group" ? [name] : []));
  } catch (error) {
    // Kafka 3 has no settings of groups, and an application's own user may not read them.
    if (error instanceof ProtocolError && ["UNSUPPORTED_VERSION", "GROUP_AUTHORIZATION_FAILED"].includes(error.error)) return [];
    throw error;
  }
}

/**
 * The group goes first, because the cluster refuses that if a process has started meanwhile. `ID-program` goes last: as long as it exists,
 * the command can be repeated, and the application refuses to start with a part of its state.
 */
async function deleteApplication(
  admin: Admin,
  id: string,
  { topics, programTopic }: StreamApplication,
  settings: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  // Without its offsets but with its state, the application would count everything twice. So first ask, with a topic that does not exist,
  // whether the cluster deletes topics at all.
  await admin.deleteTopics([`${id}-${randomUUID()}`], { signal }).catch((error: unknown) => {
    if (!(error instanceof ProtocolError) || error.error === "TOPIC_DELETION_DISABLED") throw error;
  });
  await admin.deleteGroups([id], { signal }).catch((error: unknown) => {
    if (!(error instanceof ProtocolError) || error.error !== "GROUP_ID_NOT_FOUND") throw error;
  });
  if (settings.length > 0) await admin.alterGroupConfigs(id, Object.fromEntries(settings.map((name) => [name, null])), { signal });
  if (topics.length > 0) await admin.deleteTopics(topics, { signal });
  if (programTopic !== null) await admin.deleteTopics([programTopic], { signal });
}
