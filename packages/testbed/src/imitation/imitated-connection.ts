import type { Clock, Frame, FramedConnection } from "@ottla/host";
import { errors, kafka } from "@ottla/protocol";
import { type AnyApi, correlationIdOf, intercepted, placeholderRequest, type Request, requestOf } from "../brokers/request-frames.ts";
import { type Imitation, MARKER_DELAY_MS } from "./imitations.ts";
import { maxVersionOf, offeredBy, type Release, versionsForNewerRequest } from "./releases.ts";
import type { TopicPolicy } from "./topic-policies.ts";

const { addOffsetsToTxn, addPartitionsToTxn, alterConfigs, apiVersions, createTopics, endTxn, incrementalAlterConfigs } = kafka.apis;
const consumerProtocolApis: readonly kafka.Api[] = [kafka.apis.consumerGroupHeartbeat, kafka.apis.consumerGroupDescribe];
const TOPIC_RESOURCE = 2;

interface TransactionRequest {
  readonly transactionalId: string;
  readonly topics?: readonly { readonly name: string; readonly partitions: readonly number[] }[];
}

/** Changes the requests and responses of a Kafka client, so that the broker seems to belong to another kind of cluster.
 * @returns the connection as the broker sees it */
export function imitatedConnection(connection: FramedConnection, imitation: Imitation, clock: Clock): FramedConnection {
  const requests = new ImitatedRequests(connection, imitation, clock);
  return intercepted(connection, { frames: requests.received(), send: (frame) => connection.send(requests.responseFor(frame)) });
}

class ImitatedRequests {
  readonly #connection: FramedConnection;
  readonly #imitation: Imitation;
  readonly #clock: Clock;
  /** What becomes of the broker's responses, by correlation id. */
  readonly #rewrites = new Map<number, (response: Frame) => Frame>();
  /** The last transaction that has ended on this connection, and when its markers are due. */
  #ending: { readonly transactionalId: string; readonly untilMs: number } | null = null;

  constructor(connection: FramedConnection, imitation: Imitation, clock: Clock) {
    this.#connection = connection;
    this.#imitation = imitation;
    this.#clock = clock;
  }

  async *received(): AsyncGenerator<Uint8Array, void> {
    const { release } = this.#imitation;
    for await (const frame of this.#connection.frames) {
      const request = requestOf(frame);
      if (request === null) yield frame;
      else if (release === null || request.header.apiVersion <= maxVersionOf(release, request.api)) yield this.#imitate(request) ?? frame;
      else if (request.api === apiVersions) yield this.#answerNewerVersions(release, request);
      else {
        const message = `the imitated cluster has no version ${request.header.apiVersion} of ${request.api.name}`;
        return this.#connection.close({ code: "UNSUPPORTED_VERSION", message });
      }
    }
  }

  responseFor(frame: Frame): Frame {
    if (this.#rewrites.size === 0) return frame;
    const correlationId = correlationIdOf(frame);
    const rewrite = this.#rewrites.get(correlationId);
    this.#rewrites.delete(correlationId);
    return rewrite === undefined ? frame : rewrite(frame);
  }

  /** @returns the request that the broker gets instead; null if it gets the client's */
  #imitate(request: Request): Uint8Array | null {
    const { release, topicPolicy } = this.#imitation;
    const { api, content } = request;
    if (api === endTxn) this.#noteEnd(request);
    if (api === addPartitionsToTxn || api === addOffsetsToTxn) return this.#refuseWhileEnding(request);
    if (topicPolicy !== null && api === createTopics) return this.#createAllowedTopics(topicPolicy, request);
    if (topicPolicy !== null && (api === alterConfigs || api === incrementalAlterConfigs)) return this.#alterAllowed(topicPolicy, request);
    if (release === null) return null;
    if (api === apiVersions) this.#rewrite(request, (body: kafka.ApiVersionsResponse) => offeredBy(release, body));
    if (!consumerProtocolApis.includes(api)) return null;
    // Kafka 3.9 lists the APIs of KIP-848 although the protocol is turned off.
    const error = { code: errors.UNSUPPORTED_VERSION.code, message: "The imitated cluster has only classic groups" };
    const groupIds = api === kafka.apis.consumerGroupDescribe ? (content as { readonly groupIds: readonly string[] }).groupIds : null;
    return this.#answer(request, kafka.errorResponseFor(api, groupIds ? { groups: groupIds.map((groupId) => ({ groupId })) } : {}, error));
  }

