import type { RawAssignor } from "@ottla/client/internal";
import { asBuffer } from "@ottla/runtime";
import type { Assigner, Cluster, ConsumerConfig } from "../api/consumer.ts";
import type { Session } from "../session/session.ts";
import { PartitionAssigners } from "./assigners.ts";

/** The program's assigners for the client; null if it has none of its own. */
export function customAssigners(session: Session, { groupId, partitionAssigners }: ConsumerConfig): RawAssignor[] | null {
  if (!partitionAssigners?.some((create) => create !== PartitionAssigners.roundRobin)) return null;
  const cluster = clusterOf(session);
  return partitionAssigners.map((create) => toRawAssignor(create({ groupId, cluster, logger: session.logger }), cluster));
}

function toRawAssignor(assigner: Assigner, cluster: Cluster): RawAssignor {
  let topics: string[] = [];
  return {
    name: assigner.name,
    isCooperative: false,
    subscription(subscribed) {
      topics = [...subscribed];
      return assigner.protocol({ topics }).metadata;
    },
    async assignRaw(subscriptions) {
      await cluster.addMultipleTargetTopics(topics);
      const members = [...subscriptions].map(([memberId, bytes]) => ({ memberId, memberMetadata: asBuffer(bytes) }));
      const assignments = await assigner.assign({ members, topics });
      return new Map(assignments.map(({ memberId, memberAssignment }) => [memberId, memberAssignment]));
    },
  };
}

/** Its errors are not translated, so that the client can retry the join after them. */
function clusterOf(session: Session): Cluster {
  const refreshMetadata = (): Promise<void> => session.connection.cluster.metadata.refresh();
  const addMultipleTargetTopics = (names: string[]): Promise<void> => {
    for (const name of names) session.connection.topics.watch(name);
    return refreshMetadata();
  };
  return {
    refreshMetadata,
    refreshMetadataIfNecessary: refreshMetadata,
    addMultipleTargetTopics,
    addTargetTopic: (name) => addMultipleTargetTopics([name]),
    findTopicPartitionMetadata(name) {
      const { topics } = session.connection;
      const topic = topics.known(name);
      return topic === undefined ? [] : topics.partitionMetadata(topic);
    },
  };
}
