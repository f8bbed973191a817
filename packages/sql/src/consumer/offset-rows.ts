import type { TopicPartition, TopicPartitionOffset } from "@ottla/client";
import type { Partition } from "@ottla/client/internal";
import { uuidToText } from "@ottla/protocol";
import { SqlError } from "../errors.ts";
import type { Bind } from "../sql/adapter.ts";
import { textOf, textOrNull } from "../sql/columns.ts";
import type { Executor } from "../sql/executor.ts";

/**
 * A "claim" is a random id that a transaction writes into a partition's row to lock it. The claim has this prefix, and is called open,
 * until the transaction stores its offset. So an open claim that is committed shows that a callback has committed its writes without the
 * offset.
 */
const OPEN = "open ";

export interface Position {
  readonly nextOffset: number;
  /** Identifies the record before `nextOffset`; see history.ts. */
  readonly lastRecord: string | null;
}

export interface OffsetRow extends Position {
  readonly topicId: string;
  /** The offset at which the group began to apply the partition's records to this database. */
  readonly firstOffset: number;
  /** Identifies the last transaction that locked the row. */
  readonly claim: string | null;
  /** Whether that transaction has yet to store its offset. */
  readonly isOpen: boolean;
}

/** The order in which a transaction locks several rows, so that two transactions cannot deadlock. */
export function compareRows(one: TopicPartition, other: TopicPartition): number {
  return one.topic.localeCompare(other.topic, "en") || one.partition - other.partition;
}

/** The statements on one group's rows of the offsets table. */
export class OffsetRows<Tx> {
  readonly #sql: Executor<Tx>;
  readonly #group: string;

  constructor(sql: Executor<Tx>, group: string) {
    this.#sql = sql;
    this.#group = group;
  }

  get #table(): string {
    return this.#sql.names.offsets;
  }

  /** Reads all rows of the group, by {@link rowKeyOf}. */
  all(tx: Tx): Promise<Map<string, OffsetRow>> {
    return this.#select(tx, (bind) => `group_id = ${bind(this.#group)}`);
  }

  async read(tx: Tx, partition: Partition): Promise<OffsetRow | undefined> {
    return (await this.readEach(tx, [partition]))[0];
  }

  /** Reads the rows of the partitions with one statement, and returns them in the same order. */
  async readEach(tx: Tx, partitions: readonly Partition[]): Promise<(OffsetRow | undefined)[]> {
    const rows = await this.#select(tx, (bind) => partitions.map((partition) => this.#where(partition, bind)).join(" or "));
    return partitions.map((partition) => rows.get(rowKeyOf(partition)));
  }

  /**
   * Locks the row by writing our claim, if the row is at `nextOffset` and has no open claim. Unlike SELECT FOR UPDATE, this also works in
   * SQLite. The claim also shows later whether we are still in the same transaction, because a rollback removes it.
   */
  async lock(tx: Tx, partition: Partition, claim: string, nextOffset: number): Promise<void> {
    await this.#sql.query(
      tx,
      (bind) => `update ${this.#table} set claim = ${bind(OPEN + claim)}
        where ${this.#where(partition, bind)} and next_offset = ${bind(nextOffset)} and coalesce(claim, '') not like '${OPEN}%'`,
    );
  }

  insert(tx: Tx, { topic, partition }: Partition, offset: number): Promise<void> {
    return this.#insert(tx, { topic: topic.name, partition, offset }, uuidToText(topic.id));
  }

  /** Sets a row to an offset that an operator has chosen, and inserts it if it is missing. Waits for a transaction that has locked it. */
  async move(tx: Tx, position: TopicPartitionOffset, topicId: string): Promise<void> {
    const { topic, partition, offset } = position;
    await this.#insert(tx, position, topicId);
    await this.#sql.query(
      tx,
      (bind) => `update ${this.#table}
        set first_offset = case when first_offset < ${bind(offset)} then first_offset else ${bind(offset)} end,
          next_offset = ${bind(offset)}, last_record = null, topic_id = ${bind(topicId)}
        where ${this.#where({ topic: { name: topic }, partition }, bind)}`,
    );
  }

  async #insert(tx: Tx, { topic, partition, offset }: TopicPartitionOffset, topicId: string): Promise<void> {
    const columns = "group_id, topic, partition_index, topic_id, first_offset, next_offset";
    const values = [this.#group, topic, partition, topicId, offset, offset];
    const unlessPresent = this.#sql.syntax.unlessPresent("topic");
    await this.#sql.query(tx, (bind) => `insert into ${this.#table} (${columns}) values (${values.map(bind).join(", ")}) ${unlessPresent}`);
  }

  /**
   * Removes the prefix {@link OPEN} from our claim, and stores the position if there is one. If the row does not have our open claim,
   * nothing changes.
   */
  async close(tx: Tx, partition: Partition, claim: string, position: Position | null): Promise<void> {
    await this.#sql.query(tx, (bind) => {
      const moved = position === null ? "" : `next_offset = ${bind(position.nextOffset)}, last_record = ${bind(position.lastRecord)}, `;
      return `update ${this.#table} set ${moved}claim = ${bind(claim)} where ${this.#where(partition, bind)} and claim = ${bind(OPEN + claim)}`;
    });
  }

  #where({ topic, partition }: { readonly topic: { readonly name: string }; readonly partition: number }, bind: Bind): string {
    return `group_id = ${bind(this.#group)} and topic = ${bind(topic.name)} and partition_index = ${bind(partition)}`;
  }

  async #select(tx: Tx, condition: (bind: Bind) => string): Promise<Map<string, OffsetRow>> {
    const { toText } = this.#sql.syntax;
    const numbers = `${toText("partition_index")} as number, ${toText("first_offset")} as began, ${toText("next_offset")} as reached`;
    const rows = await this.#sql.query(
      tx,
      (bind) => `select topic, topic_id as id, ${numbers}, last_record as record, claim from ${this.#table} where ${condition(bind)}`,
    );
    return new Map(
      rows.map(({ topic, id, number, began, reached, record, claim }) => [
        `${textOf(topic)}-${textOf(number)}`,
        {
          topicId: textOf(id),
          firstOffset: this.#offsetOf(textOf(began)),
          nextOffset: this.#offsetOf(textOf(reached)),
          lastRecord: textOrNull(record),
          claim: textOrNull(claim)?.replace(OPEN, "") ?? null,
          isOpen: textOrNull(claim)?.startsWith(OPEN) === true,
        },
      ]),
    );
  }

  #offsetOf(text: string): number {
    const offset = Number(text);
    if (Number.isSafeInteger(offset) && offset >= 0) return offset;
    throw new SqlError(
      "INVALID_STATE",
      `${this.#table} has the offset ${text} for group "${this.#group}": it must be from 0 to ${Number.MAX_SAFE_INTEGER}`,
    );
  }
}

/** Such as "orders-3". */
export function rowKeyOf({ topic, partition }: Partition): string {
  return `${topic.name}-${partition}`;
}
