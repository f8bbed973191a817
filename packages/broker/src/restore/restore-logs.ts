import { forEachConcurrently, type Host, Limiter, type Logger, messageOf, onAbort } from "@ottla/host";
import type { LogDirectory } from "@ottla/log";
import { type Uuid, uuidFromBytes } from "@ottla/protocol";
import { BackupError, type BlobReader, Downloads, type IsCommitted, sizeFrom } from "@ottla/remote";
import { memoryBudget, type NodeConfig } from "@ottla/settings";
import { openLogDirectory } from "../open-log-directory.ts";
import { logName } from "../partition/environment.ts";
import { writeHighWatermarks } from "../partition/high-watermarks.ts";
import { ProducerLimit } from "../partition/producers/producer-limit.ts";
import { ProducerSnapshotFiles } from "../partition/producers/producer-snapshot-files.ts";
import { ProducerStateManager } from "../partition/producers/producer-state-manager.ts";
import { LogRestore, type LogSource, type LogToRestore, type RetentionLimit, settingsWhileRestoring } from "./restore-log.ts";

export type { LogToRestore };

const LOGS_AT_ONCE = 32;

export interface LogsRestoreOptions {
  readonly host: Host;
  readonly config: NodeConfig;
  readonly logger: Logger;
  /** `<data.dir>/log`. */
  readonly directory: string;
  readonly logs: readonly LogToRestore[];
  readonly isCommitted: IsCommitted;
  /** The epoch in which the broker counts as shut down cleanly. */
  readonly brokerEpoch: number;
  readonly signal: AbortSignal;
  reader(signal: AbortSignal): BlobReader;
  /** Called before the first download, with the size of the extents that an earlier attempt has not written. May throw. */
  onPlanned(missingBytes: number): Promise<void>;
  onWritten(bytes: number): void;
  /** @param exceeded the settings by which retention would delete some of its records at once */
  onLogRestored(log: LogToRestore, exceeded: readonly RetentionLimit[]): void;
}

/** Writes the log directory of a broker from a restore point, as if that broker had shut down cleanly.
 * @throws BackupError that names the partition, or the signal's reason */
export async function restoreLogs(options: LogsRestoreOptions): Promise<{ directoryId: Uuid; incarnation: Uuid }> {
  const { host, brokerEpoch } = options;
  options.signal.throwIfAborted();
  // The first error stops all logs.
  const stop = new AbortController();
  const directory = await openLogDirectory(options, options.host.disk, (error) => stop.abort(error));
  const stopListening = onAbort(options.signal, () => stop.abort(options.signal.reason));
  try {
    options.signal.throwIfAborted();
    await fillLogs(options, directory, stop);
    const incarnation = uuidFromBytes(host.random.uuid());
    await directory.beginIncarnation(incarnation);
    await directory.close({ brokerEpoch });
    stop.signal.throwIfAborted();
    return { directoryId: directory.directoryId, incarnation };
  } finally {
    stopListening();
    await directory.close();
  }
}

async function fillLogs(options: LogsRestoreOptions, directory: LogDirectory, stop: AbortController): Promise<void> {
  const { host, logger, isCommitted } = options;
  const { clock, disk } = host;
  const { signal } = stop;
  const read = options.reader(signal);
  const source: LogSource = {
    clock,
    read,
    downloads: new Downloads({ maxBytes: memoryBudget(options.config, "downloads") }),
    isCommitted,
    signal,
    onWritten: (bytes) => options.onWritten(bytes),
  };
  const producerLimit = new ProducerLimit({ clock, logger, config: options.config, memory: host.memory });
  const snapshotSlots = new Limiter(LOGS_AT_ONCE);
  /** Settles only when no job runs any more. */
  const forEach = async <Item extends { readonly name: string }, Result>(items: readonly Item[], job: (item: Item) => Promise<Result>) => {
    const results: Result[] = [];
    await forEachConcurrently(items.entries(), LOGS_AT_ONCE, async ([at, item]) => {
      try {
        if (!signal.aborted) results[at] = await job(item);
      } catch (error) {
        stop.abort(new BackupError("PARTITION_FAILED", `Cannot restore partition ${item.name}: ${messageOf(error)}`, { cause: error }));
      }
    });
    signal.throwIfAborted();
    return results;
  };
  const opened = await forEach(options.logs, async (wanted) => {
    const { name, cut, chain, startOffset, settings } = wanted;
    const topicId = uuidFromBytes(cut.topicId);
    const log = await directory.openLog(logName(topicId, cut.partition), settingsWhileRestoring(settings), () => {});
    const account = producerLimit.openAccount();
    const files = new ProducerSnapshotFiles(disk, directory, logger, () => account.newProducers());
    const restore = new LogRestore(log, await ProducerStateManager.open(log, files, snapshotSlots, logger, clock.wallMs()), wanted, source);
    await restore.prepare();
    const from = Math.max(startOffset, log.endOffset);
    const missingBytes = from < cut.endOffset ? await sizeFrom(read, chain.extents, from) : 0;
    return { name, topicId, index: cut.partition, log, wanted, restore, missingBytes };
  });
  await options.onPlanned(opened.reduce((sum, { missingBytes }) => sum + missingBytes, 0));
  // The largest logs begin first, so that none of them is left to download alone.
  await forEach(
    opened.toSorted((one, other) => other.missingBytes - one.missingBytes),
    async ({ wanted, restore }) => {
      await restore.run();
      options.onLogRestored(wanted, await restore.exceededLimits());
    },
  );
  // Without these, consumers could read nothing until min.insync.replicas brokers have copied a partition.
  const watermarks = opened.map(({ topicId, index, log }) => ({ topicId, index, log, highWatermark: log.endOffset }));
  await writeHighWatermarks(disk, directory.path, watermarks);
}
