import { deadline, Limiter } from "@ottla/runtime";
import { kafka, type pb } from "@ottla/protocol";
import type { RequestOptions } from "../transport/pending-requests.ts";
import type {
  AnswerTo,
  AttemptLimits,
  BrokerLink,
  CallName,
  CallOf,
  FetchRequest,
  ProduceChannel,
  Transport,
} from "../transport/transport.ts";
import { connectionError } from "../errors.ts";
import { KafkaAttempt } from "./attempt.ts";
import { describeLogDirs } from "./calls/admin/cluster.ts";
import { sendNativeCall } from "./calls/native.ts";
import { translateCall } from "./calls/table.ts";
import type { KafkaCluster } from "./kafka-cluster.ts";
import { type Body, type ClientApi, KafkaStream, type KafkaStreamOptions, type VersionLimits } from "./kafka-stream.ts";
import { fetchFromKafka } from "./records/fetch.ts";
import { KafkaProduceChannel } from "./records/produce.ts";

/** How many connections of ended `parked` requests are kept for the next ones. */
const MAX_SPARE_STREAMS = 8;
/** A spare connection that has not been needed for this long is closed, so that a client does not keep the connections of its busiest moment. */
const MAX_SPARE_MS = 60_000;
const MAX_ADMIN_REQUESTS = 8;

/**
 * Kafka handles the requests of a connection one at a time, so each lane has its own:
 * - `calls`: requests that a broker responds to quickly, such as Metadata;
 * - `group`: heartbeats and commits, which nothing else may delay;
 * - `transaction`: the offsets of transactions. They may wait for replicas, and a heartbeat's timeout must not cost them their response;
 * - `parked`: requests that the broker holds, such as Fetch and JoinGroup. Each has a connection to itself;
 * - `admin`: like `parked`, but only a few at a time, because a program may make any number of admin calls at once.
 */
export type Lane = "calls" | "group" | "transaction" | "parked" | "admin";

/** The connections to one broker that speaks the Kafka protocol. */
export class KafkaTransport implements Transport {
  readonly link: BrokerLink;
  readonly produce: ProduceChannel;
  readonly calls: KafkaStream;
  readonly streams = new Set<KafkaStream>();
  readonly #cluster: KafkaCluster;
  readonly #options: KafkaStreamOptions;
  readonly #shared: Readonly<Record<Exclude<Lane, "parked" | "admin">, KafkaStream>>;
  /** The most recently used comes last. */
  readonly #spare: { readonly stream: KafkaStream; readonly sinceMs: number }[] = [];
  readonly #adminRequests = new Limiter(MAX_ADMIN_REQUESTS);

  constructor(link: BrokerLink, cluster: KafkaCluster, options: Omit<KafkaStreamOptions, "onVersions" | "producerIds" | "observer">) {
    this.link = link;
    this.#cluster = cluster;
    this.#options = {
      ...options,
      producerIds: cluster.producerIds,
      observer: () => cluster.requestObserver,
      onVersions: (versions) => cluster.noteVersions(versions),
    };
    this.produce = new KafkaProduceChannel(this.#newStream(), cluster);
    this.calls = this.#newStream();
    this.#shared = { calls: this.calls, group: this.#newStream(), transaction: this.#newStream() };
  }

  fetch(request: () => FetchRequest, options: RequestOptions): Promise<pb.FetchResponse> {
    return fetchFromKafka(this, this.#cluster, request(), options);
  }

  call<K extends CallName>(name: K, call: CallOf<K>, limits: AttemptLimits): Promise<AnswerTo<K>> {
    const attempt = new KafkaAttempt(this.#cluster, this, limits);
    return this.#isNative(name, limits) ? sendNativeCall(attempt, name, call) : translateCall(attempt, name, call.value);
  }

  async describeLogDirs(limits: AttemptLimits): Promise<pb.DescribeLogDirsAnswer[]> {
    if (!this.#isNative("describeLogDirs", limits)) return await describeLogDirs(new KafkaAttempt(this.#cluster, this, limits));
    return [await this.call("describeLogDirs", { case: "describeLogDirs", value: { partitions: [] } }, limits)];
  }

  request<W, R>(lane: Lane, api: ClientApi<W, R>, body: Body<W>, options: RequestOptions & VersionLimits): Promise<R> {
    if (lane === "parked") return this.#requestAlone(api, body, options);
    if (lane === "admin") return this.#requestInTurn(api, body, options);
    return this.#shared[lane].request(api, body, options);
  }

  #isNative(name: CallName, { native }: AttemptLimits): boolean {
    return native === true && kafka.NATIVE_CALLS.has(name) && this.#cluster.featureLevel(kafka.OTTLA_FEATURE) > 0;
  }

  /** Waits for at most half of the timeout: a change that is sent too late for its response would be repeated, and then fail as made. */
  async #requestInTurn<W, R>(api: ClientApi<W, R>, body: Body<W>, options: RequestOptions & VersionLimits): Promise<R> {
    const { clock } = this.#options.host;
    const { what, timeoutMs, signal } = options;
    const untilMs = clock.monotonicMs() + timeoutMs;
    const wait = deadline(clock, timeoutMs / 2, what, signal);
    const send = (): Promise<R> => {
      wait.cancel();
      return this.#requestAlone(api, body, { ...options, timeoutMs: Math.max(1, untilMs - clock.monotonicMs()) });
    };
    try {
      return await this.#adminRequests.run(send, wait.signal);
    } catch (error) {
      if (!wait.signal.aborted || signal?.aborted) throw error;
      const { label } = this.link;
      const message = `${what}: could not be sent, because ${label} is busy with ${MAX_ADMIN_REQUESTS} other admin calls of this client`;
      throw connectionError(label, message, { sent: false, error: "REQUEST_TIMED_OUT" });
    }
  }

  async #requestAlone<W, R>(api: ClientApi<W, R>, body: Body<W>, options: RequestOptions & VersionLimits): Promise<R> {
    const { clock } = this.#options.host;
    const stream = this.#spare.pop()?.stream ?? this.#newStream();
    for (let oldest = this.#spare[0]; oldest && clock.monotonicMs() - oldest.sinceMs > MAX_SPARE_MS; oldest = this.#spare[0]) {
      this.#spare.shift();
      this.#discard(oldest.stream);
    }
    try {
      const response = await stream.request(api, body, options);
      if (this.#spare.length < MAX_SPARE_STREAMS) this.#spare.push({ stream, sinceMs: clock.monotonicMs() });
      else this.#discard(stream);
      return response;
    } catch (error) {
      // The broker may still hold a request that was aborted, and the next one would wait behind it.
      this.#discard(stream);
      throw error;
    }
  }

  #newStream(): KafkaStream {
    const stream = new KafkaStream(this.link, this.#options);
    this.streams.add(stream);
    return stream;
  }

  #discard(stream: KafkaStream): void {
    this.streams.delete(stream);
    stream.close();
  }
}
