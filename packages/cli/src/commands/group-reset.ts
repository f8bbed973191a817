import { writeFile } from "node:fs/promises";
import type { Admin, GroupMember, PartitionToReset, PlannedOffset, Protocol, ResetTarget } from "@ottla/client";
import { describeResetJobs } from "@ottla/protocol";
import { Command, Option } from "commander";
import { UsageError } from "../exit-codes.ts";
import { offsetsCsv, readOffsetsFile } from "../groups/offsets-file.ts";
import { parseDuration, parseTime } from "../groups/times.ts";
import { databaseAdviceFor } from "../groups/database-offsets.ts";
import { parseTopics } from "../groups/topic-partitions.ts";
import { type ClusterFlags, clusterOptions, type CommandContext, requireGrpc, withClient } from "../invocation.ts";
import { collectRepeated, parseWholeNumber } from "../option-values.ts";
import { printTable, showJson } from "../output/show.ts";
import { isYes } from "../terminal.ts";
import { memberLabel } from "./group-describe.ts";

interface Options extends ClusterFlags {
  topic: string[];
  allTopics: boolean;
  toEarliest?: boolean;
  toLatest?: boolean;
  toCurrent?: boolean;
  toOffset?: string;
  toDatetime?: string;
  byDuration?: string;
  shiftBy?: string;
  fromFile?: string;
  dryRun: boolean;
  execute: boolean;
  force: boolean;
  export: boolean;
  toFile?: string;
}

const targets = ["toEarliest", "toLatest", "toCurrent", "toOffset", "toDatetime", "byDuration", "shiftBy", "fromFile"] as const;
const targetFlags = "--to-earliest, --to-latest, --to-current, --to-offset, --to-datetime, --by-duration, --shift-by or --from-file";

const examples = `Examples:
  ottla group reset-offsets billing --topic orders --to-datetime "2026-03-01 02:13 +01:00"
  ottla group reset-offsets billing --topic orders:0,1 --shift-by -100 --execute
  ottla group reset-offsets billing --all-topics --to-current --to-file billing.csv   # keep them
  ottla group reset-offsets billing --from-file billing.csv --execute                 # and put them back`;

export function resetOffsetsCommand(context: CommandContext): Command {
  return new Command("reset-offsets")
    .description(
      "reset the offsets of a group without members; shows the new offsets, and applies them with --execute or after confirmation",
    )
    .argument("<group>")
    .option("--topic <topic>", "a topic, or some partitions of it (orders:0,1); may be repeated", collectRepeated, [])
    .option("--all-topics", "every partition that the group has committed", false)
    .option("--to-earliest", "the first record that is kept")
    .option("--to-latest", "the end: read only new records")
    .option("--to-offset <number>", "this offset")
    .option("--to-datetime <time>", "the first record at or after a time, such as 2026-03-01T02:13:00Z")
    .option("--by-duration <duration>", "the first record of the last 90m, 2d or PT1H30M")
    .option("--shift-by <count>", "move by this number of offsets; -100 goes back by a hundred")
    .option("--to-current", "the currently committed offsets, for example to save them; the end for partitions without one")
    .option("--from-file <path>", "the offsets in a CSV file with topic,partition,offset")
    .option("--execute", "apply the new offsets without asking", false)
    .addOption(new Option("--dry-run", "only show the new offsets, and do not ask").default(false))
    .option(
      "--force",
      "also where it drops or repeats jobs of a share group, replays nothing (@ottla/sql), or may count records twice (@ottla/streams)",
      false,
    )
    .option("--export", "print the new offsets as CSV, as --from-file reads them", false)
    .option("--to-file <path>", "write the new offsets to a CSV file")
    .addHelpText("after", `\n${examples}`)
    .action(async (group: string, options: Options) => {
      const cluster = clusterOptions(options, context);
      checkOptions(options);
      const target = targetOf(options, context);
      const topics = parseTopics("--topic", options.topic);
      const fromFile = options.fromFile === undefined ? null : await readOffsetsFile(options.fromFile, group);
      await withClient(cluster, async (ottla) => {
        const admin = ottla.admin();
        const existing = (await admin.listGroups({ signal: context.signal })).find((each) => each.group === group);
        const isShareGroup = existing?.type === "share";
        if (isShareGroup) await requireGrpc(ottla, "ottla group reset-offsets for a share group");
        if (existing === undefined)
          context.terminal.error(`There is no group ${group} yet: these offsets will apply to its future members\n`);
        const members = existing === undefined || existing.members === 0 ? [] : await membersOf(admin, group, context.signal);
        const obstacle = members.length === 0 ? null : hasMembersMessage(group, members, await ottla.protocol());
        if (options.execute && obstacle !== null) throw new Error(obstacle);
        const partitions = fromFile ?? (options.allTopics ? await committedPartitions(admin, group, isShareGroup, context.signal) : topics);
        const reset = { force: options.force, signal: context.signal };
        const plan = await admin.planGroupReset(group, partitions, target, reset);
        if (options.toFile !== undefined) await save(options.toFile, plan, context);
        if (options.export) await context.terminal.write(offsetsCsv(plan));
        else if (!cluster.json) await showTable(plan, context);
        const jobs = plan.flatMap((each) => each.jobs ?? []);
        const needsForce = jobs.some((each) => each.needsForce);
        const lacksForce = needsForce && !options.force;
        if (options.execute && lacksForce)
          throw new Error(`Group ${group} was not reset, because that would ${describeResetJobs(jobs)}. If you want that, add --force`);
        if (jobs.length > 0)
          context.terminal.error(`The reset ${options.execute ? "will" : "would"} ${describeResetJobs(jobs)}
`);
        if (jobs.length > 0 && (options.export || options.toFile !== undefined)) await warnOfUnsavedJobs(admin, group, plan, context);
        const flags = lacksForce ? "--execute --force" : "--execute";
        const executed = options.execute || (shouldPrompt(options) && (await isConfirmed(group, obstacle, flags, context)));
        if (executed) await admin.applyGroupReset(group, plan, { ...reset, force: options.force || needsForce });
        // The JSON says whether the offsets were set, so unlike the table it comes last.
        if (cluster.json && !options.export)
          await showJson(
            context.terminal,
            plan.map((each) => ({ ...rowOf(each), executed })),
          );
        if (!executed) return;
        const advice = options.force ? await databaseAdviceFor(admin, group, context.signal) : null;
        context.terminal.error(`${advice ?? `Group ${group} continues at the new offsets`}\n`);
      });
    });
}

