import type { ClusterNode, LogDirDescription } from "@ottla/client";
import { assert, formatRange, ottlaCommand, uuidFromText } from "@ottla/protocol";
import { counted } from "../output/size.ts";
import { type DamagedPartition, describeDamage, findDamagedPartitions, type TopicPartitions } from "./damaged-partitions.ts";
import { nextStep, type Step, stepOrder } from "./next-step.ts";
import { readTransactionCommand } from "./read-transaction.ts";

const LISTED_PARTITIONS_MAX = 10;
/** Each `ottla recover` needs a restart of its node, so one command handles many partitions. */
const LOGS_PER_COMMAND_MAX = 100;
const replicasExplanation = "--replicas lists all nodes that have the partition, damaged or not. The same nodes have it afterwards.";

interface View {
  readonly cluster: { readonly nodes: readonly Pick<ClusterNode, "nodeId" | "host" | "draining">[] };
  readonly topics: readonly TopicPartitions[];
  readonly directories: readonly LogDirDescription[];
}

interface Planned {
  readonly partition: DamagedPartition;
  readonly step: Step;
}

/**
 * The part of `ottla cluster status` that lists damaged records and transactions in doubt, and gives the next step. Empty if there are none.
 * @param flags the flags with which the printed commands reach the same cluster
 */
