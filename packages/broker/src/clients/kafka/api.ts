import type { Frame } from "@ottla/host";
import { kafka } from "@ottla/protocol";
import type { RequestContext } from "../../operations/context.ts";
import type { DiskUse, HandlerComponents } from "../client-protocol.ts";
import type { PendingRequest } from "../pending-request.ts";
import type { ClientWarnings } from "../../client-warnings.ts";
import type { KafkajsClients } from "../kafkajs/kafkajs-clients.ts";
import type { LateRequests } from "./late-requests.ts";

/**
 * Size limit of requests without records. Their content may be forwarded to another node, in a message of at most 64 MiB. The limit is well
 * below that, because the forwarded message may repeat a name that the request contains only once.
 */
const RECORDLESS_MAX_BYTES = 16 << 20;

/** The components of the broker that the handlers of Kafka's APIs use. All connections share one object. */
export interface KafkaComponents extends HandlerComponents {
  /** A rate-limited log for warnings that a client can trigger at will. */
  readonly clientWarnings: ClientWarnings;
  readonly lateRequests: LateRequests;
  readonly kafkajs: KafkajsClients;
  /** The supported APIs by key, as ApiVersions lists them. */
  readonly apis: ReadonlyMap<number, Api>;
}

export interface KafkaRequest<Req> {
  readonly version: number;
  readonly context: RequestContext;
  /** All versions decode to the same type; fields that a version lacks have their defaults. */
  readonly body: Req;
  /** The bytes of the request. Those in `body` are views of them. */
  readonly message: Uint8Array;
  /**
   * The resources that the request holds until it is answered: its memory, its concurrency slot and its place in the order of responses.
   */
  readonly pending: PendingRequest;
}

/** One of Kafka's APIs as this broker answers it. */
export interface Api {
  readonly key: number;
  readonly name: string;
  /** The advertised versions, both inclusive. A request of any other version closes the connection. */
  readonly minVersion: number;
  readonly maxVersion: number;
  /** Size limit of a request. */
  readonly maxBytes: number;
  readonly diskUse: DiskUse;
  /** Decodes the body, carries out the request and encodes the response. Null for a request that has no response.
   * @throws MalformedFrame, and any error of the handler */
  answer(
    broker: KafkaComponents,
    pending: PendingRequest,
    header: kafka.RequestHeader,
    frame: Uint8Array,
  ): Frame | null | Promise<Frame | null>;
}

/** The argument of {@link defineApi}: an API's message formats, its supported versions and its handler. */
export interface ApiDefinition<Req, Res> {
  readonly api: kafka.Api<Req, Res>;
  readonly versions: readonly [min: number, max: number];
  /**
   * Set if the handler reads from the disk. Such a request holds a slot (queued.max.requests) until it is answered, or until the handler
   * calls `pending.releaseSlot()`.
   */
  readonly readsDisk?: true;
  /** Set if requests may be as large as the listener allows (socket.request.max.bytes). */
  readonly carriesRecords?: true;
  /**
   * Called in the order of arrival on a connection. Work that depends on this order, such as appends, must be done synchronously. Responses
   * are sent in the order of arrival too, even if a later one is ready first.
   * @returns null for a request that has no response (produce with acks=0)
   * @throws CloseConnection
   * @throws ProtocolError when the response has no field for the error: this closes the connection too, with a line in the log
   */
  handle(broker: KafkaComponents, request: KafkaRequest<Req>): Res | null | Promise<Res | null>;
}

/** Builds an {@link Api} from a typed handler, by adding the decoding of requests and the encoding of responses. */
export function defineApi<Req, Res>({ api, versions, readsDisk, carriesRecords, handle }: ApiDefinition<Req, Res>): Api {
  const [minVersion, maxVersion] = versions;
  return {
    key: api.key,
    name: api.name,
    minVersion,
    maxVersion,
    maxBytes: carriesRecords ? Infinity : RECORDLESS_MAX_BYTES,
    diskUse: carriesRecords ? "writes" : readsDisk ? "reads" : "none",
    answer(broker, pending, { apiVersion: version, correlationId, bodyAt }, frame) {
      const body = kafka.decodeRequest(api, version, frame, bodyAt);
      const encode = (response: Res | null): Frame | null =>
        response === null ? null : kafka.encodeResponse(api, version, correlationId, withThrottleTime(pending, response));
      const response = handle(broker, { version, context: pending.context, body, message: frame, pending });
      return response instanceof Promise ? response.then(encode) : encode(response);
    },
  };
}

/** Sets the throttle time in the response to a client that has exceeded a quota. */
function withThrottleTime<Res>({ context: { quota } }: PendingRequest, response: Res): Res {
  const { pauseMs } = quota;
  return pauseMs === 0 ? response : { ...response, throttleTimeMs: Math.ceil(pauseMs) };
}

/** Finds the API that a request asks for.
 * @throws CloseConnection when the API or its version is not supported. Kafka's protocol has no response for such a request, so the log is
 * the only place that tells an operator which client sent what. */
export function requireSupportedApi(apis: ReadonlyMap<number, Api>, { apiKey, apiVersion, clientId }: kafka.RequestHeader): Api {
  const api = apis.get(apiKey);
  if (api !== undefined && apiVersion >= api.minVersion && apiVersion <= api.maxVersion) return api;
  const name = kafka.apiByKey(apiKey)?.name ?? `API ${apiKey}`;
  const supported = api === undefined ? "no version is" : `${api.minVersion} to ${api.maxVersion} are`;
  throw new CloseConnection(
    `version ${apiVersion} of ${name} is not supported; ${supported}. If the client is set to a fixed version of Kafka, remove that setting. Its client id is ${JSON.stringify(clientId ?? "")}`,
  );
}

/** Thrown to close the connection, for errors that the protocol cannot express in a response. */
export class CloseConnection extends Error {
  override readonly name = "CloseConnection";
}