function checkOptions(options: Options): void {
  const given = targets.filter((name) => options[name] !== undefined);
  if (given.length !== 1) {
    const flags = given.map((name) => `--${name.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`);
    throw new UsageError(
      given.length === 0 ? `Say where the group should continue: ${targetFlags}` : `${flags.join(" and ")} exclude each other; give one`,
    );
  }
  const scopes = [options.topic.length > 0, options.allTopics, options.fromFile !== undefined].filter(Boolean).length;
  if (scopes === 0) throw new UsageError("Say which offsets to reset: --topic orders, --topic orders:0,1 or --all-topics");
  if (scopes > 1) throw new UsageError("--topic, --all-topics and --from-file exclude each other; give one");
  if (options.execute && options.dryRun) throw new UsageError("--execute and --dry-run exclude each other; give one");
}

function targetOf(options: Options, { terminal }: CommandContext): ResetTarget {
  if (options.toEarliest) return "beginning";
  if (options.toLatest) return "end";
  if (options.toOffset !== undefined) return { offset: parseWholeNumber("--to-offset", options.toOffset, 0) };
  if (options.shiftBy !== undefined) return { shift: shiftOf(options.shiftBy) };
  if (options.toDatetime !== undefined) {
    const { timestamp, interpretation } = parseTime("--to-datetime", options.toDatetime);
    // Shows how the time was understood, so that the user can check it.
    terminal.error(`From ${interpretation}\n`);
    return { timestamp };
  }
  if (options.byDuration !== undefined) {
    const timestamp = Math.max(0, Date.now() - parseDuration("--by-duration", options.byDuration));
    terminal.error(`From ${new Date(timestamp).toISOString()}\n`);
    return { timestamp };
  }
  // "given": each partition that was read from the file carries its own offset.
  if (options.fromFile !== undefined) return "given";
  return "committed"; // --to-current
}

function shiftOf(text: string): number {
  const shift = /^[+-]?\d+$/.test(text) ? Number(text) : Number.NaN;
  if (!Number.isSafeInteger(shift)) throw new UsageError(`--shift-by is "${text}"; it takes a number of offsets, such as 100 or -100`);
  return shift;
}

async function membersOf(admin: Admin, group: string, signal: AbortSignal): Promise<readonly GroupMember[]> {
  return (await admin.describeGroups([group], { signal }))[0]?.members ?? [];
}