  #answerNewerVersions(release: Release, { header }: Request): Uint8Array {
    return this.#answer({ api: apiVersions, header: { ...header, apiVersion: 0 } }, versionsForNewerRequest(release));
  }

  #noteEnd({ header, content }: Request): void {
    const { transactionalId } = content as TransactionRequest;
    this.#rewrites.set(header.correlationId, (response) => {
      this.#ending = { transactionalId, untilMs: this.#clock.monotonicMs() + MARKER_DELAY_MS };
      return response;
    });
  }

  /** Ottla lets the next transaction wait for the markers of the last one. Kafka tells the producer to try again. */
  #refuseWhileEnding(request: Request): Uint8Array | null {
    const { transactionalId, topics = [] } = request.content as TransactionRequest;
    if (this.#ending?.transactionalId !== transactionalId || this.#clock.monotonicMs() >= this.#ending.untilMs) return null;
    const errorCode = errors.CONCURRENT_TRANSACTIONS.code;
    const resultsByTopic = topics.map(({ name, partitions }) => ({
      name,
      resultsByPartition: partitions.map((partitionIndex) => ({ partitionIndex, partitionErrorCode: errorCode })),
    }));
    return this.#answer(request, request.api === addOffsetsToTxn ? { errorCode } : { resultsByTopic });
  }

  #createAllowedTopics(policy: TopicPolicy, request: Request): Uint8Array {
    const content = request.content as kafka.CreateTopicsRequest;
    const checked = content.topics.map((topic) => ({ topic, rejection: policy(topic) }));
    const rejected = checked.flatMap(({ topic: { name }, rejection }) => (rejection === null ? [] : [{ name, ...rejection }]));
    this.#rewrite(request, (body: kafka.CreateTopicsResponse) => ({ ...body, topics: [...body.topics, ...rejected] }));
    // A managed service chooses the replicas itself, and the test cluster may have fewer brokers than the client asks for.
    const topics = checked.flatMap(({ topic, rejection }) => (rejection === null ? [{ ...topic, replicationFactor: -1 }] : []));
    return encoded(request, { ...content, topics });
  }

  #alterAllowed(policy: TopicPolicy, request: Request): Uint8Array {
    const content = request.content as kafka.AlterConfigsRequest;
    const checked = content.resources.map((resource) => ({
      resource,
      rejection: resource.resourceType === TOPIC_RESOURCE ? policy(resource) : null,
    }));
    const rejected = checked.flatMap(({ resource: { resourceType, resourceName }, rejection }) =>
      rejection === null ? [] : [{ resourceType, resourceName, ...rejection }],
    );
    this.#rewrite(request, (body: kafka.AlterConfigsResponse) => ({ ...body, responses: [...body.responses, ...rejected] }));
    return encoded(request, {
      ...content,
      resources: checked.flatMap(({ resource, rejection }) => (rejection === null ? [resource] : [])),
    });
  }

  /** Changes the broker's response to a request. */
  #rewrite<Body>({ api, header: { apiVersion, correlationId } }: Request, change: (body: Body) => Body): void {
    this.#rewrites.set(correlationId, (response) => {
      const { body } = kafka.decodeResponse(api, apiVersion, Buffer.concat(response));
      return kafka.encodeResponse(api as AnyApi, apiVersion, correlationId, change(body as Body));
    });
  }

  /** Answers a request in place of the broker.
   * @returns the request that the broker gets instead */
  #answer({ api, header }: Omit<Request, "content">, body: unknown): Uint8Array {
    this.#rewrites.set(header.correlationId, () => kafka.encodeResponse(api as AnyApi, header.apiVersion, header.correlationId, body));
    return placeholderRequest(header);
  }
}

function encoded({ api, header }: Request, content: unknown): Uint8Array {
  return Buffer.concat(kafka.encodeRequest(api as AnyApi, header.apiVersion, header, content));
}
