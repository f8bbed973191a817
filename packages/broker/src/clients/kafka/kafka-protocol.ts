import { LARGE_FRAME_BYTES } from "@ottla/host";
import { kafka } from "@ottla/protocol";
import type { Budget } from "../../budget.ts";
import type { ClientProtocol } from "../client-protocol.ts";
import { CloseConnection, type KafkaComponents, requireSupportedApi } from "./api.ts";
import { unknownApiVersionsRequest, versionsForUnknownRequest } from "./apis/cluster/api-versions.ts";

const IN_FLIGHT_MAX = 5;
/** librdkafka sends a request for each partition. With five at a time, a connection could write to only five partitions per sync. */
const PRODUCES_IN_FLIGHT_MAX = 256;
const PRODUCES_IN_FLIGHT_BYTES = 4 << 20;

const { apiVersions, saslHandshake, saslAuthenticate } = kafka.apis;
/** The APIs with which a client re-authenticates. Only these are allowed once its SASL session has expired. */
const reauthentication: ReadonlySet<number> = new Set([apiVersions, saslHandshake, saslAuthenticate].map(({ key }) => key));

/** Kafka's wire protocol for client connections: decodes the request header and dispatches to the handler of the API.
 * @param arrivingBytes the memory budget, shared by all connections, for large requests that are still being received */
export function kafkaProtocol(broker: KafkaComponents, arrivingBytes: Budget): ClientProtocol {
  return {
    requestsMax,
    diskUse: (frame) => broker.apis.get(apiKeyOf(frame))?.diskUse ?? "none",
    inOrder: true,
    largeFrameBudget: arrivingBytes,
    answer(frame, request) {
      const unknownVersion = unknownApiVersionsRequest(frame, broker.apis);
      if (unknownVersion !== null) return versionsForUnknownRequest(broker.apis, unknownVersion);
      const header = kafka.decodeRequestHeader(frame);
      // The client id and the API's name are set before any check, so that a rejection is logged with them, and rate-limited by API.
      const clientId = header.clientId ?? "";
      if (clientId !== request.context.clientId) request.connection.setClientId(clientId);
      request.name = kafka.apiByKey(header.apiKey)?.name ?? request.name;
      const api = requireSupportedApi(broker.apis, header);
      if (frame.length > api.maxBytes)
        throw new CloseConnection(
          `the ${api.name} request has ${frame.length} bytes; at most ${api.maxBytes} are allowed: split it into smaller requests`,
        );
      if (request.connection.authSession?.hasEnded(request.arrivedMs) && !reauthentication.has(api.key))
        throw new CloseConnection(
          "its session has ended: its password was changed, its user was deleted, or it did not authenticate again in time (connections.max.reauth.ms, or the expiry of its token)",
        );
      return api.answer(broker, request, header, frame);
    },
    // Called when `answer` throws; the connection is then closed. Returns no reason for the client, because this protocol cannot send one.
    onRequestFailed({ name, context: { peer, clientId } }, error) {
      const fields = { peer, clientId, request: name };
      const text = `Closed the connection of Kafka client ${peer}`;
      if (error instanceof kafka.MalformedFrame || error instanceof CloseConnection)
        broker.clientWarnings.warn(`${error.name} ${name}`, fields, `${text}: ${error.message}`);
      else broker.components.logger.error({ ...fields, err: error }, `${text}: its ${name} request failed unexpectedly`);
      return undefined;
    },
  };
}

/**
 * The higher limit holds only for small requests, and while half of the memory is free. Otherwise a few producers that wait for a slow
 * replica would take it all, and the broker would read no request of any other producer.
 */
function requestsMax(next: Uint8Array, bytes: number, memory: Budget): number {
  const isSmallProduce = apiKeyOf(next) === kafka.apis.produce.key && next.length <= LARGE_FRAME_BYTES;
  return isSmallProduce && bytes <= PRODUCES_IN_FLIGHT_BYTES && memory.used < memory.limit / 2 ? PRODUCES_IN_FLIGHT_MAX : IN_FLIGHT_MAX;
}

/** A request begins with its API key, in two bytes. */
function apiKeyOf(frame: Uint8Array): number {
  return ((frame[0] ?? 0) << 8) | (frame[1] ?? 0);
}
