import { type AuditedChange, type Change, type Fact, groupSettingOf, quotaEntityText, topicOfSubject } from "@ottla/metadata";
import { aclAsCommandArguments, decodeShareBlock, mirrorSettings, pb, resourceTypes, type Uuid, uuidFromBytes } from "@ottla/protocol";
import { shownSetting } from "@ottla/settings";
import type { State } from "../state/state.ts";

/** A value in a fact, as a reader sees it. The `parts` of one item, such as the offsets of partitions, share an entry of the history. */
interface Value extends Pick<AuditedChange, "resourceType" | "resource" | "topic" | "item"> {
  readonly part?: string | number;
  readonly text: string;
}

type Side = "before" | "after";
type Item = { readonly about: Value } & Record<Side, Map<Value["part"], string>>;

/**
 * Puts changes of the state into words, with the old and the new value of each item.
 * @param state has the changes already
 * @returns null if they concern nothing that this file knows
 */
export function compareFacts(state: State, changes: readonly Change[]): AuditedChange[] | null {
  const topics = new ChangedTopics(state, changes);
  const items = new Map<string, Item>();
  const add = (side: Side, value: Value): void => {
    const key = JSON.stringify([value.resourceType, value.resource, value.topic, value.item]);
    items.getOrInsertComputed(key, () => ({ about: value, before: new Map(), after: new Map() }))[side].set(value.part, value.text);
  };
  for (const [side, value] of topics.partitionCounts()) add(side, value);
  // A fact may have changed several times, and only its first and last value count.
  const facts = Array.from(Map.groupBy(changes, ({ key }) => key).values(), (steps) => ({
    before: steps[0]?.before ?? null,
    after: steps.at(-1)?.after ?? null,
  }));
  for (const value of droppedJobs(facts, topics)) add("after", value);
  for (const { before, after } of facts) {
    const isPair = before !== null && after !== null;
    for (const value of before ? valuesOf(before, topics, isPair) : []) add("before", value);
    // A password has no value that could differ in the history.
    const isNewPassword = isPair && after.case === "credential";
    for (const value of after ? valuesOf(after, topics, isPair) : []) add("after", isNewPassword ? { ...value, text: "changed" } : value);
  }
  if (items.size === 0) return null;
  const differing = (own: Item[Side], other: Item[Side]): string =>
    [...own].flatMap(([part, text]) => (other.get(part) === text ? [] : part === undefined ? text : `${part}=${text}`)).join(", ");
  return [...items.values()]
    .map(({ about, before, after }) => ({ ...about, before: differing(before, after), after: differing(after, before) }))
    // A group gets a record by itself when its last offset is removed, and a mirror saves its progress all the time.
    .filter(({ item, before, after }) => before !== after && !(item === "group" && before === "") && item !== mirrorSettings.syncedMs);
}

/** The unfinished jobs that the reset of a share group has dropped. Its offsets do not show them, and may even have gone back. */
function droppedJobs(facts: readonly Record<Side, Fact | null>[], topics: ChangedTopics): Value[] {
  const keyOf = ({ topicId, partition }: pb.TopicPartition): string => `${uuidFromBytes(topicId)}-${partition}`;
  const blocks = Map.groupBy(facts, ({ before }) => (before?.case === "shareBlock" ? keyOf(before.value) : null));
  return facts.flatMap(({ before, after }) => {
    if (before?.case !== "shareProgress" || after?.case !== "shareProgress" || before.value.end < 0) return [];
    const { group, topicId, partition, end } = after.value;
    const jobsBeforeEnd = (fact: Fact | null): number =>
      (fact?.case === "shareBlock" ? decodeShareBlock(fact.value) : []).reduce(
        (sum, { offset, length }) => sum + Math.max(0, Math.min(length, end - offset)),
        0,
      );
    let count = Math.max(0, end - before.value.end);
    for (const block of blocks.get(keyOf(after.value)) ?? []) count += jobsBeforeEnd(block.before) - jobsBeforeEnd(block.after);
    const topic = topics.nameOf(uuidFromBytes(topicId));
    return count === 0 ? [] : { resourceType: "group", resource: group, topic, item: "dropped jobs", part: partition, text: String(count) };
  });
}

