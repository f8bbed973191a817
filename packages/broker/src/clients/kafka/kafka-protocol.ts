import { LARGE_FRAME_BYTES } from "@ottla/host";
import { kafka } from "@ottla/protocol";
import type { Budget } from "../../budget.ts";
import type { ClientProtocol } from "../client-protocol.ts";
import { type Api, CloseConnection, type KafkaComponents } from "./api.ts";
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
    inOrder: true,
    largeFrameBudget: arrivingBytes,
    answer(frame, request) {
      const unknownVersion = unknownApiVersionsRequest(frame, broker.apis);
      if (unknownVersion !== null) return versionsForUnknownRequest(broker.apis, unknownVersion);
      const header = kafka.decodeRequestHeader(frame);
      const api = requireApi(broker, header, frame.length);
      request.name = api.name;
      if (request.connection.authSession?.hasEnded(request.arrivedMs) && !reauthentication.has(api.key))
        throw new CloseConnection(
          "its session has ended: its user was deleted, or it did not authenticate again in time (connections.max.reauth.ms, or the expiry of its token)",
        );
      const clientId = header.clientId ?? "";
      if (clientId !== request.context.clientId) request.connection.setClientId(clientId);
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
 * replica would take it all, and the broker would read no request of any client.
 */
function requestsMax(next: Uint8Array, bytes: number, memory: Budget): number {
  // A request begins with its API key, in two bytes.
  const isSmallProduce = next[0] === 0 && next[1] === kafka.apis.produce.key && next.length <= LARGE_FRAME_BYTES;
  return isSmallProduce && bytes <= PRODUCES_IN_FLIGHT_BYTES && memory.used < memory.limit / 2 ? PRODUCES_IN_FLIGHT_MAX : IN_FLIGHT_MAX;
}

/** Finds the API that a request asks for.
 * @throws CloseConnection when the API or its version is not supported, or the request is too large */
function requireApi({ apis }: KafkaComponents, { apiKey: key, apiVersion: version }: kafka.RequestHeader, bytes: number): Api {
  const api = apis.get(key);
  if (api === undefined) {
    const name = kafka.apiByKey(key)?.name;
    throw new CloseConnection(
      `API ${name === undefined ? key : `${name} (${key})`} is not supported; ApiVersions lists the supported APIs`,
    );
  }
  if (version < api.minVersion || version > api.maxVersion)
    throw new CloseConnection(`version ${version} of ${api.name} is not supported; ${api.minVersion} to ${api.maxVersion} are`);
  if (bytes > api.maxBytes)
    throw new CloseConnection(
      `the ${api.name} request has ${bytes} bytes; at most ${api.maxBytes} are allowed: split it into smaller requests`,
    );
  return api;
}
