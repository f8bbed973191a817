import type { RawAssignor } from "@ottla/client/internal";
import { asBuffer } from "@ottla/runtime";
import type { Assigner, Cluster, ConsumerConfig } from "../api/consumer.ts";
import type { Connection, Session } from "../session/session.ts";
import { PartitionAssigners } from "./assigners.ts";

/** The program's assigners for the client; null if it has none of its own. */
export function customAssigners(session: Session, { groupId, partitionAssigners }: ConsumerConfig): RawAssignor[] | null {
  if (!partitionAssigners?.some((create) => create !== PartitionAssigners.roundRobin)) return null;
  // An assigner that is still at work after `disconnect` must not open a new client, which would keep the process alive.
  let joining: Connection | undefined;
  const cluster = clusterOf(() => joining ?? session.connection);
  const onJoin = (): void => void (joining = session.connection);
  return partitionAssigners.map((create) => toRawAssignor(create({ groupId, cluster, logger: session.logger }), cluster, onJoin));
}

function toRawAssignor(assigner: Assigner, cluster: Cluster, onJoin: () => void): RawAssignor {
  let topics: string[] = [];
  return {
    name: assigner.name,
    isCooperative: false,
    subscription(subscribed) {
      onJoin();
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
function clusterOf(connection: () => Connection): Cluster {
  const refreshMetadata = (): Promise<void> => connection().cluster.metadata.refresh();
  const addMultipleTargetTopics = (names: string[]): Promise<void> => {
    for (const name of names) connection().topics.watch(name);
    return refreshMetadata();
  };
  return {
    refreshMetadata,
    refreshMetadataIfNecessary: refreshMetadata,
    addMultipleTargetTopics,
    addTargetTopic: (name) => addMultipleTargetTopics([name]),
    findTopicPartitionMetadata(name) {
      const { topics } = connection();
      const topic = topics.known(name);
      return topic === undefined ? [] : topics.partitionMetadata(topic);
    },
  };
}
