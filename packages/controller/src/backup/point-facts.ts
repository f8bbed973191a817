import type { Change, Fact } from "@ottla/metadata";
import { asBuffer } from "@ottla/host";
import { encodeFact } from "../state/facts.ts";

type ValueOf<K extends Fact["case"]> = Extract<Fact, { case: K }>["value"];

/**
 * How restore points treat each kind of fact (a record of the controllers' state):
 * - "omitted": points do not contain the fact.
 * - "incidental": points contain the fact, but a change of it is no reason for a new point.
 * - "essential": points contain the fact, and any change of it is a reason for a new point.
 * - A function: like "essential", but changes are ignored in the fields that the function blanks. Those fields change even in an idle
 *   cluster, or are not restored.
 */
type Treatment<Value> = "omitted" | "incidental" | "essential" | ((value: Value) => Value);

const treatments: { readonly [K in Fact["case"]]: Treatment<ValueOf<K>> } = {
  cluster: "essential",
  feature: "essential",
  voters: "omitted",
  broker: "incidental",
  balance: "omitted",
  topic: "essential",
  partition: ({ topicId, partition, replicas, placedBy }) => ({
    topicId,
    partition,
    replicas,
    placedBy,
    isr: [],
    elr: [],
    leader: 0,
    leaderEpoch: 0,
    partitionEpoch: 0,
    leaderBrokerEpoch: 0,
    adding: [],
    removing: [],
    lastEligible: [],
    addingRate: 0,
    reports: [],
    completeSinceEpoch: undefined,
    guardedSinceEpoch: undefined,
    isUnconfirmed: false,
    guarded: [],
    vacated: [],
  }),
  config: "essential",
  initialSettings: "essential",
  deletedTopic: "omitted",
  producerIds: "incidental",
  offset: (offset) => ({ ...offset, leaderEpoch: 0, commitTimeMs: 0 }),
  groupOffsets: (offsets) => ({ ...offsets, leaderEpochs: [], commitTimesMs: [] }),
  reply: "omitted",
  event: "omitted",
  audit: "incidental",
  group: (group) => ({ ...group, generation: 0, phase: 0, protocol: "", leader: "", shareMembers: undefined, changedMs: 0 }),
  groupMember: "omitted",
  groupEvent: "omitted",
  transaction: "incidental",
  pendingOffset: "omitted",
  markers: "essential",
  acl: "essential",
  credential: "essential",
  quota: "essential",
  shareProgress: (progress) => (progress.write === 0 ? progress : { ...progress, leaderEpoch: 0, write: 0 }),
  shareBlock: "essential",
  shareSubscription: "essential",
  schema: "essential",
  deletedSchema: "essential",
  schemaIds: "essential",
  subject: "essential",
  subjectVersion: "essential",
  backup: "omitted",
  // The leaders upload a restore point's last records only after the point's facts were captured, so the captured remote logs would be
  // outdated. A point keeps the newer uploads in its `partitions` instead.
  remoteLog: "omitted",
};

export function belongsInPoint(fact: Fact): boolean {
  return treatments[fact.case] !== "omitted";
}

/** Encodes the fields of a fact in which a change is a reason for a new restore point. Returns null if the fact has no such fields. */
export function essenceOf(fact: Fact): Uint8Array | null {
  const treatment = treatments[fact.case] as Treatment<Fact["value"]>;
  if (typeof treatment === "function") return encodeFact({ case: fact.case, value: treatment(fact.value) } as Fact);
  return treatment === "essential" ? encodeFact(fact) : null;
}

export function needsNewPoint({ before, after }: Change): boolean {
  const former = before && essenceOf(before);
  const present = after && essenceOf(after);
  return former && present ? !asBuffer(former).equals(present) : former !== present;
}