export function damageNotice(view: View, flags: readonly string[]): string {
  const draining = view.cluster.nodes.filter((node) => node.draining).map(({ nodeId }) => nodeId);
  const planned = findDamagedPartitions(view.topics, view.directories)
    .map((partition) => ({ partition, step: nextStep(partition, draining) }))
    .toSorted((a, b) => stepOrder.indexOf(a.step.kind) - stepOrder.indexOf(b.step.kind));
  const [first] = planned;
  if (first === undefined) return "";
  const due = planned.filter(({ step }) => step.kind === first.step.kind);
  const unlisted = planned.length - LISTED_PARTITIONS_MAX;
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

/**
 * The lines that tell the operator how to carry out the next step for one partition.
 * @param due all partitions that need this kind of step, including that partition
 */
function instructions({ partition, step }: Planned, due: readonly Planned[], view: View, flags: readonly string[]): string[] {
  const name = nameOf(partition);
  switch (step.kind) {
    case "start":
      return [
        `Next step: start ${step.nodeIds.map((nodeId) => nodeOnMachine(view, nodeId)).join(" and ")}.`,
        `A replica of ${name} there does not respond, and it may still have the damaged records.`,
        "A node that was just started needs a few seconds to respond, or longer if it has to recover large logs. If you have just started it, wait.",
        "If you stopped the node for ottla recover, finish the steps that ottla recover prints, and then start the node.",
        'If the node is gone for good, see "Replace a dead node" in the manual.',
      ];
    case "cancel-drain":
      return [
        `Next step: cancel the drain of node ${step.nodeId}, because it would delete a replica of ${name} that the repair may need.`,
        "Drain the node again when the cluster is healthy.",
        `  ${ottlaCommand("broker drain", [`${step.nodeId}`], ["--cancel", ...flags])}`,
      ];
    case "wait":
      return [
        `Next step: wait, and stop no node. The replicas of ${name} are still being copied or compared.`,
        'If a broker is listed above as "held up" for more than a minute, remove the cause that is given there.',
        ...due.slice(0, LISTED_PARTITIONS_MAX).flatMap((each) => moveWarning(each.partition, flags)),
      ];
    case "copy":
      return [
        `Next step: node ${step.sourceId} has a repaired replica of ${name}, so let the damaged replicas copy it.`,
        "If you have restored a file without checking it with ottla recover, check it first: the repaired replica may have other damage.",
        "Run each command below. It deletes one damaged replica at a time, with its damaged files, and waits until the new copy is complete.",
        "A replica that has just been replaced counts as repaired too, so the command may copy the next replica from there.",
        replicasExplanation,
        ...due.slice(0, LISTED_PARTITIONS_MAX).map((each) => `  ${repairCommand(each.partition, flags)}`),
      ];
    case "decide":
      return [
        `Next step: no replica of ${name} has these records, so you must restore them from a copy of the file, or give them up.`,
        ...recoverInstructions(step.nodeId, due, view),
        ...logsOfCommand(step.nodeId, due).flatMap((each) => filesElsewhere(each, step.nodeId, view)),
      ];
    case "repeat":
      return [
        `Next step: node ${step.sourceId} has a repaired replica of ${name}, but node ${step.nodeId} may have intact records that were given up on node ${step.sourceId}. Choose A or B.`,
        "",
        `A. Let the damaged replicas copy node ${step.sourceId}. This deletes any such records for good. It loses nothing if you have given up no offsets on node ${step.sourceId}.`,
        replicasExplanation,
        `  ${repairCommand(partition, ["--accept-loss", ...flags])}`,
        "",
        `B. Keep such records, and give up the damaged offsets on node ${step.nodeId} too. Give each transaction the same outcome as on node ${step.sourceId}.`,
        "The replicas may then differ, so that it depends on the leader which records consumers get.",
        ...recoverInstructions(step.nodeId, [{ partition, step }], view),
        "",
      ];
    case "resolve": {
      const resolve = (outcome: string): string =>
        ottlaCommand("transaction resolve", [partition.topic, `${partition.partition}`, `${step.firstOffset}`], [outcome, ...flags]);
      return [
        `Next step: find out whether the transaction at offset ${step.firstOffset} of ${name} was committed.`,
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

function moveWarning(partition: DamagedPartition, flags: readonly string[]): string[] {
  if (partition.removing.length === 0) return [];
  return [
    `A reassignment will delete the replica of ${nameOf(partition)} on node ${partition.removing.join(", ")}. If you have restored a file there, or want to, cancel it now:`,
    `  ${ottlaCommand("partition reassign", [partition.topic, `${partition.partition}`], ["--cancel", ...flags])}`,
  ];
}

/**
 * Warns if `nodeId` lacks some records, but the damaged file that held them is on another node. The operator can restore that file only on
 * the other node, and loses that chance by continuing on `nodeId`, because `ottla partition repair` later deletes the other replica.
 */
function filesElsewhere(partition: DamagedPartition, nodeId: number, view: View): string[] {
  const gapsHere = partition.logs.find((log) => log.nodeId === nodeId)?.gaps ?? [];
  const unrestorable = gapsHere.filter(({ state, file }) => state !== "given-up" && file === null);
  return partition.logs.flatMap(({ nodeId: otherId, gaps = [] }) => {
    const gap = gaps.find(
      ({ state, file, from, until }) =>
        state !== "given-up" && file !== null && unrestorable.some((here) => here.from < until && from < here.until),
    );
    if (gap === undefined) return [];
    return [
      `Warning: the damaged file for ${formatRange(gap)} of ${nameOf(partition)} is on node ${otherId}, not on node ${nodeId}: ${gap.file}`,
      `You can restore the files of only one node. If you continue on node ${nodeId}, you must give up these offsets, and a later step deletes that file.`,
      `To restore that file instead, stop ${nodeOnMachine(view, otherId)}, and run this command there:`,
      `  ${recoverCommand(otherId, [partition], view)}`,
    ];
  });
}

function recoverInstructions(nodeId: number, due: readonly Planned[], view: View): string[] {
  return [
    `Stop ${nodeOnMachine(view, nodeId)}, and run this command there. It gives nothing up, and tells you how to continue:`,
    `  ${recoverCommand(nodeId, logsOfCommand(nodeId, due), view)}`,
  ];
}

function logsOfCommand(nodeId: number, due: readonly Planned[]): DamagedPartition[] {
  return due.flatMap(({ partition, step }) => ("nodeId" in step && step.nodeId === nodeId ? partition : [])).slice(0, LOGS_PER_COMMAND_MAX);
}

/**
 * Builds the `ottla recover` command for one node. The command lists these partitions with `--log`, so that adding `--accept-loss` cannot
 * give up offsets of other partitions, which the operator may have to repair on another node.
 */
function recoverCommand(nodeId: number, partitions: readonly DamagedPartition[], view: View): string {
  const described = view.directories.find((each) => each.nodeId === nodeId);
  assert(described !== undefined, `node ${nodeId} has described a log but no directory`);
  const dataDir = described.directory.replace(/[/\\]log$/, "");
  const logs = partitions.flatMap(({ topic, topicId, partition }) => ["--log", `${uuidFromText(topicId)}-${partition}=${topic}`]);
  return ottlaCommand("recover", [], ["--data-dir", dataDir, ...logs]);
}

function repairCommand({ topic, partition, replicas }: DamagedPartition, flags: readonly string[]): string {
  return ottlaCommand("partition repair", [topic, `${partition}`], ["--replicas", replicas.join(","), ...flags]);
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
