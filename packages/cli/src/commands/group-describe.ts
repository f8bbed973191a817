import type { GroupDescription, GroupMember, PartitionLag, ShareProgress, TopicPartition } from "@ottla/client";
import { defaultDeadLetterTopic, escapeControlCharacters, type GroupVerdict, ottlaCommand } from "@ottla/protocol";
import { Command } from "commander";
import { throwIfListIsHidden } from "../acls/missing-right.ts";
import { judgeGroups } from "../groups/group-verdicts.ts";
import { withoutClutter, withoutUnknownGroups } from "../groups/listed-groups.ts";
import { type ClusterFlags, clusterOptions, type CommandContext, withClient } from "../invocation.ts";
import { printItems, showJson } from "../output/show.ts";
import { counted, formatAge } from "../output/size.ts";
import { table } from "../output/table.ts";

/** A leader keeps these counts only in memory, and forgets a partition from which nobody fetches. */
const RECENT_COUNTS = "REPEATED and DEAD start again at 0 when a partition gets a new leader, or has had no workers for a minute";

const describeColumns = `Columns:
  COMMITTED  the next offset that the group will read; -: it has committed none
  END        the next offset that will be written; -: the partition's leader does not answer
  LAG        offsets between the two, or from the start of the log if the group has committed none; transaction markers have offsets too
  BEHIND     the age of the oldest record that the group has not read
  CLIENT     the client id of the member that reads the partition, HOST its address; -: no member does

Columns of share groups, whose members acknowledge records one by one:
  START      the first record that is not done (neither acknowledged nor dead)
  LEFT       offsets that are not done, including records that members are processing
  TAKEN      records that members are processing; -: no member has fetched from the partition's present leader lately
  WAITING    records that are scheduled for later delivery, or failed and wait for a retry
  OLDEST     the age of the first record that is not done
  REPEATED   deliveries after the first one
  DEAD       records that a worker rejected for good or that reached the delivery limit
${RECENT_COUNTS}`;

export function describeCommand(context: CommandContext): Command {
  return new Command("describe")
    .description("the state of groups, whether they keep up, and, for each partition, the lag in offsets and in time, and who reads it")
    .argument("[groups...]", "default: all")
    .addHelpText("after", `\n${describeColumns}`)
    .action(async (named: string[], options: ClusterFlags) => {
      const cluster = clusterOptions(options, context);
      await withClient(cluster, async (ottla) => {
        const admin = ottla.admin();
        const listed = named.length > 0 ? [] : await admin.listGroups({ signal: context.signal });
        const groups =
          named.length > 0
            ? named
            : withoutClutter(listed, context.terminal)
                .map(({ group }) => group)
                .toSorted();
        // The list is also empty if this user may not see any group; that case is reported as an error.
        if (named.length + listed.length === 0) await throwIfListIsHidden(admin, "group", context.signal);
        const describeAll = (some: readonly string[]): Promise<GroupDescription[]> =>
          admin.describeGroups(some, { signal: context.signal });
        const described = await (named.length > 0 ? describeAll(groups) : withoutUnknownGroups(groups, describeAll));
        const hasProgress = (await ottla.protocol()) === "grpc";
        const namesOf = (isShareGroup: boolean): string[] =>
          described.filter(({ type }) => (type === "share") === isShareGroup).map(({ group }) => group);
        const lags = await admin.groupLag(namesOf(false), { signal: context.signal });
        const progressOfShareGroups = hasProgress ? await admin.shareProgress(namesOf(true), { signal: context.signal }) : null;
        const topics = new Set(namesOf(true).length === 0 ? [] : await admin.listTopics({ signal: context.signal }));
        const rows = described.map((group) => ({
          ...group,
          partitions: lags.filter((lag) => lag.group === group.group),
          ...(group.type === "share" && { progress: progressOfShareGroups?.filter((one) => one.group === group.group) ?? null }),
          ...(group.type === "share" &&
            topics.has(defaultDeadLetterTopic(group.group)) && { deadLetterTopic: defaultDeadLetterTopic(group.group) }),
        }));
        const snapshots = rows.map((row) => ({
          described: row,
          lags: row.partitions,
          jobs: row.progress ?? [],
          hasDeadLetterTopic: row.deadLetterTopic !== undefined,
          hasExtensions: hasProgress,
        }));
        const verdicts = await judgeGroups(admin, snapshots, context.signal);
        if (cluster.json)
          return showJson(
            context.terminal,
            rows.map((row, at) => ({ ...withKnownGeneration(row), members: row.members.map(withKnownGeneration), verdict: verdicts[at] })),
          );
        if (rows.length + listed.length === 0) context.terminal.error("There are no groups\n");
        for (const [at, group] of rows.entries()) {
          const facts = group.progress === undefined ? describe(group) : describeShareGroup(group, group.progress);
          await context.terminal.write(
            `${at === 0 ? "" : "\n"}${facts}${verdictLine(verdicts[at])}${deadLetterNote(group.deadLetterTopic)}`,
          );
        }
      });
    });
}

