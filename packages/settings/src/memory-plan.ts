// Divides the memory that a node's process may use among its buffers, caches and state (docs/operations/sizing.md).
import { MAX_DECOMPRESSED_BYTES } from "@ottla/protocol";
import { brokerSettingTable } from "./broker-settings.ts";
import type { LoadedConfig } from "./load.ts";
import { type NodeConfig, nodeSettings } from "./node-settings.ts";
import { dottedName } from "./setting.ts";

const MiB = 1 << 20;
/** What a node needs before it has any work: Node.js, the compiled code, and the heap of an empty cluster. */
const BASE_BYTES = 96 * MiB;
/** From this limit on, every budget has its full size. The budgets then add up to about half of it; the rest is for the heap and garbage. */
const FULL_PLAN_BYTES = 4096 * MiB;
/** Below this limit a node is likely to be killed under load. */
export const LEAST_MEMORY_BYTES = 192 * MiB;
/** What a replica takes while it is written to. An idle one takes half of that. */
const BYTES_PER_REPLICA = 50 << 10;
/** A state with five batches takes about 600 bytes of heap, and a broker may hold a quarter more states than its limit. */
const BYTES_PER_PRODUCER_STATE = 750;
/** An aborted transaction takes 32 bytes, in an array that may be a third empty. */
const BYTES_PER_ABORTED_TRANSACTION = 48;

/** The budgets that a setting overrides, each with the least that the plan gives it. The setting's default is its full size. */
const plannedSettings = {
  queuedMaxRequestBytes: 8 * MiB,
  logCacheBytes: 6 * MiB,
  logJournalBytes: 16 * MiB,
  remoteStorageObjectBytes: 2 * MiB,
  remoteStorageCacheBytes: 8 * MiB,
  offsetsMaxCount: 20_000,
  transactionalIdMaxCount: 5_000,
} as const satisfies Partial<Record<keyof NodeConfig, number>>;

/** The other budgets: their full size, and the least that the plan gives them. */
const budgets = {
  /** The default of log.cleaner.dedupe.buffer.size, which can change while the node runs. */
  compactionMap: [brokerSettingTable.logCleanerDedupeBufferSize.default, 4 * MiB],
  /** The dead buffers of one thread. V8 itself collects them at 64 MiB, so this has an effect only below about 1 GiB. */
  garbage: [256 * MiB, 12 * MiB],
  segmentIndexes: [64 * MiB, 4 * MiB],
  shareBatches: [32 * MiB, 4 * MiB],
  /** The objects that a refill or a restore has downloaded and not written yet. */
  downloads: [96 * MiB, 8 * MiB],
  /** How much the HTTP/2 windows of a gRPC listener may grow together. */
  receiveWindows: [128 * MiB, 8 * MiB],
} as const;

/** These budgets reject what does not fit instead of slowing it down, and are seldom used. So they have their full size much earlier. */
const rejectingBudgets = {
  httpBodies: 160 * MiB,
  /** Large decompressed batches for HTTP readers, in each of two threads. */
  httpReads: 256 * MiB,
  /** What a produced batch may expand to while it is checked. */
  checkedBatch: MAX_DECOMPRESSED_BYTES,
} as const;
const FULL_REJECTING_BYTES = 1024 * MiB;
const LEAST_REJECTING_BYTES = 16 * MiB;

export type MemoryBudget = keyof typeof budgets | keyof typeof rejectingBudgets;

type PlannedConfig = Pick<NodeConfig, "nodeMemoryBytes">;

export function memoryBudget(config: PlannedConfig, name: MemoryBudget): number {
  if (name === "httpBodies" || name === "httpReads" || name === "checkedBatch")
    return Math.max(LEAST_REJECTING_BYTES, Math.floor(shareOf(config, FULL_REJECTING_BYTES) * rejectingBudgets[name]));
  const [fullBytes, leastBytes] = budgets[name];
  return scaledToMemory(config, fullBytes, leastBytes);
}

/** Scales any amount, such as bytes or a count of items, down to this node's memory.
 * @param full what a node with 4 GiB or more gets */
