import { type pb, ProtocolError } from "@ottla/protocol";
import type { KafkaAttempt, Route } from "../../attempt.ts";
import type { CoordinatorKey } from "../../kafka-cluster.ts";
import { metadata } from "../metadata.ts";

export interface NamedPartitions {
  readonly name: string;
  readonly partitions: readonly number[];
}

export function metadataOf(attempt: KafkaAttempt, names: readonly string[] = []): Promise<pb.MetadataAnswer> {
  return metadata(attempt, { names: [...new Set(names)], topicIds: [], allTopics: false, allowAutoCreation: false });
}

/**
 * The route for a change that the controller decides. With ZooKeeper only the controller accepts it. With KRaft the metadata names any
 * broker, which forwards it.
 */
export async function toController(attempt: KafkaAttempt): Promise<Route> {
  const { controllerId: node } = await metadataOf(attempt);
  if (node < 0) throw new ProtocolError("NOT_CONTROLLER", "The cluster has no controller at the moment");
  return { to: { node }, lane: "admin" };
}

/** Sends something to each live broker, and joins the results. */
export async function fromEachBroker<T>(attempt: KafkaAttempt, send: (node: number) => Promise<T[]>): Promise<T[]> {
  const { brokers } = await metadataOf(attempt);
  return (await Promise.all(brokers.map(({ nodeId }) => send(nodeId)))).flat();
}

/** Sends something to the coordinators of groups or transactional ids, once for all keys of a broker, and joins the results. */
export async function fromCoordinators<T>(
  attempt: KafkaAttempt,
  keys: Iterable<string>,
  coordinatorOf: (key: string) => CoordinatorKey,
  send: (node: number, keys: string[]) => Promise<T[]>,
): Promise<T[]> {
  const keysByNode = new Map<number, string[]>();
  const found = await Promise.all(Array.from(new Set(keys), async (key) => [key, await attempt.coordinator(coordinatorOf(key))] as const));
  for (const [key, node] of found) if (keysByNode.get(node)?.push(key) === undefined) keysByNode.set(node, [key]);
  const results = Array.from(keysByNode, async ([node, keysOfNode]) => {
    try {
      return await send(node, keysOfNode);
    } catch (error) {
      for (const key of keysOfNode) attempt.cluster.forgetCoordinator(coordinatorOf(key));
      throw error;
    }
  });
  return (await Promise.all(results)).flat();
}

/** Finds the ids of topics. Topics that were deleted, or that the client may not describe, are left out. */
export async function idsOf(attempt: KafkaAttempt, names: readonly string[]): Promise<Map<string, Uint8Array>> {
  if (names.length === 0) return new Map();
  const { topics } = await metadataOf(attempt, names);
  return new Map(topics.filter(({ errorCode }) => errorCode === 0).map(({ name, topicId }) => [name, topicId]));
}

export function withIds(ids: ReadonlyMap<string, Uint8Array>, topics: readonly NamedPartitions[]): pb.TopicPartitions[] {
  return topics.flatMap(({ name, partitions }) => {
    const topicId = ids.get(name);
    return topicId === undefined ? [] : { topicId, partitions: partitions.toSorted((one, other) => one - other) };
  });
}
