import type { ClusterNode, ClusterSummary, ScheduleListing } from "@ottla/client";
import { type ClusterView, troubleOf, verdictLine } from "@ottla/client/internal";
import { describeOverdue, describeUnreplicated, holdLine } from "@ottla/protocol";
import { fullDiskNotices } from "../disk-space/full-disk-notice.ts";
import { describeReassignment } from "../output/partition-trouble.ts";
import { counted, formatAge, formatBytes } from "../output/size.ts";
import { type Cell, type Column, table } from "../output/table.ts";
import { backupNotice } from "./backup-status.ts";
import { nodeState } from "./broker.ts";
import { memberTable } from "./controller.ts";

/** At most this many partitions or transactions are listed; `ottla partition list` shows all. */
const LISTED_MAX = 10;
/** The problems that a partition can have, the worst first. */
const troubleOrder = ["offline", "below-min-isr", "under-replicated"];

/** The legend of the tables, for `ottla cluster status --help`. */
export const statusColumns = `Nodes:
  STATE            live: it serves requests; fenced: the controllers get no heartbeats from it, other brokers lead its partitions; demoted: it is slow or unreachable, other brokers lead its partitions; draining: its replicas move away
  LEADS            partitions that clients write to and read from there
  REPLICAS         partitions of which it holds a copy, those that it leads included
  RECORDS ON DISK  bytes of all its logs
  DISK FREE        below log.min.free.bytes it refuses records
  FILES CHECKED    when it last finished reading all its logs to find damage
Controllers:
  ROLE             leader: the active controller; voter: elects the leader, a majority of voters must run; learner: replicates the metadata but has no vote
  INDEX            the last entry of the cluster's metadata that it holds
  BEHIND           how many entries it lacks
  LAST HEARD       when the leader last heard from it
  DIRECTORY        id of its directory on disk: a node with a new directory counts as a different voter
Partitions that need attention:
  offline          no leader: it cannot be written or read
  below-min-isr    fewer in sync than min.insync.replicas: acks=all is refused
  under-replicated a replica is not in sync`;

/** Formats the output of `ottla cluster status`: the health line, notices, nodes, controllers, and the partitions that need attention. */
export function statusText(status: ClusterSummary, view: ClusterView, connectionFlags: readonly string[]): string {
  const { cluster, quorum } = view;
  return [
    `${verdictLine(status)}\n`,
    // One line for each right that the user lacks to see the whole status.
    ...view.missingRights.map((missing) => `${missing}\n`),
    ...(view.missingRights.length > 0 ? ["The counts below include only the topics that this user may see\n"] : []),
    ...uncheckedNotice(status),
    ...demotionNotices(view),
    ...fullDiskNotices(view, connectionFlags),
    ...(status.underWay.length > 0 ? [`Under way: ${status.underWay.join(", ")}\n`] : []),
    ...(status.nearLimits ?? []).map(({ message }) => `${message}\n`),
    ...shareGroupNotices(status, connectionFlags),
    ...unreplicatedNotices(status, view, connectionFlags),
    ...overdueScheduleNotices(status.schedules ?? [], connectionFlags),
    ...longTransactionNotice(status),
    ...backupNotice(status.backup),
    ...certificateNotices(status),
    `Cluster ${cluster.clusterId}, ${counted(status.topics, "topic")}, ${counted(status.partitions, "partition")}${view.isKafka ? "" : `, metadata index ${cluster.metadataIndex}`}\n\n`,
    nodeTable({ ...view, silent: status.silent }),
    "\n",
    quorum === null
      ? `Controllers: ${view.isKafka ? "not described by this cluster" : view.mayDescribeNodes ? "none answers; the brokers continue with the last known metadata" : "not shown to this user"}\n`
      : `Controller ${quorum.leaderId} leads term ${quorum.term}\n${memberTable(quorum.members, quorum)}`,
    troubledPartitionTable(view),
  ].join("");
}