export function scaledToMemory(config: PlannedConfig, full: number, least: number): number {
  return Math.max(least, Math.floor(shareOf(config, FULL_PLAN_BYTES) * full));
}

function shareOf({ nodeMemoryBytes }: PlannedConfig, fullFromBytes: number): number {
  return nodeMemoryBytes < 0 ? 1 : Math.min(1, (nodeMemoryBytes - BASE_BYTES) / (fullFromBytes - BASE_BYTES));
}

/** How many replicas fit into the memory that the budgets and their garbage leave. */
export function replicasWithinMemory({ nodeMemoryBytes }: PlannedConfig): number {
  return nodeMemoryBytes < 0 ? Infinity : Math.max(0, Math.floor((nodeMemoryBytes - BASE_BYTES) / 2 / BYTES_PER_REPLICA));
}

/** The limit on a broker's producer states: producer.state.max.count, or else what fits into an eighth of the spare memory.
 * @param heapLimitBytes the states also take at most a quarter of this, which may be far less than the memory */
export function producerStatesWithinMemory(
  config: PlannedConfig & Pick<NodeConfig, "producerStateMaxCount">,
  heapLimitBytes = Infinity,
): number {
  if (config.producerStateMaxCount > 0) return config.producerStateMaxCount;
  return Math.floor(Math.min(spareBytes(config) / 8, heapLimitBytes / 4) / BYTES_PER_PRODUCER_STATE);
}

/** How many aborted transactions fit into a sixteenth of the spare memory. */
export function abortedTransactionsWithinMemory(config: PlannedConfig): number {
  return Math.floor(spareBytes(config) / 16 / BYTES_PER_ABORTED_TRANSACTION);
}

/** The memory beyond what an empty node needs. A node with too little still gets some, so that it accepts producers. */
function spareBytes({ nodeMemoryBytes }: PlannedConfig): number {
  return Math.max(LEAST_MEMORY_BYTES, nodeMemoryBytes < 0 ? FULL_PLAN_BYTES : nodeMemoryBytes) - BASE_BYTES;
}

/** The memory that a node may use; -1 if that is unknown.
 * @param availableBytes the limit of the process, which node.memory.bytes overrides */
export function memoryLimitOf({ nodeMemoryBytes }: PlannedConfig, availableBytes: number | undefined): number {
  return nodeMemoryBytes < 0 ? (availableBytes ?? -1) : nodeMemoryBytes;
}

/** Gives the planned settings their values for this node's memory, unless they are set explicitly. */
export function withMemoryPlan(loaded: LoadedConfig, availableBytes: number | undefined): LoadedConfig {
  const { grpcMaxMessageBytes } = loaded.config;
  const limit = { nodeMemoryBytes: memoryLimitOf(loaded.config, availableBytes) };
  const least = {
    ...plannedSettings,
    // The largest request must still fit.
    queuedMaxRequestBytes: Math.max(plannedSettings.queuedMaxRequestBytes, grpcMaxMessageBytes),
  };
  const values: Record<string, number> = { ...limit };
  for (const key of Object.keys(least) as (keyof typeof least)[])
    if (loaded.entries.get(dottedName(key))?.source === "default")
      values[key] = scaledToMemory(limit, nodeSettings[key].default, least[key]);
  const entries = new Map(loaded.entries);
  for (const [key, value] of Object.entries(values)) {
    const entry = entries.get(dottedName(key));
    if (entry !== undefined) entries.set(dottedName(key), { ...entry, value: String(value) });
  }
  return { ...loaded, config: { ...loaded.config, ...values }, entries };
}

/** All budgets, for the log. */
export function describeMemoryPlan(config: NodeConfig): Record<string, number> {
  const ofSettings = (Object.keys(plannedSettings) as (keyof typeof plannedSettings)[]).map((key) => [dottedName(key), config[key]]);
  const others = (Object.keys({ ...budgets, ...rejectingBudgets }) as MemoryBudget[]).map((name) => [name, memoryBudget(config, name)]);
  return Object.fromEntries([...ofSettings, ...others]);
}
