import type { ConsumerRecord } from "@ottla/client";
import { tombstoneError } from "@ottla/client/internal";
import type { GlobalTable } from "./global-table.ts";
import { sourceKeyCodec } from "./key-codecs.ts";
import type { BoundCodecs } from "./topic-codecs.ts";
import { encodedText, toLatin1 } from "../state/latin1.ts";

type AnyTable = GlobalTable<unknown, unknown>;
type ReadRecord = Pick<ConsumerRecord, "partition" | "offset" | "key" | "value"> & Partial<Pick<ConsumerRecord, "headers">>;

interface TableValues {
  /** By the bytes of the encoded key, as a latin1 string. */
  readonly values: Map<string, unknown>;
  /** The next offset to read for the table, by partition. */
  readonly positions: Map<number, number>;
  /** By key, the offset of a record that {@link GlobalValues.applyEarly} has applied before the table's own consumer reached it. */
  readonly early: Map<string, number>;
}

/**
 * Holds the contents of all global tables in memory. As with Kafka Streams' GlobalKTable, each process has all partitions of such a table.
 */
export class GlobalValues {
  readonly #tables = new Map<AnyTable, TableValues>();
  /** Pending while a table is being read again, because it has records that the cluster has lost. */
  loaded: Promise<void> = Promise.resolve();

  readonly #boundCodecsOf: (table: AnyTable) => BoundCodecs | undefined;

  /** @param tables the tables that {@link applyEarly} updates
   * @param boundCodecsOf by default records are decoded with the plain `decode` of the table's codecs */
  constructor(tables: Iterable<AnyTable> = [], boundCodecsOf: (table: AnyTable) => BoundCodecs | undefined = () => undefined) {
    this.#boundCodecsOf = boundCodecsOf;
    for (const table of tables) this.#stateOf(table);
  }

  get<V, K>(table: GlobalTable<V, K>, key: K): V | null {
    return (this.#stateOf(table).values.get(encodedText(table.keys, key)) as V | undefined) ?? null;
  }

  /** @param value null deletes the key */
  set(table: AnyTable, key: Uint8Array, value: Uint8Array | null): void {
    this.#set(table, this.#idOf(table, key, []), value, []);
  }

  /** Applies a record that the table's own consumer has read. */
  applyRecord(table: AnyTable, { partition, offset, key, value, headers = [] }: ReadRecord): void {
    const { positions, early } = this.#stateOf(table);
    positions.set(partition, offset + 1);
    if (key === null) return;
    const earlyOffset = early.get(toLatin1(key));
    // `applyEarly` has already applied a later record of this key, which this one must not overwrite.
    if (earlyOffset !== undefined && earlyOffset > offset) return;
    early.delete(toLatin1(key));
    this.#set(table, this.#idOf(table, key, headers), value, headers);
  }

  /**
   * Applies a record that a task is about to process. A program may read one topic as a stream and as a global table, and the table may be
   * behind; this way a record always finds its own value in the table.
   */
  applyEarly(topic: string, record: ReadRecord): void {
    for (const [table, { positions, early }] of this.#tables) {
      if (table.topic.name !== topic) continue;
      const { partition, offset, key, value, headers = [] } = record;
      if (key === null || offset < (positions.get(partition) ?? 0)) continue;
      early.set(toLatin1(key), offset);
      this.#set(table, this.#idOf(table, key, headers), value, headers);
    }
  }

  /** Replaces the contents of a table with those that `other` has. */
  replace(table: AnyTable, other: GlobalValues): void {
    this.#tables.set(table, other.#stateOf(table));
  }

  #idOf(table: AnyTable, key: Uint8Array, headers: ConsumerRecord["headers"]): string {
    const bound = this.#boundCodecsOf(table)?.key;
    if (bound) return encodedText(table.keys, bound.decode(key, headers));
    return table.keys === table.topic.key ? toLatin1(key) : encodedText(table.keys, sourceKeyCodec(table.topic.key, false).decode(key));
  }

  #set(table: AnyTable, id: string, value: Uint8Array | null, headers: ConsumerRecord["headers"]): void {
    const { values } = this.#stateOf(table);
    const bound = this.#boundCodecsOf(table)?.value;
    if (value === null && table.topic.tombstones === false) throw tombstoneError(table.topic.name);
    if (value === null) values.delete(id);
    else values.set(id, bound ? bound.decode(value, headers) : table.topic.value.decode(value));
  }

  #stateOf(table: AnyTable): TableValues {
    let state = this.#tables.get(table);
    if (state === undefined) this.#tables.set(table, (state = { values: new Map(), positions: new Map(), early: new Map() }));
    return state;
  }
}