/** Kafka does not tell the generation of a classic group. */
function withKnownGeneration<T extends { readonly generation: number }>(one: T): Omit<T, "generation"> & { generation: number | null } {
  return { ...one, generation: one.generation < 0 ? null : one.generation };
}

function describe(group: GroupDescription & { readonly partitions: readonly PartitionLag[] }): string {
  const { members, partitions } = group;
  const lag = partitions.reduce((sum, each) => sum + (each.lag ?? 0), 0);
  const facts = [
    group.state,
    ...(group.generation > 0 ? [`generation ${group.generation}`] : []),
    ...(group.assignor === "" ? [] : [`assignor ${group.assignor}`]),
    `${members.length} ${members.length === 1 ? "member" : "members"}`,
    `${counted(lag, "offset")} behind`,
  ];
  const idle = members.filter(({ assigned }) => assigned.length === 0).map(memberLabel);
  const rows = partitions.map((one) => [
    one.topic,
    one.partition,
    one.committed,
    one.end,
    one.lag,
    one.lagMs === null ? null : one.lagMs === 0 ? "0" : formatAge(one.lagMs),
    one.owner && clientOf(one.owner, members),
    one.owner && one.owner.clientHost,
  ]);
  const columns = [
    { title: "TOPIC" },
    { title: "PARTITION", align: "right" },
    { title: "COMMITTED", align: "right" },
    { title: "END", align: "right" },
    { title: "LAG", align: "right" },
    { title: "BEHIND", align: "right" },
    { title: "CLIENT" },
    { title: "HOST" },
  ] as const;
  return [
    `${escapeControlCharacters(`${group.group}  ${facts.join(", ")}`)}\n`,
    rows.length === 0 ? "It has committed nothing\n" : table(columns, rows),
    ...(idle.length === 0 ? [] : [`Without partitions: ${idle.join(", ")}\n`]),
    ...new Set(partitions.flatMap(({ hint }) => (hint === undefined ? [] : `Hint: ${hint}\n`))),
  ].join("");
}

/** Copies of a program on one machine have the same client id, so the end of their member id tells them apart. */
function clientOf(owner: Pick<GroupMember, "clientId" | "clientHost" | "memberId">, members: readonly GroupMember[]): string {
  const isAmbiguous = members.filter((member) => memberLabel(member) === memberLabel(owner)).length > 1;
  return isAmbiguous ? `${owner.clientId} …${owner.memberId.slice(-6)}` : owner.clientId || owner.memberId;
}

