import { abortable, type Runtime, type Session } from "@ottla/runtime";
import { pb, ProtocolError, services } from "@ottla/protocol";
import type { RequestOptions } from "../transport/pending-requests.ts";
import { MAX_FRAME_BYTES, RequestStream } from "../transport/request-stream.ts";
import type { Security } from "../transport/security.ts";
import {
  type AnswerTo,
  type AttemptLimits,
  type BrokerLink,
  type CallName,
  type CallOf,
  type DialLimits,
  type FetchRequest,
  type ProduceChannel,
  timeoutForBroker,
  type Transport,
} from "../transport/transport.ts";
import { errorOfResponse } from "../response-error.ts";
import { MemberStreams } from "./member-streams.ts";
import { produceFrame } from "./produce-frame.ts";

interface GrpcTransportOptions {
  readonly host: Runtime;
  readonly clientId: string;
  readonly security: Security;
}

/** A broker stops reading a stream while 100 of its fetches are in flight. Those include fetches that this client has aborted. */
const FETCHES_PER_STREAM = 64;

let transportCount = 0;

/**
 * Three gRPC streams to one broker: produce, fetch, and one for all other calls. Each has a TCP connection of its own (a lane), so that
 * heartbeats, commits and metadata do not wait behind records. A client with many consumers opens further streams for their long polls.
 */
export class GrpcTransport implements Transport {
  readonly produce: ProduceChannel;
  readonly calls: RequestStream<pb.CallResponse>;
  readonly streams: (RequestStream<pb.ProduceResponse> | RequestStream<pb.FetchResponse> | RequestStream<pb.CallResponse>)[] = [];
  readonly #fetchStreams: RequestStream<pb.FetchResponse>[] = [];
  readonly #callStreams: RequestStream<pb.CallResponse>[] = [];
  readonly #members: MemberStreams;
  readonly #number = ++transportCount;
  readonly #link: BrokerLink;
  readonly #options: GrpcTransportOptions;

  constructor(link: BrokerLink, options: GrpcTransportOptions) {
    this.#link = link;
    this.#options = options;
    this.#members = new MemberStreams(options.host.clock);
    const produce = this.#stream(services.produce, 0, (frame) => pb.ProduceResponse.decode(frame));
    this.streams.push(produce);
    this.calls = this.#callStream(0);
    this.produce = {
      get isOpen() {
        return produce.isOpen;
      },
      get maxRequestBytes() {
        return produce.maxRequestBytes;
      },
      connect: () => produce.connect(),
      request: (request, limits) =>
        produce.request((correlationId) => produceFrame({ ...request, correlationId }, request.partitions), limits),
      // This request gets no response, so it needs no correlation id.
      post: (request) => produce.post(produceFrame({ correlationId: 0, ...request }, request.partitions)),
    };
  }

  fetch(request: () => FetchRequest, options: RequestOptions): Promise<pb.FetchResponse> {
    return this.#fetchStreamWithRoom().request((correlationId) => [pb.FetchRequest.encode({ ...request(), correlationId })], options);
  }

  async call<K extends CallName>(name: K, call: CallOf<K>, limits: AttemptLimits): Promise<AnswerTo<K>> {
    const { label } = this.#link;
    const timeoutMs = timeoutForBroker(limits.timeoutMs);
    const stream = this.#callStream(this.#members.streamFor(call));
    const response = await stream.request((correlationId) => [pb.CallRequest.encode({ correlationId, timeoutMs, call })], {
      ...limits,
      what: name,
    });
    if (response.errorCode !== 0) throw errorOfResponse(response, `${label} refused ${name}`);
    const answer: { case: unknown; value?: unknown } = response.answer;
    if (!isAnswerTo(answer, name)) throw new ProtocolError("INVALID_REQUEST", `${label} answered ${name} with ${String(answer.case)}`);
    return answer.value;
  }

  async describeLogDirs(limits: AttemptLimits): Promise<pb.DescribeLogDirsAnswer[]> {
    return [await this.call("describeLogDirs", { case: "describeLogDirs", value: { partitions: [] } }, limits)];
  }

  #fetchStreamWithRoom(): RequestStream<pb.FetchResponse> {
    const found = this.#fetchStreams.find(({ pendingCount }) => pendingCount < FETCHES_PER_STREAM);
    if (found !== undefined) return found;
    const stream = this.#stream(services.fetch, this.#fetchStreams.length, (frame) => pb.FetchResponse.decode(frame));
    this.#fetchStreams.push(stream);
    this.streams.push(stream);
    return stream;
  }

  #callStream(index: number): RequestStream<pb.CallResponse> {
    const found = this.#callStreams[index];
    if (found !== undefined) return found;
    const stream = this.#stream(services.call, index, (frame) => pb.CallResponse.decode(frame));
    this.#callStreams[index] = stream;
    this.streams.push(stream);
    return stream;
  }

  /** @param index the number of the stream among the streams of this service, from 0 */
  #stream<A extends { correlationId: number }>(service: string, index: number, decode: (frame: Uint8Array) => A): RequestStream<A> {
    const link = this.#link;
    // Clients that share a `host` share only the lane of their first Call stream. A client that waited behind another client's records
    // would see no progress on its own stream.
    const lane = service === services.call && index === 0 ? service : `${service} ${this.#number} ${index}`;
    const dial = (onProgress: () => void): Promise<Session> => link.dial((limits) => this.#open(service, lane, limits), onProgress);
    return new RequestStream({ ...link.streamOptions, dial, decode });
  }

  async #open(service: string, lane: string, { signal, onProgress }: DialLimits): Promise<Session> {
    const { host, clientId, security } = this.#options;
    const { nodeId, address } = this.#link;
    const attributes = {
      // The lowest and the highest protocol version that this client speaks.
      "ottla-protocol": "1-1",
      "ottla-client-id": clientId,
      ...(nodeId === null ? {} : { "ottla-node-id": String(nodeId) }),
      ...(await abortable(security.credentials(), signal)),
    };
    const session = await host.network.dial(address, service, {
      attributes,
      maxFrameBytes: MAX_FRAME_BYTES,
      lane,
      signal,
      onProgress,
      ...(security.tls === null ? {} : { tls: security.tls }),
    });
    try {
      this.#link.checkCluster(session.attributes["ottla-cluster-id"] ?? "");
    } catch (error) {
      session.close();
      throw error;
    }
    return session;
  }
}

function isAnswerTo<K extends CallName>(answer: { case: unknown; value?: unknown }, name: K): answer is { case: K; value: AnswerTo<K> } {
  return answer.case === name;
}