/** @param isPair whether the fact exists both before and after the change */
function valuesOf({ case: kind, value }: Fact, topics: ChangedTopics, isPair: boolean): Value[] {
  const offsets = ({ group, topicId }: { group: string; topicId: Uint8Array }, all: readonly (readonly [number, number])[]): Value[] => {
    const id = uuidFromBytes(topicId);
    // The offsets of a deleted topic go with it.
    if (topics.isCreatedOrDeleted(id)) return [];
    const about = { resourceType: "group", resource: group, topic: topics.nameOf(id), item: "offsets" };
    return all.flatMap(([part, offset]) => (offset < 0 ? [] : { ...about, part, text: String(offset) }));
  };
  const ofSubject = (subject: string): Omit<Value, "item" | "text"> => ({
    resourceType: "subject",
    resource: subject,
    topic: topicOfSubject(subject) ?? "",
  });
  switch (kind) {
    case "partition": {
      const { topicId, partition, replicas, removing, leader } = value;
      const id = uuidFromBytes(topicId);
      const about = { resourceType: "topic", resource: topics.nameOf(id) };
      const target = replicas.filter((nodeId) => !removing.includes(nodeId));
      if (topics.isCreatedOrDeleted(id)) return [{ ...about, item: "topic", part: "replicas", text: String(target.length) }];
      if (!isPair) return [];
      return [
        { ...about, item: "replicas", part: partition, text: `[${target.join(" ")}]` },
        { ...about, item: "leaders", part: partition, text: String(leader) },
      ];
    }
    case "config": {
      const ofGroup = groupSettingOf(value);
      const { name } = ofGroup ?? value;
      const text = shownSetting(name, value.value ?? "") || '""';
      if (ofGroup) return [{ resourceType: "group", resource: ofGroup.group, item: name, text }];
      if (value.resourceType !== pb.ResourceType.RESOURCE_TOPIC)
        return [{ resourceType: "broker", resource: value.resource || "(all)", item: name, text }];
      const id = value.resource as Uuid;
      const item = topics.isCreatedOrDeleted(id) ? { item: "topic", part: name } : { item: name };
      return [{ resourceType: "topic", resource: topics.nameOf(id), ...item, text }];
    }
    case "acl": {
      const { acl } = value;
      if (!acl) return [];
      const rule = aclAsCommandArguments(acl);
      const topic = acl.resourceType === resourceTypes.topic && !acl.prefixed && acl.resource !== "*" ? acl.resource : "";
      return [{ resourceType: "acl", resource: acl.principal, topic, item: rule, text: "exists" }];
    }
    case "credential":
      return [{ resourceType: "user", resource: value.user, item: `password (SCRAM-SHA-${256 * value.mechanism})`, text: "set" }];
    case "quota":
      return value.values.map(({ key, value: text }) => ({
        resourceType: "quota",
        resource: quotaEntityText(value.entity),
        item: key,
        text,
      }));
    case "subjectVersion":
      return [
        { ...ofSubject(value.subject), item: `version ${value.version}`, text: `schema ${value.id}${value.deleted ? ", deleted" : ""}` },
      ];
    case "subject":
      return Object.entries(value.settings ?? {}).flatMap(([item, text]) =>
        text === undefined ? [] : { ...ofSubject(value.subject), item, text: String(text) },
      );
    case "group":
      return [{ resourceType: "group", resource: value.group, item: "group", text: "exists" }];
    case "offset":
      return offsets(value, [[value.partition, value.offset]]);
    case "groupOffsets":
      return offsets(
        value,
        value.partitions.map((partition, at) => [partition, value.offsets[at] ?? -1]),
      );
    case "shareProgress":
      return offsets(value, [[value.partition, value.end]]);
    default:
      return [];
  }
}

/** What changes have done to topics as a whole. A topic that was created or deleted gets one entry, with all its settings. */
class ChangedTopics {
  readonly #state: State;
  readonly #createdOrDeleted = new Map<Uuid, string>();
  /** Negative for a deleted topic. */
  readonly #addedPartitions = new Map<Uuid, number>();

  constructor(state: State, changes: readonly Change[]) {
    this.#state = state;
    for (const { before, after } of changes) {
      const fact = before && after ? null : (before ?? after);
      if (fact?.case === "topic") this.#createdOrDeleted.set(uuidFromBytes(fact.value.topicId), fact.value.name);
      if (fact?.case !== "partition") continue;
      const id = uuidFromBytes(fact.value.topicId);
      this.#addedPartitions.set(id, (this.#addedPartitions.get(id) ?? 0) + (after ? 1 : -1));
    }
  }

  isCreatedOrDeleted(id: Uuid): boolean {
    return this.#createdOrDeleted.has(id);
  }

  nameOf(id: Uuid): string {
    return this.#createdOrDeleted.get(id) ?? this.#state.topics.get(id)?.name ?? "";
  }

  *partitionCounts(): Iterable<[Side, Value]> {
    for (const [id, added] of this.#addedPartitions) {
      const count = this.#state.topics.get(id)?.partitions.length ?? 0;
      const item = this.isCreatedOrDeleted(id) ? { item: "topic", part: "partitions" } : { item: "partitions" };
      const about = { resourceType: "topic", resource: this.nameOf(id), ...item };
      if (count > added) yield ["before", { ...about, text: String(count - added) }];
      if (count > 0) yield ["after", { ...about, text: String(count) }];
    }
  }
}
