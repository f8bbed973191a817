import { kafka, ProtocolError } from "@ottla/protocol";
import { defineApi, type KafkaComponents } from "../../api.ts";
import { distinctIds } from "../limits.ts";
import { type ErrorFields, ResponseErrors } from "../response-errors.ts";

// Ottla has no streams groups (KIP-1071), and responds like a Kafka cluster whose feature `streams.version` is 0. Kafka checks no
// permission in that case. Kafka Streams stops with an exception when its heartbeat gets this error.

const { apis } = kafka;

export const streamsGroupHeartbeat = defineApi({
  api: apis.streamsGroupHeartbeat,
  versions: [0, 1],
  handle(broker, { version, context: { peer, clientId } }) {
    // Kafka Streams replaces the error message with its own, which blames the version of the cluster.
    broker.clientWarnings.warn("streams group", { peer, clientId }, `Rejected Kafka client ${peer}: ${NO_STREAMS_GROUPS}`);
    return rejection(broker, apis.streamsGroupHeartbeat, version);
  },
});

export const streamsGroupDescribe = defineApi({
  api: apis.streamsGroupDescribe,
  versions: [0, 1],
  handle(broker, { version, body }) {
    const responseErrors = new ResponseErrors(broker, apis.streamsGroupDescribe, version);
    const error = noStreamsGroups();
    const groupIds = distinctIds(apis.streamsGroupDescribe.name, body.groupIds);
    return { groups: groupIds.map((groupId) => ({ groupId, ...responseErrors.fromError(error) })) };
  },
});

export const streamsGroupTopologyDescriptionUpdate = defineApi({
  api: apis.streamsGroupTopologyDescriptionUpdate,
  versions: [0, 0],
  handle: (broker, { version }) => rejection(broker, apis.streamsGroupTopologyDescriptionUpdate, version),
});

const NO_STREAMS_GROUPS = "Ottla has no streams groups (group.protocol=streams); run Kafka Streams with group.protocol=classic";

function noStreamsGroups(): ProtocolError {
  return new ProtocolError("UNSUPPORTED_VERSION", NO_STREAMS_GROUPS);
}

function rejection(broker: KafkaComponents, api: kafka.Api, version: number): ErrorFields {
  return new ResponseErrors(broker, api, version).fromError(noStreamsGroups());
}
