import { scaledToMemory } from "./memory-plan.ts";
import type { NodeConfig } from "./node-settings.ts";

const MiB = 1 << 20;
/** One setting raises the limits of committed offsets and of their metadata together. */
const METADATA_BYTES_PER_OFFSET = 250;

/** The limits on what the whole cluster stores in memory (docs/reference/limits.md). A node loads all of it at each start, so more than
 * fits would get the node killed again and again. */
export interface MetadataLimits {
  /** A single node could still load this many, although it warns of its replicas much earlier. */
  readonly partitions: number;
  readonly acls: number;
  readonly quotas: number;
  readonly users: number;
  /** Those that only have settings count too. */
  readonly schemaSubjects: number;
  /** Of all subjects, soft-deleted ones included. Every schema has at least one. */
  readonly schemaVersions: number;
  /** The texts and references of all schemas. */
  readonly schemaBytes: number;
  /** The metadata texts of all committed offsets. */
  readonly offsetMetadataBytes: number;
}

export function metadataLimits(config: NodeConfig): MetadataLimits {
  return {
    partitions: scaledToMemory(config, 200_000, 4_000),
    acls: scaledToMemory(config, 50_000, 5_000),
    quotas: scaledToMemory(config, 10_000, 2_000),
    users: scaledToMemory(config, 100_000, 2_000),
    schemaSubjects: scaledToMemory(config, 50_000, 2_000),
    schemaVersions: scaledToMemory(config, 100_000, 10_000),
    schemaBytes: scaledToMemory(config, 64 * MiB, 8 * MiB),
    offsetMetadataBytes: Math.max(4 * MiB, METADATA_BYTES_PER_OFFSET * config.offsetsMaxCount),
  };
}