function uncheckedNotice({ verdict, healthy, unchecked }: ClusterSummary): string[] {
  if (verdict === "needs-attention" && unchecked.length > 0) return [`Not everything was checked: ${unchecked.join(", ")}\n`];
  return verdict === "unknown" && healthy === true ? ["Everything that the cluster does report is in order, so --exit-code gives 0\n"] : [];
}

function demotionNotices({ cluster }: ClusterView): string[] {
  return cluster.nodes
    .filter(({ demoted, fenced }) => demoted !== undefined && !fenced)
    .map(
      ({ nodeId }) =>
        `Other brokers lead in place of broker ${nodeId} where they can. Fix the cause on its machine: it then returns by itself\n`,
    );
}

function shareGroupNotices({ shareGroupHolds: holds = [] }: ClusterSummary, connectionFlags: readonly string[]): string[] {
  const lines = holds.slice(0, LISTED_MAX).map((hold) => `${holdLine(hold, connectionFlags)}\n`);
  return holds.length > LISTED_MAX ? [...lines, "More topics are kept beyond their retention: add --json to list them\n"] : lines;
}

function unreplicatedNotices(
  { unreplicatedTopics: topics = [] }: ClusterSummary,
  { isKafka }: ClusterView,
  connectionFlags: readonly string[],
): string[] {
  const lines = topics.slice(0, LISTED_MAX).map((topic) => {
    const { text, command } = describeUnreplicated(topic, isKafka ? [] : connectionFlags);
    // The command needs a gRPC listener, which Apache Kafka does not have.
    return `${text} ${command}${isKafka ? " (with the address of a gRPC listener; on Kafka, use kafka-reassign-partitions)" : ""}\n`;
  });
  return topics.length > LISTED_MAX
    ? [...lines, `${topics.length - LISTED_MAX} more topics have one replica: add --json to list them\n`]
    : lines;
}

export function overdueScheduleNotices(schedules: readonly ScheduleListing[], connectionFlags: readonly string[]): string[] {
  const overdue = schedules.filter(({ state }) => state === "overdue");
  const lines = overdue.slice(0, LISTED_MAX).map((schedule) => {
    const { text, command } = describeOverdue(schedule, formatAge, connectionFlags);
    return `${text} ${command}\n`;
  });
  return overdue.length > LISTED_MAX ? [...lines, `${overdue.length} schedules are overdue in all (see schedule list)\n`] : lines;
}

function longTransactionNotice({ longTransactions }: ClusterSummary): string[] {
  if (longTransactions.length === 0) return [];
  const named = longTransactions.slice(0, LISTED_MAX).map(({ transactionalId, state, startedMs, changedMs }) => {
    // Only an open transaction has `startedMs`. For one that is committing or aborting, show how long it has been in that state.
    const age = formatAge(Date.now() - (startedMs ?? changedMs));
    return `${transactionalId} (${startedMs === null ? state : "open"} for ${age})`;
  });
  const more = longTransactions.length > LISTED_MAX ? ` and ${longTransactions.length - LISTED_MAX} more` : "";
  return [`Consumers with read_committed wait for ${named.join(", ")}${more}: see ottla transaction describe\n`];
}

function certificateNotices({ endingCertificates }: ClusterSummary): string[] {
  return endingCertificates.map(({ nodeId, endsMs }) => {
    const ends = `${endsMs < Date.now() ? "expired" : "expires"} on ${new Date(endsMs).toISOString().slice(0, 10)}`;
    return `The certificate of node ${nodeId} ${ends}: renew its file (ssl.keystore.location); no restart is needed\n`;
  });
}

