import { Admin } from "@ottla/client";
import { type ConsumerParts, isSameTopicId, type Partition } from "@ottla/client/internal";
import { assert, databaseOffsetsAdvice, ottlaCommand, ProtocolError, uuidToText } from "@ottla/protocol";
import { deadline, forEachConcurrently, Limiter, messageOf } from "@ottla/runtime";
import { AFTER_A_WIPE, noEffectError, SqlError } from "../errors.ts";
import type { Executor } from "../sql/executor.ts";
import { markOf, readFirstOffsets, readGroupOffset, START_MARK } from "./group-marks.ts";
import { isStillInLog, positionAt } from "./history.ts";
import { type OffsetRow, OffsetRows, type Position, rowKeyOf } from "./offset-rows.ts";
import { transact } from "./transaction.ts";

const CONCURRENCY = 16;
/**
 * How long `align` waits for the cluster's responses about one partition, so that a partition without a leader does not hold up the others
 * for longer.
 */
const LEADER_TIMEOUT_MS = 10_000;
/** How long a group without a coordinator may hold up a commit. */
const COMMIT_SILENCE_MS = 5_000;

/** A partition is "aligned" while it reads from the offset that the database has. */
export interface Aligned {
  /** The partition's generation when it was aligned. A seek or a truncation changes the generation, which ends the alignment. */
  readonly generation: number;
  readonly firstOffset: number;
  /** The offset that this consumer has last read from the database, or written to it. */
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
  /** Writes run one at a time, so that a consumer needs only one connection. */
  readonly #writes = new Limiter(1);

  constructor(sql: Executor<Tx>, parts: ConsumerParts, timeoutMs: number) {
    this.#sql = sql;
    this.#parts = parts;
    this.#timeoutMs = timeoutMs;
    this.#rows = new OffsetRows(sql, parts.group);
    this.#admin = new Admin(parts.client.cluster);
    // A "mark" is the metadata of an offset commit (see group-marks.ts). Before a partition is aligned, its commits get a mark only if the
    // group has no offset yet. Such a first commit overwrites no earlier mark, and saves the start offset that `offsetReset: "latest"` has
    // found.
    parts.commits.metadataOf = (partition) => this.#markOf(partition) ?? (partition.committed < 0 ? START_MARK : undefined);
  }

  of(partition: Partition): Aligned | undefined {
    const aligned = this.#aligned.get(partition);
    return aligned?.generation === partition.generation ? aligned : undefined;
  }

