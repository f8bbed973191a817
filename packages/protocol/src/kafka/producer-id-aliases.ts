import { BoundedMap } from "@ottla/runtime";
import { batchCrcMatches, writeBatchCrc } from "../batch/checksum.ts";
import { dataView, readInt64, writeInt64 } from "../batch/int64.ts";
import { BATCH_HEADER_BYTES, field } from "../batch/layout.ts";

const ALIAS_BITS = 52n;
const FIRST_ALIAS = 2 ** Number(ALIAS_BITS);
/** An odd number that spreads the high bits of an id over all bits of its alias. */
const MIXER = 0x9e37_79b9_7f4a_7c15n;
/** The ids that were used longest ago are forgotten first. */
const MAX_OWN_IDS = 100_000;

/**
 * Lets a client work with producer ids beyond the safe integers, which some implementations of Kafka draw at random. Within the client
 * such an id is replaced by an alias from 2^52 on. An id always has the same alias, and ids with the same top 12 bits never share one.
 */
export class ProducerIdAliases {
  readonly #ownIds = new BoundedMap<number, bigint>(MAX_OWN_IDS);

  aliasOf(id: bigint): number {
    return FIRST_ALIAS + Number(BigInt.asUintN(Number(ALIAS_BITS), id ^ ((id >> ALIAS_BITS) * MIXER)));
  }

  /** Like {@link aliasOf}, for an id that this client will send. */
  remember(id: bigint): number {
    const alias = this.aliasOf(id);
    this.#ownIds.set(alias, id);
    return alias;
  }

  /** Undefined unless the number is the alias of a remembered id. */
  idOf(alias: number): bigint | undefined {
    const id = alias < FIRST_ALIAS ? undefined : this.#ownIds.get(alias);
    if (id !== undefined) this.remember(id);
    return id;
  }

  /** Returns the batch to send: a copy with the real id if this one has an alias. */
  withRealId(batch: Uint8Array): Uint8Array {
    if (this.#ownIds.size === 0) return batch;
    const id = this.idOf(readInt64(dataView(batch), field.producerId));
    if (id === undefined) return batch;
    const copy = new Uint8Array(batch);
    dataView(copy).setBigInt64(field.producerId, id);
    writeBatchCrc(copy);
    return copy;
  }

  /** Replaces the id of a fetched batch in place if it needs an alias. A corrupt batch stays as it is, so that its reader notices.
   * @param view a DataView of all of `bytes` */
  aliasFetchedBatch(bytes: Uint8Array, view: DataView, from: number, until: number): void {
    const at = from + field.producerId;
    if (until - from < BATCH_HEADER_BYTES || Number.isSafeInteger(readInt64(view, at)) || !batchCrcMatches(bytes, from)) return;
    writeInt64(view, at, this.aliasOf(view.getBigInt64(at)));
    writeBatchCrc(bytes.subarray(from, until));
  }
}

/** Whether a field of a message holds a producer id. */
export function isProducerIdField(name: string): boolean {
  return /producerId$/i.test(name);
}