function nodeTable({ cluster, topics, directories, silent, isKafka }: ClusterView): string {
  const partitions = topics.flatMap((topic) => topic.partitions);
  return table(
    [
      { title: "NODE", align: "right" },
      { title: "ADDRESS" },
      { title: "ROLES" },
      { title: "STATE" },
      { title: "LEADS", align: "right" },
      { title: "REPLICAS", align: "right" },
      { title: "RACK" },
      { title: "VERSION" },
      ...diskColumns,
      ...(isKafka ? [] : [{ title: "FILES CHECKED" }]),
    ],
    cluster.nodes.map((node) => [
      node.nodeId,
      node.broker ? `${node.host}:${node.port}` : null,
      rolesCell(node),
      node.broker ? (silent.includes(node.nodeId) ? `${nodeState(node)}, not answering` : nodeState(node)) : null,
      node.broker ? partitions.filter(({ leader }) => leader === node.nodeId).length : null,
      node.broker ? partitions.filter(({ replicas }) => replicas.includes(node.nodeId)).length : null,
      node.rack === "" ? null : node.rack,
      node.version === "" ? null : node.version,
      ...diskCells(node, directories),
      ...(isKafka ? [] : [scrubCell(node, directories)]),
    ]),
  );
}

function scrubCell({ nodeId }: ClusterNode, directories: ClusterView["directories"]): Cell {
  const directory = directories.find((each) => each.nodeId === nodeId);
  if (directory === undefined) return null;
  return directory.lastScrubMs === undefined ? "not yet" : `${formatAge(Math.max(0, Date.now() - directory.lastScrubMs))} ago`;
}

export function rolesCell({ voter, broker }: ClusterNode): string {
  return [...(voter ? ["controller"] : []), ...(broker ? ["broker"] : [])].join(",");
}

export const diskColumns: readonly Column[] = [
  { title: "RECORDS ON DISK", align: "right" },
  { title: "DISK FREE", align: "right" },
];

/** A node's cells for {@link diskColumns}. They are empty if the node has not described its log directory. */
export function diskCells({ nodeId }: ClusterNode, directories: ClusterView["directories"]): Cell[] {
  const directory = directories.find((each) => each.nodeId === nodeId);
  if (directory === undefined) return [null, null];
  return [formatBytes(directory.partitions.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)), formatBytes(directory.freeBytes)];
}

/** Lists the partitions that have a problem or are being reassigned, the worst first. */
function troubledPartitionTable({ topics, directories }: ClusterView): string {
  const rows = topics
    .flatMap(({ name, partitions }) => partitions.map((state) => ({ name, state, trouble: troubleOf(state) })))
    .filter(({ state, trouble }) => trouble !== null || state.adding.length + state.removing.length > 0)
    .toSorted((a, b) => rank(a.trouble) - rank(b.trouble));
  if (rows.length === 0) return "";
  const cells = rows
    .slice(0, LISTED_MAX)
    .map(({ name, state, trouble }) => [
      `${name}-${state.partition}`,
      state.leader < 0 ? "none" : state.leader,
      state.replicas.join(","),
      state.inSyncReplicas.join(","),
      [trouble ?? "", describeReassignment(state), ...replicationObstacles(directories, name, state.partition)]
        .filter((text) => text !== "")
        .join("; "),
    ]);
  const more = rows.length > LISTED_MAX ? `and ${rows.length - LISTED_MAX} more: ottla partition list --unhealthy (or --moving)\n` : "";
  const columns = [{ title: "PARTITION" }, { title: "LEADER" }, { title: "REPLICAS" }, { title: "IN SYNC" }, { title: "" }];
  return `\n${table(columns, cells)}${more}`;
}

function rank(trouble: string | null): number {
  return trouble === null ? troubleOrder.length : troubleOrder.indexOf(trouble);
}

/** Says which brokers cannot bring their replica of a partition up to date, and why. */
function replicationObstacles(directories: ClusterView["directories"], topic: string, partition: number): string[] {
  return directories.flatMap(({ nodeId, partitions }) =>
    partitions
      .filter((held) => held.topic === topic && held.partition === partition && held.hindered !== "")
      .map(({ hindered }) => `broker ${nodeId} is held up: ${hindered}`),
  );
}
