import { requiredRights } from "@ottla/metadata";
import { kafka, ProtocolError, type Uuid } from "@ottla/protocol";
import { clusterAuthorizationError } from "../../../../access/checks.ts";
import { type Api, defineApi } from "../../api.ts";
import { checkItemCount } from "../limits.ts";
import { type ErrorFields, ResponseErrors } from "../response-errors.ts";

interface StateRequest {
  readonly topics: readonly { readonly topicId: Uuid; readonly partitions: readonly { readonly partition: number }[] }[];
}

interface StateResponse {
  readonly results: readonly { readonly topicId: Uuid; readonly partitions: readonly (ErrorFields & { readonly partition: number })[] }[];
}

/**
 * The APIs with which Kafka's brokers store the progress of share groups at a share coordinator. In Ottla the controllers store that
 * progress, so every broker responds like a Kafka broker that is not the coordinator. No client calls these APIs, but without them tools
 * would identify the broker as Kafka 4.0.
 */
export const shareGroupStateApis: readonly Api[] = [
  notCoordinator(kafka.apis.initializeShareGroupState, [0, 0]),
  notCoordinator(kafka.apis.readShareGroupState, [0, 0]),
  notCoordinator(kafka.apis.writeShareGroupState, [0, 1]),
  notCoordinator(kafka.apis.deleteShareGroupState, [0, 0]),
  notCoordinator(kafka.apis.readShareGroupStateSummary, [0, 1]),
];

function notCoordinator(api: kafka.Api<StateRequest, StateResponse>, versions: readonly [min: number, max: number]): Api {
  return defineApi({
    api,
    versions,
    handle(broker, { version, context, body }) {
      checkItemCount(api.name, body.topics, ({ partitions }) => partitions);
      const responseErrors = new ResponseErrors(broker, api, version);
      const error =
        clusterAuthorizationError(broker.components, context, requiredRights.shareGroupState) ??
        new ProtocolError("NOT_COORDINATOR", "Ottla has no share coordinator: its controllers store the progress of share groups");
      const results = body.topics.map(({ topicId, partitions }) => ({
        topicId,
        partitions: partitions.map(({ partition }) => ({ partition, ...responseErrors.fromError(error) })),
      }));
      return { results };
    },
  });
}
