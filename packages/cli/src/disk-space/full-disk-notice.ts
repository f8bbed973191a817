import type { ClusterView } from "@ottla/client/internal";
import { ottlaCommand } from "@ottla/protocol";
import { formatBytes } from "../output/size.ts";
import { trimCommandLine } from "./forecast-text.ts";
import { sum } from "./forecast.ts";
import { bytesByTopic } from "./topic-sizes.ts";

const LARGEST_TOPICS_MAX = 3;

type Disk = ClusterView["directories"][number];

/** For `ottla cluster status`: a paragraph for each broker that refuses writes because its disk is full, with the next step. */
export function fullDiskNotices(
  { cluster, directories }: Pick<ClusterView, "cluster" | "directories">,
  connectionFlags: readonly string[],
): string[] {
  return directories
    .filter(({ freeBytes, leastFreeBytes }) => freeBytes < leastFreeBytes)
    .map((disk) => {
      const { nodeId, directory, freeBytes, totalBytes, leastFreeBytes } = disk;
      const node = cluster.nodes.find((one) => one.nodeId === nodeId);
      const address = node === undefined ? "" : ` (${node.host}:${node.port})`;
      const space = `${formatBytes(freeBytes)} of ${formatBytes(totalBytes)} are free at ${directory}`;
      const headline = `The disk of broker ${nodeId}${address} is full: ${space}. The broker needs ${formatBytes(leastFreeBytes - freeBytes)} more to accept writes again.`;
      return `${[headline, ...nextSteps(disk, connectionFlags)].join("\n  ")}\n`;
    });
}

function nextSteps(disk: Disk, connectionFlags: readonly string[]): string[] {
  const { nodeId, freeBytes, totalBytes, leastFreeBytes, partitions } = disk;
  const recordBytes = sum(partitions.map(({ sizeBytes }) => sizeBytes));
  const usage = `Records take ${formatBytes(recordBytes)} of it, and other files ${formatBytes(Math.max(0, totalBytes - freeBytes - recordBytes))}.`;
  const grow =
    "Next: grow that disk, or remove files that are not Ottla's from it. Never remove files from the node's data directory. Writes resume without a restart.";
  const move = `Or move replicas to a broker with room, which you may have to add: ${ottlaCommand("cluster balance", [], connectionFlags)}. Partitions that were assigned by hand need "ottla partition reassign".`;
  if (freeBytes + recordBytes < leastFreeBytes) return [`${usage} Deleting records cannot free enough.`, grow, move];
  const largest = [...bytesByTopic([disk])]
    .filter(([, bytes]) => bytes > 0)
    .toSorted(([, a], [, b]) => b - a)
    .slice(0, LARGEST_TOPICS_MAX);
  const [first] = largest;
  if (first === undefined) return [usage, grow, move];
  return [
    `${usage} The largest topics on broker ${nodeId}: ${largest.map(([topic, bytes]) => `${topic} (${formatBytes(bytes)})`).join(", ")}.`,
    grow,
    move,
    `If you must delete records instead, this shows what that would free, and deletes nothing: ${trimCommandLine(first[0], null, "end", ["--dry-run", ...connectionFlags])}`,
  ];
}
