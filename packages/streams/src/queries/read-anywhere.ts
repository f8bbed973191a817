import { delay, doublingMs } from "@ottla/host";
import { ElsewhereError } from "../errors.ts";
import { queryProcess, type QueryProcessOptions } from "./ask-process.ts";
import { queryEntries, type Entry, type TableQuery } from "./entries.ts";
import { isPartitionedByKey, type LocalTasks, partitionCount, partitionOf } from "./local-part.ts";
import type { PartitionOwners } from "./owners.ts";
import type { NamedTable } from "./tables.ts";
import { decodeEntry, encodeProcessQuery, RefusedError } from "./wire.ts";

const FIRST_RETRY_MS = 20;
const MAX_RETRY_MS = 500;
/**
 * Entries of a response are buffered until there are this many or the response is complete. As long as none has been yielded, the query can
 * be retried if the other process dies.
 */
const MAX_BUFFERED_ENTRIES = 1_000;

export interface ReadOptions extends QueryProcessOptions {
  /** The id of the program. */
  readonly program: string;
  /** The tasks that run in this process. They are found by stage (sub-topology). */
  readonly local: LocalTasks;
  /** Finds the process that owns a partition. `forget` drops its cached answers. */
  readonly owners: Pick<PartitionOwners, "find" | "forget">;
  /** How long to retry a partition that no process owns, because it may be moving from one process to another. */
  readonly timeoutMs: number;
}

/** Runs a query on all partitions of a table that may have matching entries, in this process and in others.
 * @throws ElsewhereError if the owner of a partition cannot be reached in time, or loses the partition while it responds */
export async function* queryAllPartitions(table: NamedTable, query: TableQuery, options: ReadOptions): AsyncGenerator<Entry> {
  const topics = options.local.topicsOf(table.stage);
  const otherPartitions = new Set(Array.from({ length: partitionCount(topics) }, (_, partition) => partition));
  if (query.key !== null) {
    // A key is looked up in its default partition first, and in the others only if it is not there and may have been partitioned in another
    // way.
    const defaultPartition = partitionOf(query.key, topics);
    otherPartitions.delete(defaultPartition);
    let isFound = false;
    for await (const entry of readPartitions(table, new Set([defaultPartition]), query, options)) {
      isFound = true;
      yield entry;
    }
    if (isFound || isPartitionedByKey(table, topics)) return;
  }
  yield* readPartitions(table, otherPartitions, query, options);
}

/** Reads some partitions of a table.
 * @param missing the partitions to read; each is removed from the set once it has been read */
async function* readPartitions(table: NamedTable, missing: Set<number>, query: TableQuery, options: ReadOptions): AsyncGenerator<Entry> {
  const { program, clock, local, owners, timeoutMs, signal } = options;
  let deadlineMs = clock.monotonicMs() + timeoutMs;
  let failures = 0;
  // Each round takes the first partition that is still missing.
  for (let [partition] = missing; partition !== undefined; [partition] = missing) {
    const stores = local.storesOf(table.stage).get(partition);
    if (stores !== undefined) {
      missing.delete(partition);
      yield* queryEntries(table.table, stores, query);
      deadlineMs = clock.monotonicMs() + timeoutMs; // the time that the caller took for these entries does not count
      continue;
    }
    let hasYielded = false;
    try {
      const owner = await owners.find(local.topicsOf(table.stage), partition, signal);
      const requested = [...missing].filter((each) => owner.partitions.has(each));
      let buffered: Entry[] = [];
      for await (const line of queryProcess(owner.address, encodeProcessQuery(program, table, requested, query), options)) {
        buffered.push(decodeEntry(table.table, line));
        if (buffered.length < MAX_BUFFERED_ENTRIES) continue;
        hasYielded = true;
        yield* buffered;
        buffered = [];
      }
      for (const each of requested) missing.delete(each);
      yield* buffered;
      deadlineMs = clock.monotonicMs() + timeoutMs;
      failures = 0;
    } catch (cause) {
      signal.throwIfAborted();
      // A refusal on the first attempt may come from a former owner of the partition. On a retry the owner was looked up again, so a
      // refusal is final.
      const isRefused = cause instanceof RefusedError && failures > 0;
      if (hasYielded || isRefused || clock.monotonicMs() >= deadlineMs) throw new ElsewhereError(table.name, partition, cause);
      owners.forget();
      await delay(clock, doublingMs(++failures, { firstMs: FIRST_RETRY_MS, maxMs: MAX_RETRY_MS }), signal);
    }
  }
}
