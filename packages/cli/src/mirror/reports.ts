// The commands that end with a table: `ottla mirror status`, `verify` and `back`.
import { copyBack, MirrorError, needsOperator, type Status, status, verify } from "@ottla/mirror";
import { exitCodes, ExitWithCode } from "../exit-codes.ts";
import type { CommandContext } from "../invocation.ts";
import { ProgressLine } from "../output/progress.ts";
import { printItems, printTable, showJson, type View } from "../output/show.ts";
import type { Column } from "../output/table.ts";
import type { Terminal } from "../terminal.ts";
import { requireMirrorTarget, type RouteFlags, withRoute } from "./connect.ts";

const TOPIC: Column = { title: "TOPIC" };
const LAG: Column = { title: "LAG", align: "right" };
const PROBLEM: Column = { title: "PROBLEM" };

export const groupsView: View<Status["groups"][number]> = {
  columns: [{ title: "GROUP" }, { title: "STATE" }, { title: "DETAIL" }],
  row: ({ group, state, detail }) => [group, state, detail || null],
};

export interface StatusFlags extends RouteFlags {
  readonly acls: boolean;
}

export async function showStatus(flags: StatusFlags, context: CommandContext): Promise<void> {
  const { terminal } = context;
  const found = await withRoute(flags, context, (route) =>
    requireMirrorTarget(route.target).then(() => status(route, { copiesAccess: flags.acls })),
  );
  await (flags.json ? showJson(terminal, found) : printStatus(terminal, found));
  if (found.topics.some(needsOperator)) throw new ExitWithCode(exitCodes.failed);
}

async function printStatus(terminal: Terminal, { topics, groups, notes, blockers }: Status): Promise<void> {
  await printTable(terminal, topics, {
    columns: [TOPIC, { title: "STATE" }, LAG, PROBLEM],
    row: ({ topic, state, lag, problem }) => [topic, state, lag, problem],
  });
  await printGroups(terminal, groups);
  if (notes.length > 0) await terminal.write(`\n${notes.join("\n")}\n`);
  if (topics.length > 0 && topics.every(({ state }) => state === "finished")) return terminal.write("\nThe topics are writable.\n");
  if (topics.length > 0 && topics.every(({ state }) => state === "copied back"))
    return terminal.write("\nThe topics were copied back. Records that were written to the source since then exist only in the source.\n");
  await terminal.write(
    blockers.length === 0
      ? "\nNothing blocks `ottla mirror finish`, once nothing writes to the source any more.\n"
      : `\n\`ottla mirror finish\` is blocked by:\n  ${blockers.join("\n  ")}\n`,
  );
}

export async function showVerification(flags: RouteFlags, context: CommandContext): Promise<void> {
  const verdicts = await withRoute(flags, context, async (route) => {
    using line = new ProgressLine(context.terminal, "Comparing");
    await requireMirrorTarget(route.target);
    return await verify(route, (records, bytes) => line.add(records, bytes));
  });
  await printItems(context.terminal, flags.json === true, verdicts, {
    columns: [TOPIC, { title: "EQUAL RECORDS", align: "right" }, LAG, PROBLEM],
    row: ({ topic, equalRecords, lag, problems }) => [topic, equalRecords, lag, problems.join("; ") || null],
  });
  if (verdicts.some(({ problems }) => problems.length > 0)) throw new ExitWithCode(exitCodes.failed);
}

export async function goBack(flags: RouteFlags, context: CommandContext): Promise<void> {
  const { terminal } = context;
  const notices: string[] = [];
  const { topics, groups } = await withRoute(flags, context, async (route) => {
    if (!route.source.cluster.isOttla)
      throw new MirrorError("WRONG_CLUSTER", "The source is not an Ottla cluster: for the way back, --from is Ottla and --to is Kafka");
    using line = new ProgressLine(terminal, "Copying");
    return await copyBack(route, { onNotice: (text) => notices.push(text), onRecords: (records, bytes) => line.add(records, bytes) });
  }).finally(() => notices.forEach((text) => terminal.error(`${text}\n`)));
  const isComplete = topics.every(({ lag }) => lag === 0) && groups.every(({ state }) => state !== "active" && state !== "waiting");
  if (flags.json) await showJson(terminal, { topics, groups, isComplete });
  else {
    await printTable(terminal, topics, {
      columns: [TOPIC, { title: "COPIED RECORDS", align: "right" }, LAG, PROBLEM],
      row: ({ topic, copiedRecords, lag, problem }) => [topic, copiedRecords, lag, problem],
    });
    await printGroups(terminal, groups);
    await terminal.write(
      isComplete
        ? "\nThe target has all records so far.\n"
        : "\nNot complete yet: resolve any problem above, stop the applications, and run this again.\n",
    );
    if (groups.some(({ state }) => state === "not copied"))
      await terminal.write("Some groups are not copied: see their details before you start them.\n");
  }
  if (topics.some(({ problem }) => problem !== null)) throw new ExitWithCode(exitCodes.failed);
}

async function printGroups(terminal: Terminal, groups: Status["groups"]): Promise<void> {
  if (groups.length > 0) await terminal.write("\n");
  await printTable(terminal, groups, groupsView);
}