function describeShareGroup({ group, state, members }: GroupDescription, progress: readonly ShareProgress[] | null): string {
  const memberCount = `${members.length} ${members.length === 1 ? "member" : "members"}`;
  if (progress === null)
    return `${escapeControlCharacters(group)}  ${state}, share group, ${memberCount}\nIts progress is not available over the Kafka protocol\n`;
  const left = progress.reduce((sum, each) => sum + (each.left ?? 0), 0);
  const facts = [state, "share group", memberCount, `${counted(left, "offset")} not done`];
  const columns = [
    { title: "TOPIC" },
    { title: "PARTITION", align: "right" },
    { title: "START", align: "right" },
    { title: "END", align: "right" },
    { title: "LEFT", align: "right" },
    { title: "TAKEN", align: "right" },
    { title: "WAITING", align: "right" },
    { title: "OLDEST", align: "right" },
    { title: "REPEATED", align: "right" },
    { title: "DEAD", align: "right" },
  ] as const;
  const rows = progress.map((one) => [
    ...[one.topic, one.partition, one.start, one.end, one.left, one.taken, one.waiting],
    ...[one.oldestMs === null ? null : one.oldestMs === 0 ? "0" : formatAge(one.oldestMs), one.repeated, one.givenUp],
  ]);
  const blocked = progress.map(({ blockedReason }) => (blockedReason ? `Blocked: ${escapeControlCharacters(blockedReason)}\n` : ""));
  return `${escapeControlCharacters(group)}  ${facts.join(", ")}\n${rows.length === 0 ? "It has not begun yet\n" : `${table(columns, rows)}${RECENT_COUNTS}\n`}${blocked.join("")}`;
}

function verdictLine(verdict: GroupVerdict | undefined): string {
  return verdict === undefined ? "" : `${escapeControlCharacters(`${verdict.title}. ${verdict.text}`)}\n`;
}

function deadLetterNote(topic: string | undefined): string {
  return topic === undefined
    ? ""
    : `Dead jobs are kept in topic ${topic}; to run them again: ${ottlaCommand("topic send-back", [topic])}\n`;
}

export function membersCommand(context: CommandContext): Command {
  return new Command("members")
    .description("the members of a group: clients, addresses, and the partitions that each has")
    .argument("<group>")
    .action(async (group: string, options: ClusterFlags) => {
      const cluster = clusterOptions(options, context);
      await withClient(cluster, async (ottla) => {
        const [described] = await ottla.admin().describeGroups([group], { signal: context.signal });
        await printItems(context.terminal, cluster.json, (described?.members ?? []).map(withKnownGeneration), {
          emptyMessage: `Group ${group} has no members`,
          columns: [
            { title: "MEMBER" },
            { title: "CLIENT" },
            { title: "HOST" },
            { title: "SUBSCRIBES TO" },
            { title: "PARTITIONS" },
            { title: "" },
          ],
          row: (member) => [
            member.memberId,
            member.clientId || null,
            member.clientHost,
            [...member.topics, ...(member.pattern === "" ? [] : [`/${member.pattern}/`])].join(",") || null,
            partitionList(member.assigned) || null,
            memberRemarks(member).join("; "),
          ],
        });
      });
    });
}

function memberRemarks({ instanceId, assigned, target }: Pick<GroupMember, "instanceId" | "assigned" | "target">): string[] {
  const next = partitionList(target);
  return [
    ...(instanceId === null ? [] : [`static member ${instanceId}`]),
    ...(next === partitionList(assigned) ? [] : [`will have ${next || "none"}`]),
  ];
}

/** Formats partitions as `--topic` takes them: orders:0,1 payments:2. */
export function partitionList(partitions: readonly TopicPartition[]): string {
  const byTopic = new Map<string, number[]>();
  for (const { topic, partition } of partitions) byTopic.set(topic, [...(byTopic.get(topic) ?? []), partition]);
  return [...byTopic]
    .toSorted(([one], [other]) => (one < other ? -1 : 1))
    .map(([topic, numbers]) => `${topic}:${numbers.toSorted((one, other) => one - other).join(",")}`)
    .join(" ");
}

/** The client id and address of a member, for people. */
export function memberLabel({ clientId, clientHost, memberId }: Pick<GroupMember, "clientId" | "clientHost" | "memberId">): string {
  const name = escapeControlCharacters(clientId || memberId);
  return clientHost === "" ? name : `${name} (${clientHost})`;
}
