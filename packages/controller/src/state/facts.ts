import { clusterFacts, type Fact, type FactKey, type FactHandler, type FactHandlers, sortableNumber } from "@ottla/metadata";
import { pb, uuidFromBytes } from "@ottla/protocol";
import { auditFacts } from "./audit.ts";
import { groupFacts } from "./groups.ts";
import { offsetFacts } from "./offsets.ts";
import { pendingOffsetFacts } from "./pending-offsets.ts";
import { replyFacts } from "./replies.ts";
import { shareFacts } from "./share-progress.ts";
import { shareSubscriptionFacts } from "./share-subscriptions.ts";
import type { State } from "./state.ts";
import { transactionFacts } from "./transactions.ts";

/** How many events of the cluster the state keeps. Event 1001 has the key of event 1 and so replaces it. */
export const MAX_EVENTS = 1000;

/**
 * How each type of metadata record changes the controllers' state: one handler per type. The state is a map from keys to facts; a fact is a
 * metadata record that sets the value of one key. A fact's handler computes that key and updates the lookup tables. Other records remove
 * facts: their handler is a function that lists the keys to remove. Brokers replay only the types in `clusterFacts`.
 */
export const factHandlers: FactHandlers<State> = {
  ...clusterFacts,
  ...groupFacts,
  ...offsetFacts,
  ...pendingOffsetFacts,
  ...shareFacts,
  ...shareSubscriptionFacts,
  ...transactionFacts,
  ...replyFacts,
  ...auditFacts,
  event: {
    // The first character of a key ("a" here, "7" below) is chosen so that, in key order, each fact comes after the facts that it refers
    // to.
    key: ({ number }) => `a/event/${sortableNumber(number % MAX_EVENTS)}`,
    updateTables: ({ before, after }, { events }) => events.applyChange(before, after),
  },
  producerIds: {
    key: () => "7/producer-ids",
    updateTables: ({ after }, state) => void (state.nextProducerId = after?.nextId ?? 0),
  },
  partition: {
    ...clusterFacts.partition,
    updateTables(change, state) {
      clusterFacts.partition.updateTables(change, state);
      state.partitions.applyChange(change);
    },
  },
  *removeTopic(record, state) {
    const id = uuidFromBytes(record.topicId);
    yield* state.pendingOffsets.keysOf(id);
    yield* state.offsets.keysOf(id);
    yield* state.shareProgress.keysOfTopic(id);
    yield* clusterFacts.removeTopic(record, state);
  },
};

export function factKey(fact: Fact): FactKey {
  const handler = factHandlers[fact.case] as FactHandler<Fact["value"], State>;
  return handler.key(fact.value);
}

/** Encodes a fact for the state's digest (its hash), for checkpoints and for snapshots. The key can be derived from the result. */
export function encodeFact(fact: Fact): Uint8Array {
  return pb.MetadataRecord.encode({ record: fact });
}

/** @throws ProtocolError INVALID_REQUEST when the bytes cannot be read
 * @throws Error for a record that is not a fact */
export function decodeFact(bytes: Uint8Array): Fact {
  const { record } = pb.MetadataRecord.decode(bytes);
  // The handler of a record that removes facts is a function; the handler of a fact is an object.
  if (record.case === undefined || typeof factHandlers[record.case] === "function")
    throw new Error(`Cannot load a record of type ${record.case ?? "unknown to this version"} into the state: it does not set a value`);
  return record as Fact;
}
