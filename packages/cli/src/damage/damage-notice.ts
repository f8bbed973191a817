import type { ClusterNode, LogDirDescription } from "@ottla/client";
import { assert, ottlaCommand, uuidFromText } from "@ottla/protocol";
import type { ClusterFlags } from "../invocation.ts";
import { counted } from "../output/size.ts";
import { type DamagedPartition, describeDamage, findDamagedPartitions, type TopicPartitions } from "./damaged-partitions.ts";
import { nextStep, type Recopy, type Step, stepOrder } from "./next-step.ts";
import { readTransactionCommand } from "./read-transaction.ts";

const LISTED_PARTITIONS_MAX = 10;
/** Each `ottla recover` needs a restart of its node, so one command handles many partitions. */
const LOGS_PER_COMMAND_MAX = 100;

interface View {
  readonly cluster: { readonly nodes: readonly Pick<ClusterNode, "nodeId" | "host">[] };
  readonly topics: readonly TopicPartitions[];
  readonly directories: readonly LogDirDescription[];
}

type Connection = Pick<ClusterFlags, "bootstrap" | "context" | "commandConfig">;

interface Planned {
  readonly partition: DamagedPartition;
  readonly step: Step;
}

/**
 * The part of `ottla cluster status` that lists damaged records and transactions in doubt, and gives the next step. Empty if there are none.
 * @param connection the flags with which the status was requested. The printed commands repeat them, so that they reach the same cluster
 */
export function damageNotice(view: View, connection: Connection): string {
  const planned = findDamagedPartitions(view.topics, view.directories)
    .map((partition) => ({ partition, step: nextStep(partition) }))
    .toSorted((a, b) => stepOrder.indexOf(a.step.kind) - stepOrder.indexOf(b.step.kind));
  const [first] = planned;
  if (first === undefined) return "";
  const due = planned.filter(({ step }) => step.kind === first.step.kind);
  const unlisted = planned.length - LISTED_PARTITIONS_MAX;
  const flags = connectionFlags(connection);
  const lines = [
    ...planned.slice(0, LISTED_PARTITIONS_MAX).map(({ partition }) => `${nameOf(partition)}: ${problemOf(partition)}`),
    ...(unlisted > 0 ? [`and ${counted(unlisted, "more partition")}, which later steps will name`] : []),
    "",
    ...instructions(first, due, view, flags),
    "Then check again for the next step:",
    `  ${ottlaCommand("cluster status", [], flags)}`,
  ];
  return `\n${lines.join("\n")}\n`;
}

