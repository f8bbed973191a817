import { type FactChange, type FactKey, type FactHandlers, putNested, sortableNumber } from "@ottla/metadata";
import { uuidFromBytes, type pb, type Uuid } from "@ottla/protocol";
import { blockOf, changeBlock, changedBlock, offsetAt } from "./offset-blocks.ts";
import type { State } from "./state.ts";

/**
 * A fact is a metadata record that the state keeps under a key. Committed offsets are in two kinds of facts:
 * - usually a block (`GroupOffsetsRecord`), with a group's offsets for several partitions of a topic. Only this kind has the field
 *   `partitions`;
 * - a record of the offset's own (`OffsetRecord`), if its metadata string is long or it was committed before metadata.version 5.
 */
type OffsetsFact = pb.GroupOffsetsRecord | pb.OffsetRecord;

/** Committed offsets, indexed by group and by topic, so that the cost of a commit does not grow with their number. */
export class Offsets {
  readonly #byGroup = new Map<string, Map<FactKey, OffsetsFact>>();
  readonly #byTopic = new Map<Uuid, Map<FactKey, OffsetsFact>>();
  #count = 0;
  #metadataBytes = 0;
  /** How many offsets have a record of their own. Usually none has, and lookups then skip the search for one. */
  #ownRecordCount = 0;

  get count(): number {
    return this.#count;
  }

  /** The size of the metadata texts of all offsets, in UTF-8. */
  get metadataBytes(): number {
    return this.#metadataBytes;
  }

  get groupCount(): number {
    return this.#byGroup.size;
  }

  get(group: string, topicId: Uuid, partition: number): pb.OffsetRecord | undefined {
    const ofTopic = this.#byTopic.get(topicId);
    const block = ofTopic?.get(groupOffsetsKey(topicId, blockOf(partition), group));
    const at = block !== undefined && "partitions" in block ? block.partitions.indexOf(partition) : -1;
    if (block !== undefined && "partitions" in block && at >= 0) return offsetAt(block, at);
    // An offset that is not in its block may have a record of its own.
    return this.#ownRecordCount === 0 ? undefined : (ofTopic?.get(offsetKey(topicId, partition, group)) as pb.OffsetRecord | undefined);
  }

  hasOwnRecord({ group, topicId, partition }: Pick<pb.OffsetRecord, "group" | "topicId" | "partition">): boolean {
    if (this.#ownRecordCount === 0) return false;
    const id = uuidFromBytes(topicId);
    return this.#byTopic.get(id)?.has(offsetKey(id, partition, group)) === true;
  }

  /** The offsets of a group, undefined when it has none. */
  ofGroup(group: string): Iterable<pb.OffsetRecord> | undefined {
    const facts = this.#byGroup.get(group);
    return facts && offsetsIn(facts.values());
  }

  /** The groups that have an offset in a topic. */
  groupsOf(topicId: Uuid): Set<string> {
    return new Set(Array.from(this.#byTopic.get(topicId)?.values() ?? [], ({ group }) => group));
  }

  /** The keys of all facts with offsets for a topic. */
  keysOf(topicId: Uuid): Iterable<FactKey> {
    return this.#byTopic.get(topicId)?.keys() ?? [];
  }

  *groups(): Iterable<[group: string, offsets: Iterable<pb.OffsetRecord>]> {
    for (const [group, facts] of this.#byGroup) yield [group, offsetsIn(facts.values())];
  }

  /** Call this when a fact is added (`before` is null), changed, or removed (`after` is null). */
  applyChange({ key, value, before, after }: FactChange<OffsetsFact>): void {
    putNested(this.#byGroup, value.group, key, after);
    putNested(this.#byTopic, uuidFromBytes(value.topicId), key, after);
    this.#count += offsetCountOf(after) - offsetCountOf(before);
    this.#metadataBytes += metadataBytesOf(after) - metadataBytesOf(before);
    if (!("partitions" in value)) this.#ownRecordCount += (after ? 1 : 0) - (before ? 1 : 0);
  }
}

function offsetCountOf(fact: OffsetsFact | null): number {
  if (!fact) return 0;
  return "partitions" in fact ? fact.partitions.length : 1;
}

function metadataBytesOf(fact: OffsetsFact | null): number {
  if (!fact) return 0;
  return "partitions" in fact ? fact.metadata.reduce((sum, text) => sum + Buffer.byteLength(text), 0) : Buffer.byteLength(fact.metadata);
}

function* offsetsIn(facts: Iterable<OffsetsFact>): Iterable<pb.OffsetRecord> {
  for (const fact of facts) {
    if ("partitions" in fact) for (let at = 0; at < fact.partitions.length; at++) yield offsetAt(fact, at);
    else yield fact;
  }
}

/**
 * The key of a committed offset that has a record of its own. The leading digit sorts it after the facts that it refers to, such as its
 * topic.
 */
export function offsetKey(topicId: Uuid, partition: number, group: string): FactKey {
  return `8/offset/${topicId}/${sortableNumber(partition)}/${group}`;
}

/** The key of a group's offsets for a block of partitions. */
function groupOffsetsKey(topicId: Uuid, block: number, group: string): FactKey {
  return `8/group-offsets/${topicId}/${sortableNumber(block)}/${group}`;
}

/** How offset records change the state: the key that each one sets or removes. `next` merges a record into the stored block, and
 * `updateTables` keeps the indexes of {@link Offsets} up to date. */
export const offsetFacts: FactHandlers<State, "offset" | "groupOffsets" | "removeOffset"> = {
  offset: {
    key: ({ topicId, partition, group }) => offsetKey(uuidFromBytes(topicId), partition, group),
    updateTables: (change, { offsets }) => offsets.applyChange(change),
  },
  groupOffsets: {
    key: (record) => groupOffsetsKey(uuidFromBytes(record.topicId), changedBlock(record), record.group),
    next: changeBlock,
    updateTables: (change, { offsets }) => offsets.applyChange(change),
  },
  removeOffset: ({ topicId, partition, group }) => [offsetKey(uuidFromBytes(topicId), partition, group)],
};
