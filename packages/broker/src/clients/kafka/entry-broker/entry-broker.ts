/**
 * If a send of kafkajs goes to several brokers and one of them fails, the retry skips the brokers that have answered, and silently drops
 * the records that now belong to them. So kafkajs is told that one broker, its entry broker, leads all partitions. Each send is then one
 * request, which is retried whole. The entry broker passes the requests on to the real leaders (ADR 0036).
 */
import { type kafka, needsLevel16Forms, type pb } from "@ottla/protocol";
import { endpointsOf } from "../../../operations/cluster/addresses.ts";
import type { Components } from "../../../operations/components.ts";
import type { RequestContext } from "../../../operations/context.ts";
import type { ClientConnection } from "../../client-connection.ts";
import type { KafkaComponents, KafkaRequest } from "../api.ts";
import { brokerFor } from "../rendezvous.ts";

/** The versions of the requests that kafkajs sends. */
export const KAFKAJS_VERSIONS = {
  apiVersions: 2,
  metadata: 6,
  produce: 7,
  fetch: 11,
  listOffsets: 3,
  deleteRecords: 1,
  findCoordinator: 2,
} as const;

export type EntryComponents = Components<"config" | "controllerLink" | "image" | "nodeId">;

/** Whether a request may come from kafkajs. Nothing proves that, so the few old clients that send the same versions are served alike. */
export function mayBeKafkajs({ version, pending }: KafkaRequest<unknown>, api: keyof typeof KAFKAJS_VERSIONS): boolean {
  return pending.connection.mayBeKafkajs && version <= KAFKAJS_VERSIONS[api];
}

/**
 * The broker that a Metadata response names as the leader of all partitions; undefined if it names the real leaders. kafkajs's admin must
 * see the real ones. It is recognized because it never allows topics to be created, while producers and consumers do by default.
 */
export function leaderOfAll(components: EntryComponents, request: KafkaRequest<kafka.MetadataRequest>): number | undefined {
  const { version, pending, body, context } = request;
  const isKafkajs = pending.connection.mayBeKafkajs && version === KAFKAJS_VERSIONS.metadata;
  return isKafkajs && body.allowAutoTopicCreation ? entryBrokerOf(components, context)?.nodeId : undefined;
}

/**
 * Logs a warning if a producer asks for metadata as kafkajs's admin does, and so sees the real leaders. That shows only once it asks over a
 * connection on which it has produced.
 */
export function warnOfUnprotectedProducer({ clientWarnings }: KafkaComponents, request: KafkaRequest<kafka.MetadataRequest>): void {
  const { version, pending, body, context } = request;
  if (pending.connection.forwarder === null || version !== KAFKAJS_VERSIONS.metadata || body.allowAutoTopicCreation) return;
  clientWarnings.warn(
    "unprotected kafkajs",
    { peer: context.peer, clientId: context.clientId },
    "A producer of kafkajs has the option allowAutoTopicCreation: false. With it, kafkajs can silently drop records when a broker fails. Remove the option; to forbid new topics, set auto.create.topics.enable=false on the brokers",
  );
}

/**
 * The coordinator for kafkajs, which is its entry broker; undefined for other clients. A kafkajs consumer looks for a new coordinator only
 * after a fetch has failed. If its coordinator were another broker and stopped, its fetches would still succeed, and it would not notice.
 */
export function coordinatorAtEntry(
  components: EntryComponents,
  { version, pending, context }: KafkaRequest<unknown>,
): pb.BrokerEndpoint | undefined {
  return pending.connection.mayBeKafkajs && version === KAFKAJS_VERSIONS.findCoordinator ? entryBrokerOf(components, context) : undefined;
}

/** Whether this broker must serve the client for all partitions, also for those that it does not lead. */
export function isEntryBroker(components: EntryComponents, context: RequestContext): boolean {
  const entry = entryBrokerOf(components, context)?.nodeId;
  // A broker without contact to the controllers names another as the entry broker. If all have lost contact, a client may be sent to any
  // of them, so each must serve it.
  return entry === components.nodeId || (entry !== undefined && components.controllerLink.contact.lost);
}

/**
 * Whether this is the connection's first fetch since the client's usual entry broker has failed. That broker was its coordinator too, and
 * kafkajs keeps dialling it until the consumer crashes, unless a fetch gets NOT_LEADER_OR_FOLLOWER.
 */
export function isFirstFetchAfterFailure({ image, nodeId }: EntryComponents, connection: ClientConnection): boolean {
  const { clientId } = connection.context;
  const replaced = [...image.brokers.values()].filter(
    (broker) => (broker.fenced || broker.shuttingDown) && brokerFor(clientId, [{ nodeId }, broker]) === broker,
  );
  const before = connection.replacedEntryBrokers;
  connection.replacedEntryBrokers = replaced.map(({ brokerEpoch }) => brokerEpoch).join();
  // No error is needed while the usual entry broker is still stopping, because that broker has just sent the consumer the same error.
  return connection.replacedEntryBrokers !== before && replaced.some(({ fenced }) => fenced);
}

/**
 * Chooses the client's entry broker by its client id. The client's address is not used, because a proxy can change it from connection to
 * connection.
 */
function entryBrokerOf(components: EntryComponents, context: RequestContext): pb.BrokerEndpoint | undefined {
  const { image, nodeId, controllerLink } = components;
  // A broker of the last release cannot serve as an entry broker.
  if (image.brokers.size < 2 || needsLevel16Forms(image.metadataVersion)) return undefined;
  const healthy = image.brokers
    .values()
    .filter((broker) => !broker.shuttingDown && broker.demotion === undefined && !(broker.nodeId === nodeId && controllerLink.contact.lost))
    .map((broker) => broker.nodeId);
  return brokerFor(context.clientId, endpointsOf(components, context, healthy));
}