/** @param due all partitions whose next step is of the same kind as that of the first */
function instructions({ partition, step }: Planned, due: readonly Planned[], view: View, flags: readonly string[]): string[] {
  const name = nameOf(partition);
  switch (step.kind) {
    case "start":
      return [
        `Next step: start ${step.nodeIds.map((nodeId) => nodeOnMachine(view, nodeId)).join(" and ")}.`,
        `A replica of ${name} there does not respond, and it may still have the damaged records.`,
        "If you stopped the node for ottla recover, finish the steps that ottla recover prints, and then start the node.",
        'If the node is gone for good, see "Replace a dead node" in the manual.',
      ];
    case "wait":
      return [
        `Next step: wait, and stop no node. The replicas of ${name} are still copying records from each other.`,
        'If a broker is listed above as "held up" for more than a minute, remove the cause that is given there.',
      ];
    case "copy":
      return [
        `Next step: node ${step.sourceId} has a repaired replica of ${name}, so let node ${step.nodeId} copy it.`,
        "Run each line below whole, on any machine. It removes a damaged replica, adds it again, and waits until the copy is complete.",
        ...due
          .slice(0, LISTED_PARTITIONS_MAX)
          .flatMap((each) => (each.step.kind === "copy" ? `  ${recopyCommand(each.partition, each.step, flags)}` : [])),
      ];
    case "decide":
      return [
        `Next step: no replica of ${name} has these records, so you must restore them from a copy of the file, or give them up.`,
        ...recoverInstructions(step.nodeId, due, view),
      ];
    case "repeat":
      return [
        `Next step: node ${step.sourceId} has a repaired replica of ${name}, but node ${step.nodeId} may have records that were given up on node ${step.sourceId}.`,
        `If you have given up no offsets on node ${step.sourceId}, run this line on any machine, so that node ${step.nodeId} copies the partition:`,
        `  ${recopyCommand(partition, step, flags)}`,
        `Otherwise give up the damaged offsets on node ${step.nodeId} too, and give each transaction the same outcome as on node ${step.sourceId}.`,
        ...recoverInstructions(step.nodeId, [{ partition, step }], view),
      ];
    case "resolve": {
      const resolve = (outcome: string): string =>
        ottlaCommand("transaction resolve", [partition.topic, `${partition.partition}`, `${step.firstOffset}`], [outcome, ...flags]);
      return [
        `Next step: find out whether the transaction at offset ${step.firstOffset} of ${name} was committed. These commands run on any machine.`,
        "Read its records, and compare them with your application's results:",
        `  ${readTransactionCommand({ ...partition, ...step }, flags)}`,
        "If it was committed (this cannot be undone):",
        `  ${resolve("--commit")}`,
        "If it was aborted (this cannot be undone):",
        `  ${resolve("--abort")}`,
      ];
    }
  }
}

/** The command names its logs, so that `--accept-loss` cannot give up offsets that must be handled on another node. */
function recoverInstructions(nodeId: number, due: readonly Planned[], view: View): string[] {
  const logDirectory = view.directories.find((each) => each.nodeId === nodeId)?.directory;
  assert(logDirectory !== undefined, `node ${nodeId} has described a log but no directory`);
  const dataDir = logDirectory.replace(/[/\\]log$/, "");
  const logs = due
    .filter(({ step }) => "nodeId" in step && step.nodeId === nodeId)
    .slice(0, LOGS_PER_COMMAND_MAX)
    .flatMap(({ partition: { topic, topicId, partition } }) => ["--log", `${uuidFromText(topicId)}-${partition}=${topic}`]);
  return [
    `Stop ${nodeOnMachine(view, nodeId)}, and run this command there. It gives nothing up, and prints the commands for both choices:`,
    `  ${ottlaCommand("recover", [], ["--data-dir", dataDir, ...logs])}`,
  ];
}

function recopyCommand({ topic, partition }: DamagedPartition, { withoutNode, withNode }: Recopy, flags: readonly string[]): string {
  return [withoutNode, withNode]
    .map((replicas) => ottlaCommand("partition reassign", [topic, `${partition}`], ["--to", replicas.join(","), "--wait", ...flags]))
    .join(" && ");
}

function problemOf({ logs }: DamagedPartition): string {
  const offsets = logs.flatMap(({ inDoubt = [] }) => inDoubt.map(({ firstOffset }) => firstOffset));
  const inDoubt = offsets.length === 0 ? "" : `the transaction at offset ${offsets[0]} is in doubt`;
  return [describeDamage(logs), inDoubt].filter((text) => text !== "").join("; ");
}

function nameOf({ topic, partition }: DamagedPartition): string {
  return `${topic}-${partition}`;
}

function nodeOnMachine({ cluster }: View, nodeId: number): string {
  const host = cluster.nodes.find((node) => node.nodeId === nodeId)?.host ?? "";
  return host === "" ? `node ${nodeId}` : `node ${nodeId} on the machine ${host}`;
}

/** Flags for a login are left out, because they may hold a password. */
function connectionFlags({ bootstrap, context, commandConfig }: Connection): string[] {
  const flags = { "--bootstrap": bootstrap, "--context": context, "--command-config": commandConfig };
  return Object.entries(flags).flatMap(([flag, value]) => (value === undefined ? [] : [flag, value]));
}
