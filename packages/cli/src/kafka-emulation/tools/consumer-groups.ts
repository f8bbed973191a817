import type { Admin, PartitionToReset, ResetTarget } from "@ottla/client";
import { escapeControlCharacters } from "@ottla/protocol";
import { UsageError } from "../../exit-codes.ts";
import { parseTime } from "../../groups/times.ts";
import type { CommandContext } from "../../invocation.ts";
import { parseWholeNumber } from "../../option-values.ts";
import { alignColumns } from "../../output/table.ts";
import { connectionOptions, withCluster } from "./connection.ts";
import { ToolOptions } from "./options.ts";

/**
 * The options of the tool. A "flag" has no value, and "values" may be repeated. `instead` marks an unsupported option, and says what to
 * use.
 */
const optionTable = {
  ...connectionOptions,
  list: "flag",
  describe: "flag",
  delete: "flag",
  "reset-offsets": "flag",
  "delete-offsets": "flag",
  group: "values",
  "all-groups": "flag",
  topic: "values",
  "all-topics": "flag",
  members: "flag",
  offsets: "flag",
  state: "flag",
  verbose: "flag",
  timeout: "value",
  "dry-run": "flag",
  execute: "flag",
  "to-earliest": "flag",
  "to-latest": "flag",
  "to-current": "flag",
  "to-offset": "value",
  "to-datetime": "value",
  "shift-by": "value",
  "by-duration": { instead: "use --to-datetime with a time, or ottla group reset-offsets GROUP --by-duration 2h" },
  "from-file": { instead: "use ottla group reset-offsets, which reads offsets from a file" },
  export: { instead: "ottla group describe GROUP --json writes the offsets" },
} as const;

/** Emulates kafka-consumer-groups: lists, describes and deletes groups, and resets or deletes their offsets. */
export async function consumerGroups(args: readonly string[], context: CommandContext): Promise<void> {
  const options = new ToolOptions(args, optionTable);
  const action = options.action("list", "describe", "delete", "reset-offsets", "delete-offsets");
  const { terminal, signal } = context;
  await withCluster(options, context, async (ottla) => {
    const admin = ottla.admin();
    const existing = action === "list" || options.has("all-groups") ? (await admin.listGroups({ signal })).map(({ group }) => group) : [];
    if (action === "list") return await terminal.write(existing.map((group) => `${escapeControlCharacters(group)}\n`).join(""));
    const groups = options.has("all-groups") ? existing : options.all("group");
    if (groups.length === 0) throw new UsageError("Name a group with --group, or give --all-groups");
    if (action === "describe") return await describe(admin, groups, options, context);
    if (action === "delete") {
      await admin.deleteGroups(groups, { signal });
      return await terminal.write(
        `Deletion of requested consumer groups (${groups.map((group) => `'${group}'`).join(", ")}) was successful.\n`,
      );
    }
    for (const group of groups) {
      const partitions = await partitionsIn(admin, group, options, signal);
      if (action === "reset-offsets") await reset(admin, group, partitions, options, context);
      else await deleteOffsets(admin, group, partitions, signal);
    }
  });
}

/** The partitions selected by `--topic orders`, `--topic orders:0,2` or `--all-topics`. */
async function partitionsIn(admin: Admin, group: string, options: ToolOptions, signal: AbortSignal): Promise<PartitionToReset[]> {
  if (options.has("all-topics")) return [...new Set((await admin.fetchGroupOffsets(group, [], { signal })).map(({ topic }) => topic))];
  if (!options.has("topic")) throw new UsageError("Name a topic with --topic NAME or --topic NAME:0,1, or give --all-topics");
  return options.all("topic").flatMap((text): PartitionToReset[] => {
    const [topic = "", partitions] = text.split(":");
    return partitions?.split(",").map((partition) => ({ topic, partition: parseWholeNumber("--topic", partition, 0) })) ?? [topic];
  });
}

/** @param partitions a topic alone stands for all partitions in which the group has an offset */
async function deleteOffsets(admin: Admin, group: string, partitions: readonly PartitionToReset[], signal: AbortSignal): Promise<void> {
  // An empty list fetches all offsets of the group.
  const committed = await admin.fetchGroupOffsets(group, [], { signal });
  const named = committed.filter(({ topic, partition }) =>
    partitions.some((each) => (typeof each === "string" ? each === topic : each.topic === topic && each.partition === partition)),
  );
  await admin.deleteGroupOffsets(group, named, { signal });
}

async function reset(
  admin: Admin,
  group: string,
  partitions: readonly PartitionToReset[],
  options: ToolOptions,
  { terminal, signal }: CommandContext,
): Promise<void> {
  const planned = await admin.planGroupReset(group, partitions, targetOf(options), { signal });
  // Without --execute Kafka's tool only shows what it would do.
  if (options.has("execute")) await admin.commitGroupOffsets(group, planned, { signal });
  await terminal.write(
    columns([
      ["GROUP", "TOPIC", "PARTITION", "NEW-OFFSET"],
      ...planned.map(({ topic, partition, offset }) => [group, topic, partition, offset]),
    ]),
  );
}

function targetOf(options: ToolOptions): ResetTarget {
  const action = options.action("to-earliest", "to-latest", "to-current", "to-offset", "to-datetime", "shift-by");
  if (action === "to-earliest") return "beginning";
  if (action === "to-latest") return "end";
  if (action === "to-current") return "committed";
  const value = options.required(action);
  if (action === "to-offset") return { offset: parseWholeNumber("--to-offset", value, 0) };
  if (action === "shift-by") return { shift: parseWholeNumber("--shift-by", value, Number.MIN_SAFE_INTEGER) };
  return { timestamp: parseTime("--to-datetime", value).timestamp };
}

async function describe(
  admin: Admin,
  groups: readonly string[],
  options: ToolOptions,
  { terminal, signal }: CommandContext,
): Promise<void> {
  for (const group of groups) {
    const [described] = await admin.describeGroups([group], { signal });
    if (described === undefined) continue;
    const { state, members, assignor } = described;
    if (options.has("state")) {
      const row = [group, assignor === "" ? "-" : assignor, state, members.length];
      await terminal.write(`\n${columns([["GROUP", "ASSIGNMENT-STRATEGY", "STATE", "#MEMBERS"], row])}`);
      continue;
    }
    if (members.length === 0) terminal.error(`\nConsumer group '${group}' has no active members.\n`);
    // `ages: false` leaves out the lag in time, which is not shown here.
    const rows = options.has("members")
      ? [
          ["GROUP", "CONSUMER-ID", "HOST", "CLIENT-ID", "#PARTITIONS"],
          ...members.map(({ memberId, clientHost, clientId, assigned }) => [group, memberId, clientHost, clientId, assigned.length]),
        ]
      : [
          ["GROUP", "TOPIC", "PARTITION", "CURRENT-OFFSET", "LOG-END-OFFSET", "LAG", "CONSUMER-ID", "HOST", "CLIENT-ID"],
          ...(await admin.groupLag(group, { ages: false, signal })).map(({ topic, partition, committed, end, lag, owner }) => [
            ...[group, topic, partition, committed, end, lag],
            ...[owner?.memberId, owner?.clientHost, owner?.clientId],
          ]),
        ];
    await terminal.write(`\n${columns(rows)}`);
  }
}

/** Formats rows as aligned columns. An unknown value is shown as a dash. */
function columns(rows: readonly (readonly (string | number | null | undefined)[])[]): string {
  const cells = rows.map((row) => row.map((cell) => cell ?? null));
  return `${alignColumns(cells, { gap: 1 }).join("\n")}\n`;
}
