import type { LogToRestore } from "@ottla/broker";
import type { RestoredPartition } from "@ottla/controller";
import { forEachConcurrently, messageOf } from "@ottla/host";
import { assert } from "@ottla/protocol";
import { BackupError, type BlobReader, emptyChain, extentsFrom, readManifest, sizeFrom } from "@ottla/remote";
import { type NodeConfig, topicSettings } from "@ottla/settings";

const MANIFESTS_AT_ONCE = 64;

export interface PlannedLog extends LogToRestore {
  /** The size of the extents that go to the disk. */
  readonly sizeBytes: number;
}

/** Reads the manifests, and decides what each log has on disk.
 * @param staysTiered whether the new cluster reads the partition's older records from its own store
 * @throws BackupError that names the partition and the object, or the signal's reason */
export async function planLogs(
  partitions: readonly RestoredPartition[],
  staysTiered: (partition: RestoredPartition) => boolean,
  config: NodeConfig,
  read: BlobReader,
  signal: AbortSignal,
): Promise<PlannedLog[]> {
  const plan = async (partition: RestoredPartition): Promise<PlannedLog> => {
    const { topic, cut, upload, configs, leaderEpoch } = partition;
    const name = `${topic}-${cut.partition}`;
    const common = { topic, name, cut, leaderEpoch, settings: topicSettings(config, configs) };
    if (upload === undefined || cut.startOffset >= cut.endOffset)
      return { ...common, chain: emptyChain, startOffset: cut.endOffset, sizeBytes: 0 };
    try {
      const { log: chain } = await readManifest(read, upload);
      assert(chain.endOffset >= cut.endOffset, `the manifest of ${name} ends at ${chain.endOffset}, before its cut ${cut.endOffset} (B1)`);
      let { startOffset } = cut;
      if (staysTiered(partition)) {
        // The last batch is always on disk: the leader compares its epoch with that of the upload.
        const neededFrom = Math.max(startOffset, Math.min(upload.stableOffset, cut.endOffset - 1));
        const { value: first } = await extentsFrom(read, chain.extents, neededFrom).next();
        if (first !== undefined) startOffset = Math.max(startOffset, first.baseOffset);
      }
      return { ...common, chain, startOffset, sizeBytes: await sizeFrom(read, chain.extents, startOffset) };
    } catch (error) {
      signal.throwIfAborted();
      throw new BackupError("PARTITION_FAILED", `Cannot restore partition ${name}: ${messageOf(error)}`, { cause: error });
    }
  };
  const logs: PlannedLog[] = [];
  await forEachConcurrently(partitions, MANIFESTS_AT_ONCE, async (partition) => void logs.push(await plan(partition)));
  return logs;
}
