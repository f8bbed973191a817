import { Admin } from "@ottla/client";
import { type ConsumerParts, isSameTopicId, type Partition } from "@ottla/client/internal";
import { assert, ProtocolError, uuidToText } from "@ottla/protocol";
import { deadline, forEachConcurrently, Limiter, messageOf } from "@ottla/runtime";
import { SqlError } from "../errors.ts";
import type { Executor } from "../sql/executor.ts";
import { isStillInLog } from "./history.ts";
import { type OffsetRow, OffsetRows } from "./offset-rows.ts";

/** Begins the metadata of our commits to the group, which repeats the row (docs/internals/formats/sql.md). */
const MARK = "@ottla/sql";
const CONCURRENCY = 16;
/** How long a partition without a leader may hold up the others. */
const LEADER_TIMEOUT_MS = 10_000;

/** A partition that reads from where the database says. */
export interface Aligned {
  /** A seek or a truncation changes the partition's, which ends the alignment. */
  readonly generation: number;
  readonly firstOffset: number;
  /** What this consumer has last read from the database, or written to it. */
  nextOffset: number;
}

/** Moves a consumer's partitions to the offsets in the database. */
export class Positions<Tx> {
  readonly #sql: Executor<Tx>;
  readonly #parts: ConsumerParts;
  readonly #timeoutMs: number;
  readonly #rows: OffsetRows<Tx>;
  readonly #admin: Admin;
  readonly #aligned = new WeakMap<Partition, Aligned>();
  /** So that a consumer needs one connection. */
  readonly #inserts = new Limiter(1);

  constructor(sql: Executor<Tx>, parts: ConsumerParts, timeoutMs: number) {
    this.#sql = sql;
    this.#parts = parts;
    this.#timeoutMs = timeoutMs;
    this.#rows = new OffsetRows(sql, parts.group);
    this.#admin = new Admin(parts.client.cluster);
    // A first commit overwrites no mark, and keeps the start that `offsetReset: "latest"` has found.
    parts.commits.metadataOf = (partition) => this.#markOf(partition) ?? (partition.committed < 0 ? "" : undefined);
  }

  of(partition: Partition): Aligned | undefined {
    const aligned = this.#aligned.get(partition);
    return aligned?.generation === partition.generation ? aligned : undefined;
  }