async function committedPartitions(admin: Admin, group: string, isShareGroup: boolean, signal: AbortSignal): Promise<PartitionToReset[]> {
  const offsets = isShareGroup ? await admin.shareProgress(group, { signal }) : await admin.fetchGroupOffsets(group, undefined, { signal });
  if (offsets.length === 0) throw new Error(`Group ${group} has committed nothing; name topics with --topic`);
  return offsets.map(({ topic, partition }) => ({ topic, partition }));
}

/** Says why the offsets of a group with members cannot be set. */
function hasMembersMessage(group: string, members: readonly GroupMember[], protocol: Protocol): string {
  const howLong = protocol === "grpc" ? "for 5 s; one with an instanceId, or a Kafka client, until" : "until";
  return `Group ${group} has ${members.length === 1 ? "a member" : `${members.length} members`}: ${members.map(memberLabel).join(", ")}. Stop ${members.length === 1 ? "it" : "them"} first: members continue from their own positions, and would overwrite the new ones. A killed process counts as a member ${howLong} its session has expired`;
}

async function save(path: string, plan: readonly PlannedOffset[], { terminal }: CommandContext): Promise<void> {
  await writeFile(path, offsetsCsv(plan)).catch((error: Error) => {
    throw new Error(`Cannot write ${path}: ${error.message}`);
  });
  terminal.error(`Wrote ${plan.length} offsets to ${path}\n`);
}

/** An exported CSV file has one offset for each partition, so it cannot record that jobs after that offset are finished. */
async function warnOfUnsavedJobs(admin: Admin, group: string, plan: readonly PlannedOffset[], context: CommandContext): Promise<void> {
  const saved = plan.map(({ topic, partition, offset }) => ({ topic, partition, offset }));
  const restored = await admin.planGroupReset(group, saved, "given", { force: true, signal: context.signal });
  if (restored.every((each, at) => each.jobs?.repeated === plan[at]?.jobs?.repeated)) return;
  const effect = describeResetJobs(restored.flatMap(({ jobs }) => jobs ?? []));
  context.terminal.error(`The saved offsets do not say which later jobs are finished, so --from-file would ${effect}\n`);
}

interface Row extends Omit<PlannedOffset, "offset" | "committed" | "topicId"> {
  /** The committed offset. */
  readonly now: number | null;
  readonly new: number;
  readonly difference: number | null;
}

function rowOf({ offset, committed: now, topicId: _, ...rest }: PlannedOffset): Row {
  return { ...rest, now, new: offset, difference: now === null ? null : offset - now };
}

async function showTable(plan: readonly PlannedOffset[], { terminal }: CommandContext): Promise<void> {
  const hasJobs = plan.some(({ jobs }) => jobs !== undefined);
  // For a share group, the difference of two offsets does not tell how many jobs are dropped or repeated.
  const effects = hasJobs ? ["DROPPED", "REPEATED", "KEPT"] : ["DIFFERENCE"];
  await printTable(terminal, plan.map(rowOf), {
    emptyMessage: "There is nothing to reset",
    columns: [
      { title: "TOPIC" },
      { title: "PARTITION", align: "right" },
      { title: "NOW", align: "right" },
      { title: "NEW", align: "right" },
      ...effects.map((title) => ({ title, align: "right" as const })),
      { title: "" },
    ],
    row: (one) => [
      one.topic,
      one.partition,
      one.now,
      one.new,
      ...(hasJobs
        ? [one.jobs?.dropped ?? null, one.jobs?.repeated ?? null, one.jobs?.kept ?? null]
        : [one.difference !== null && one.difference > 0 ? `+${one.difference}` : one.difference]),
      one.outside === null ? "" : `${one.outside} is ${one.outside > one.new ? "beyond the end" : "before the first record"}`,
    ],
  });
}

/** Whether to ask the user to confirm the new offsets. False if they are only shown, written to a file, or printed for a program. */
function shouldPrompt(options: Options): boolean {
  return !options.dryRun && !options.export && !options.json && options.toFile === undefined;
}

/** Asks the user to confirm, or says why nothing is changed. */
async function isConfirmed(group: string, obstacle: string | null, flags: string, { terminal, signal }: CommandContext): Promise<boolean> {
  const { ask } = terminal;
  if (obstacle === null && ask !== undefined) {
    if (isYes(await ask(`Set these offsets of group ${group}? [y/N] `, signal))) return true;
    terminal.error("Nothing is changed\n");
  } else terminal.error(obstacle !== null ? `Nothing is changed. ${obstacle}\n` : `Nothing is changed yet; do it with ${flags}\n`);
  return false;
}