  /** @returns whether any partition was not aligned
   * @throws SqlError; errors of the database */
  async align(signal: AbortSignal): Promise<boolean> {
    const { source, client } = this.#parts;
    const { host, logger } = client.cluster;
    const rows = await this.#sql.timed(host.clock, this.#timeoutMs, (tx) => this.#rows.all(tx));
    const started = source.partitions.all.filter(({ suspended, position, failure }) => !suspended && (position >= 0 || failure !== null));
    const due = started.filter((partition) => (this.of(partition)?.nextOffset ?? -1) !== rows.get(rowKeyOf(partition))?.nextOffset);
    await forEachConcurrently(due, CONCURRENCY, async (partition) => {
      const row = rows.get(rowKeyOf(partition)) ?? (await this.#insert(partition, signal));
      const limit = deadline(host.clock, LEADER_TIMEOUT_MS, "The response of its leader", signal);
      try {
        await this.#moveTo(partition, row, limit.signal);
      } catch (error) {
        signal.throwIfAborted();
        if (!limit.signal.aborted && !(error instanceof ProtocolError && error.retriable)) throw error;
        logger.error({ group: this.#parts.group }, `cannot start ${partition.label}: ${messageOf(error)}; trying again`);
      } finally {
        limit.cancel();
      }
    });
    // The offsets are committed to the group now, so that the group has our mark before the first record, and shows the right lag.
    const offsets = due
      .filter((partition) => this.of(partition) !== undefined)
      .map((partition) => ({ partition, offset: partition.processed }));
    await this.#commit(offsets, { signal });
    return due.length > 0;
  }

  /** Notes what a transaction has stored. */
  async advance(stored: readonly { partition: Partition; aligned: Aligned; nextOffset: number }[]): Promise<void> {
    for (const { aligned, nextOffset } of stored) aligned.nextOffset = nextOffset;
    const offsets = stored.map(({ partition, nextOffset }) => ({ partition, offset: nextOffset }));
    // Without autoCommit, nothing else commits to the group. The group's offset is needed in two cases. A consumer that does not use the
    // database starts from it. And if the table of offsets is lost, an operator can tell the consumers to continue from it.
    if (!this.#parts.settings.autoCommit) await this.#commit(offsets, { silenceMs: COMMIT_SILENCE_MS });
  }

  #commit(...args: Parameters<ConsumerParts["commits"]["commitOffsets"]>): Promise<void> {
    const { commits, client } = this.#parts;
    return commits
      .commitOffsets(...args)
      .catch((error: unknown) =>
        client.cluster.logger.warn({ error: messageOf(error) }, "cannot commit the database's offsets to the group"),
      );
  }

  #markOf(partition: Partition): string | undefined {
    const aligned = this.of(partition);
    return aligned && markOf(uuidToText(partition.topic.id), aligned);
  }

  /**
   * Inserts a partition's missing row at the group's position. If the partition has had a row before, it throws instead: only an operator
   * knows whether the application's writes were lost together with the row.
   */
  async #insert(partition: Partition, signal: AbortSignal): Promise<OffsetRow> {
    const { client, group } = this.#parts;
    const { clock } = client.cluster.host;
    const committed = await readGroupOffset(this.#admin, group, partition, signal);
    const hadRow = this.#aligned.has(partition) || committed?.by === "database";
    if (!hadRow && partition.position < 0) throw partition.failure;
    const row = await this.#writes.run(async () => {
      if (!hadRow) await this.#sql.locking(clock, this.#timeoutMs, (tx) => this.#rows.insert(tx, partition, partition.position));
      // Another consumer may have inserted it meanwhile.
      return await this.#sql.timed(clock, this.#timeoutMs, (tx) => this.#rows.read(tx, partition));
    });
    if (row !== undefined) return row;
    const table = this.#sql.tables.offsets;
    if (!hadRow) throw noEffectError("INSERT", table);
    throw missingRowError(table, group, partition, await readFirstOffsets(this.#admin, group, partition.topic.name, signal));
  }

  /**
   * Advances the partition's row in the offsets table to the group's offset. The group can be ahead during a rolling deploy, or after its
   * rollback, because consumers that do not use the database commit only to the group.
   * @returns the row's next offset; null if another consumer has changed the row
   */
  async #follow(partition: Partition, nextOffset: number, position: Position): Promise<number | null> {
    const offset = position.nextOffset;
    const { client, group } = this.#parts;
    const { logger } = client.cluster;
    const facts = `group "${group}" is at offset ${offset} of ${partition.label}, and ${this.#sql.tables.offsets} at ${nextOffset}`;
    if (!(await this.#store(partition, nextOffset, position))) return null;
    logger.warn(
      { group },
      `${facts}. A consumer without the database has processed the records between; set next_offset to apply them here too`,
    );
    return offset;
  }

  /** @returns false if the row is no longer at `nextOffset` */
  async #store(partition: Partition, nextOffset: number, position: Position): Promise<boolean> {
    const options = { expected: [{ partition, nextOffset }], timeoutMs: this.#timeoutMs };
    const outcome = await this.#writes.run(() => transact(this.#sql, this.#parts, options, async () => new Map([[partition, position]])));
    return outcome.kind === "committed";
  }

  /**
   * Stores the fingerprint of the record before the start offset. Until a record is applied, only this fingerprint can show that the
   * cluster was restored from a backup.
   */
  async #describeStart(partition: Partition, offset: number, signal: AbortSignal): Promise<void> {
    const start = { offset, leaderEpoch: partition.epochBefore(offset) };
    // A failure is ignored, because an operator may have moved the group past a record that cannot be read.
    const position = await positionAt(this.#parts.client, partition, start, signal).catch(() => null);
    if (position !== null) await this.#store(partition, offset, position);
  }

  async #moveTo(partition: Partition, row: OffsetRow, signal: AbortSignal): Promise<void> {
    const { client, source, group, settings } = this.#parts;
    const { topic, label } = partition;
    const table = this.#sql.tables.offsets;
    const cannot = `Cannot continue ${label} at offset ${row.nextOffset} for group "${group}"`;
    if (!isSameTopicId(topic.name, row.topicId, uuidToText(topic.id))) {
      const fix = `To continue at the group's offsets, or without any where offsetReset says, delete the topic's rows for this group from ${table}`;
      throw new SqlError(
        "TOPIC_RECREATED",
        `${cannot}: the topic was deleted and created again, or this is another cluster. ${AFTER_A_WIPE}. ${fix}`,
      );
    }
    const committed = await readGroupOffset(this.#admin, group, partition, signal);
    const [start, end] = await Promise.all([
      this.#listOffset(partition, "earliest", signal),
      this.#listOffset(partition, "latest", signal),
    ]);
    if (row.nextOffset > end || (row.nextOffset > start && !(await isStillInLog(client, partition, row, signal)))) {
      const why = `the cluster lacks records that the database has, as after a restore from a backup, and now ends at offset ${end}`;
      const fix = `In ${table}, set next_offset to the first record that the database lacks, and last_record to null`;
      throw new SqlError("CLUSTER_BEHIND", `${cannot}: ${why}. ${fix}`);
    }
    // Ottla rejects a reset of this group, but two kinds get through: one after the group was deleted, and one with Kafka's tools on Kafka.
    if (committed?.by === "unknown" && committed.offset < row.nextOffset) {
      const reset = `the group was reset to offset ${committed.offset} of ${label}, which replays nothing`;
      client.cluster.logger.error({ group }, `${reset}. ${databaseOffsetsAdvice(group, [topic.name])}`);
    }
    // A commit by an unknown client needs an operator's decision only if it is above the log's start. The records below the start are gone,
    // so there is nothing to decide, and no reset could go back to them.
    const settled = committed?.by === "unknown" ? Math.max(start, row.nextOffset) : row.nextOffset;
    let nextOffset: number | null = row.nextOffset;
    if (committed !== null && committed.by !== "database" && committed.offset > settled && committed.offset <= end) {
      const { offset } = committed;
      if (committed.by === "unknown") throw unknownCommitError(this.#sql, group, partition, { nextOffset, offset });
      const position = offset > start ? await positionAt(client, partition, committed, signal) : { nextOffset: offset, lastRecord: null };
      nextOffset = await this.#follow(partition, nextOffset, position);
    } else if (row.lastRecord === null && nextOffset === row.firstOffset && nextOffset > start)
      await this.#describeStart(partition, nextOffset, signal);
    if (nextOffset === null) return;
    // If the row's offset is below the log's start, records were deleted unread, unless only transaction markers lay in between. The
    // group's offset also moves past the markers that follow the last record. So nothing is lost if our own commit for this row's offset
    // has reached the log's start.
    if (nextOffset < start && !(committed?.by === "database" && committed.nextOffset === nextOffset && committed.offset >= start)) {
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
    this.#aligned.set(partition, { generation: partition.generation, firstOffset: row.firstOffset, nextOffset });
  }

  async #listOffset({ topic, partition }: Partition, at: "earliest" | "latest", signal: AbortSignal): Promise<number> {
    const [listed] = await this.#admin.listOffsets([{ topic: topic.name, partition, at }], { isolation: "read_uncommitted", signal });
    assert(listed !== undefined, "each request has a result");
    return listed.offset;
  }
}

function missingRowError(
  table: string,
  group: string,
  { topic, partition, label }: Partition,
  firstOffsets: Map<string, number[]>,
): SqlError {
  const reset = (of: string, ...to: string[]): string =>
    ottlaCommand("group reset-offsets", [group], ["--topic", of, ...to, "--execute", "--force"]);
  const rewinds = [...firstOffsets].map(([offset, partitions]) => reset(`${topic.name}:${partitions.join()}`, "--to-offset", offset));
  // The command names the partitions, because --to-current would move a partition without an offset, such as a new one, to its end.
  const read = [...new Set([partition, ...[...firstOffsets.values()].flat()])].toSorted((one, other) => one - other);
  const lines = [
    `Cannot continue ${label} for group "${group}": ${table} has no row for it, but had one. Stop the consumers, and choose:`,
    `- Only that table was dropped or emptied. The group's offsets are exact after a clean stop: ${reset(`${topic.name}:${read.join()}`, "--to-current")}`,
    `- The database is new or was wiped: ${reset(topic.name, "--to-earliest")}`,
    `- It was restored to before that row: ${rewinds.join("; ")}`,
  ];
  return new SqlError("DATABASE_BEHIND", lines.join("\n"));
}

function unknownCommitError<Tx>(
  { tables, adapter }: Executor<Tx>,
  group: string,
  { topic, partition, label }: Partition,
  { nextOffset, offset }: { nextOffset: number; offset: number },
): SqlError {
  const quoted = (adapter.dialect === "mysql" ? group.replaceAll("\\", "\\\\") : group).replaceAll("'", "''");
  const row = `group_id = '${quoted}' and topic = '${topic.name}' and partition_index = ${partition}`;
  const flags = ["--topic", `${topic.name}:${partition}`, "--to-offset", String(nextOffset), "--execute", "--force"];
  const lines = [
    `Cannot continue ${label} for group "${group}": another client has committed offset ${offset}, and ${tables.offsets} is at ${nextOffset}. Stop the consumers, and choose:`,
    `- It has processed the records between: update ${tables.offsets} set next_offset = ${offset}, last_record = null where ${row}`,
    `- It has only reset the group: ${ottlaCommand("group reset-offsets", [group], flags)}`,
  ];
  return new SqlError("DATABASE_BEHIND", lines.join("\n"));
}