  /** @returns whether any partition was not aligned
   * @throws SqlError; errors of the database */
  async align(signal: AbortSignal): Promise<boolean> {
    const { source, client, commits } = this.#parts;
    const { host, logger } = client.cluster;
    const rows = await this.#sql.timed(host.clock, this.#timeoutMs, (tx) => this.#rows.all(tx));
    const started = source.partitions.all.filter(({ suspended, position, failure }) => !suspended && (position >= 0 || failure !== null));
    const due = started.filter((partition) => (this.of(partition)?.nextOffset ?? -1) !== rows.get(partition.label)?.nextOffset);
    await forEachConcurrently(due, CONCURRENCY, async (partition) => {
      const row = rows.get(partition.label) ?? (await this.#insert(partition, signal));
      const limit = deadline(host.clock, LEADER_TIMEOUT_MS, "The response of its leader", signal);
      try {
        if (row !== undefined) await this.#moveTo(partition, row, limit.signal);
      } catch (error) {
        signal.throwIfAborted();
        if (!limit.signal.aborted && !(error instanceof ProtocolError && error.retriable)) throw error;
        logger.error({ group: this.#parts.group }, `cannot start ${partition.label}: ${messageOf(error)}; trying again`);
      } finally {
        limit.cancel();
      }
    });
    // Marks the group's offsets before the first record, and corrects them for the lag.
    const marks = due.map((partition) => ({ partition, offset: partition.processed, metadata: this.#markOf(partition) }));
    await commits
      .commitOffsets(
        marks.filter(({ metadata }) => metadata !== undefined),
        { signal },
      )
      .catch((error: unknown) => logger.warn({ error: messageOf(error) }, "cannot commit the database's offsets to the group"));
    return due.length > 0;
  }

  #markOf(partition: Partition): string | undefined {
    const aligned = this.of(partition);
    return aligned && [MARK, uuidToText(partition.topic.id), aligned.firstOffset, aligned.nextOffset].join(" ");
  }

  /** Null unless the group's offset is ours. The way back of a mirror keeps the mark, but changes the topic and its offsets. */
  async #readMark(
    { topic, partition }: Partition,
    signal: AbortSignal,
  ): Promise<Record<"offset" | "firstOffset" | "nextOffset", number> | null> {
    const [committed] = await this.#admin.fetchGroupOffsets(this.#parts.group, [{ topic: topic.name, partition }], { signal });
    const [mark, topicId, first, next] = committed?.metadata.split(" ") ?? [];
    if (committed === undefined || mark !== MARK || !isSameTopicId(topic.name, topicId, uuidToText(topic.id))) return null;
    return { offset: committed.offset, firstOffset: Number(first), nextOffset: Number(next) };
  }

  /** A group that had no database continues where it is. If it had one, its offset is ahead of a database that has no row. */
  async #insert(partition: Partition, signal: AbortSignal): Promise<OffsetRow | undefined> {
    const { client } = this.#parts;
    const offset = (this.#aligned.get(partition) ?? (await this.#readMark(partition, signal)))?.firstOffset ?? partition.position;
    if (offset < 0) throw partition.failure;
    return await this.#inserts.run(() =>
      this.#sql.locking(client.cluster.host.clock, this.#timeoutMs, async (tx) => {
        await this.#rows.insert(tx, partition, offset);
        return await this.#rows.read(tx, partition);
      }),
    );
  }

  async #moveTo(partition: Partition, row: OffsetRow, signal: AbortSignal): Promise<void> {
    const { client, source, group, settings } = this.#parts;
    const { topic, label } = partition;
    const { nextOffset, firstOffset } = row;
    const { table } = this.#rows;
    const cannot = `Cannot continue ${label} at offset ${nextOffset} for group "${group}"`;
    if (!isSameTopicId(topic.name, row.topicId, uuidToText(topic.id))) {
      const fix = `To continue at the group's offsets, or without any where offsetReset says, delete the topic's rows for this group from ${table}`;
      throw new SqlError("TOPIC_RECREATED", `${cannot}: the topic was deleted and created again, or this is another cluster. ${fix}`);
    }
    const [start, end] = await Promise.all([
      this.#listOffset(partition, "earliest", signal),
      this.#listOffset(partition, "latest", signal),
    ]);
    if (nextOffset > end || (nextOffset > start && !(await isStillInLog(client, partition, row, signal)))) {
      const why = `the cluster lacks records that the database has, as after a restore from a backup, and now ends at offset ${end}`;
      const fix = `In ${table}, set next_offset to the first record that the database lacks, and last_record to null`;
      throw new SqlError("CLUSTER_BEHIND", `${cannot}: ${why}. ${fix}`);
    }
    // The group's offset also passes the transaction markers that follow the last record.
    const mark = nextOffset < start ? await this.#readMark(partition, signal) : null;
    if (nextOffset < start && !(mark?.nextOffset === nextOffset && mark.offset >= start)) {
      const lost = `${cannot}: the records before offset ${start} are deleted`;
      if (settings.offsetReset === "none")
        throw new SqlError("DATABASE_BEHIND", `${lost}, and offsetReset is none. Set next_offset in ${table} to skip them`);
      client.cluster.logger.error({ group }, `${lost}; continuing there`);
    }
    if (partition.revokedSignal.aborted) return;
    const target = Math.max(start, nextOffset);
    if (target !== partition.position || partition.failure !== null) {
      const level = this.#aligned.has(partition) ? "warn" : "info";
      client.cluster.logger[level]({ group, from: partition.position }, `${label} continues at offset ${target}, which ${table} has`);
      await source.partitions.seek([{ partition, target }]);
    }
    this.#aligned.set(partition, { generation: partition.generation, firstOffset, nextOffset });
  }

  async #listOffset({ topic, partition }: Partition, at: "earliest" | "latest", signal: AbortSignal): Promise<number> {
    const [listed] = await this.#admin.listOffsets([{ topic: topic.name, partition, at }], { isolation: "read_uncommitted", signal });
    assert(listed !== undefined, "each request has a result");
    return listed.offset;
  }
}
