import { pb, type Uuid, uuidFromBytes } from "@ottla/protocol";

/** A topic as a restore point has it. */
export interface PointTopic {
  readonly id: Uuid;
  readonly name: string;
  /** The settings that are set on the topic itself. */
  readonly configs: Map<string, string>;
  /** In order. */
  readonly partitions: {
    readonly partition: number;
    readonly replicationFactor: number;
    /** Undefined only in a malformed point. */
    readonly stored: pb.PointPartition | undefined;
  }[];
}

/** The topics of a restore point, sorted by name. */
export function topicsOf({ facts, partitions }: pb.RestorePoint): PointTopic[] {
  const topics = new Map<string, PointTopic>();
  for (const { record } of facts) {
    if (record.case !== "topic") continue;
    const id = uuidFromBytes(record.value.topicId);
    topics.set(id, { id, name: record.value.name, configs: new Map(), partitions: [] });
  }
  const stored = new Map<string, pb.PointPartition>();
  for (const each of partitions) if (each.cut !== undefined) stored.set(`${uuidFromBytes(each.cut.topicId)}-${each.cut.partition}`, each);
  for (const { record } of facts) {
    if (record.case === "config") {
      const { resourceType, resource, name, value } = record.value;
      if (resourceType === pb.ResourceType.RESOURCE_TOPIC && value !== undefined) topics.get(resource)?.configs.set(name, value);
    } else if (record.case === "partition") {
      const { topicId, partition, replicas, adding } = record.value;
      const id = uuidFromBytes(topicId);
      topics
        .get(id)
        ?.partitions.push({ partition, replicationFactor: replicas.length - adding.length, stored: stored.get(`${id}-${partition}`) });
    }
  }
  for (const topic of topics.values()) topic.partitions.sort((one, other) => one.partition - other.partition);
  return [...topics.values()].toSorted((one, other) => (one.name < other.name ? -1 : 1));
}
