import { type FramedConnection, type Logger, memoryHost, silentLogger } from "@ottla/host";
import { errors, kafka, type Uuid } from "@ottla/protocol";
import type { DiscoveryOptions, OttlaOptions } from "../ottla-options.ts";
import { Ottla } from "../ottla.ts";

const { apiVersions, metadata, saslHandshake, saslAuthenticate } = kafka.apis;
const TOPIC_ID = "2".repeat(32) as Uuid;

interface Session {
  expiresMs: number;
  reauthenticatedMs: number;
  isAuthenticating: boolean;
}

/**
 * A broker on virtual time that knows only what a connection needs, and is as strict as Kafka: it handles one request at a time, and closes
 * a connection that sends a request without a valid session.
 */
export class ScriptedKafka implements AsyncDisposable {
  readonly host = memoryHost({ seed: 1, hostName: "client" });
  readonly broker = memoryHost({ seed: 2, hostName: "kafka", beside: this.host });
  readonly connections: FramedConnection[] = [];
  /** The times of the Metadata requests that name a topic or ask for all. */
  readonly askedMs: number[] = [];
  readonly saslMessages: string[] = [];
  readonly logged: string[] = [];
  apiKeys = Object.values(kafka.apis).map(({ key, versions }) => ({ apiKey: key, minVersion: versions[0], maxVersion: versions[1] }));
  advertisedHost = "kafka";
  clusterId = "one";
  mechanisms: string[] = [];
  sessionLifetimeMs = 0;
  /** Answers a message of a SASL mechanism. */
  answerSasl: (message: string) => string = () => "";
  /** The error messages of the next authentications. */
  readonly saslRefusals: string[] = [];
  /** The time for the next response. */
  throttleTimeMs = 0;
  /** The responses to further APIs, by their keys. */
  readonly #responses = new Map<number, (frame: Uint8Array) => { frame: Uint8Array[]; mutedMs: number }>();
  /** How many further connections it closes at once. */
  closesNext = 0;
  /** Replaces the next response. */
  garbage: Uint8Array | null = null;
  /** How many connections it has closed because of a request at the wrong time. */
  violations = 0;
  /** It never responds on these connections, like a network that has forgotten them. */
  readonly deadConnections = new Set<FramedConnection>();
  readonly #clients: Ottla[] = [];

  static async start(): Promise<ScriptedKafka> {
    const scripted = new ScriptedKafka();
    await scripted.listenAlsoAt(9092);
    return scripted;
  }

  async listenAlsoAt(port: number): Promise<void> {
    await this.broker.network.listenFramed({ host: "kafka", port }, (connection) => void this.#serve(connection), {
      maxFrameBytes: 65_536,
      maxConnections: 100,
      largeFrameBudget: { limit: 0, tryTake: () => 0, take: async () => 0, give() {} },
      describeMalformed: () => "malformed",
      onConnectionLimit() {},
    });
  }

  /** Acknowledges each batch for the topic `orders`. */
  acceptRecords(): void {
    this.on(kafka.apis.initProducerId, () => ({ errorCode: 0, producerId: 1, producerEpoch: 0 }));
    const partitionResponses = [{ index: 0, errorCode: 0, baseOffset: 0 }];
    this.on(kafka.apis.produce, () => ({ responses: [{ name: "orders", topicId: TOPIC_ID, partitionResponses }] }));
  }

  client(options: Partial<OttlaOptions> | DiscoveryOptions = {}): Ottla {
    const log = (_fields: object, message: string): void => void this.logged.push(message);
    const logger: Logger = { ...silentLogger, warn: log, error: log };
    const client = new Ottla({ bootstrap: "kafka:9092", host: this.host, logger, ...options });
    this.#clients.push(client);
    return client;
  }

  /** Answers each request of an API, and then reads nothing from its connection for `busyMs`. */
  on<Q, R>(api: kafka.Api<Q, R>, body: (request: Q) => NoInfer<R>, busyMs = 0): void {
    this.#responses.set(api.key, (frame) => {
      const { apiVersion, correlationId, bodyAt } = kafka.decodeRequestHeader(frame);
      const response = body(kafka.decodeRequest(api, apiVersion, frame, bodyAt));
      return { frame: kafka.encodeResponse(api, apiVersion, correlationId, response), mutedMs: busyMs };
    });
  }

  run<T>(promise: Promise<T>): Promise<T> {
    return this.host.clock.run(promise);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const client of this.#clients) await this.run(client.close());
  }

  async #serve(connection: FramedConnection): Promise<void> {
    const { clock } = this.broker;
    this.connections.push(connection);
    if (this.closesNext-- > 0) return connection.close();
    const session = { expiresMs: this.mechanisms.length > 0 ? -1 : Infinity, reauthenticatedMs: -Infinity, isAuthenticating: false };
    for await (const frame of connection.frames) {
      if (this.deadConnections.has(connection)) continue;
      const answer = this.#answer(frame, session);
      if (answer === null) {
        this.violations++;
        return connection.close();
      }
      connection.send(answer.frame).catch(() => {});
      if (answer.mutedMs !== undefined) await new Promise<void>((resolve) => clock.after(answer.mutedMs ?? 0, resolve));
    }
  }

  #answer(frame: Uint8Array, session: Session): { frame: Uint8Array[]; mutedMs?: number } | null {
    const { apiKey, apiVersion: version, correlationId, bodyAt } = kafka.decodeRequestHeader(frame);
    const nowMs = this.broker.clock.monotonicMs();
    const respond = <R>(api: kafka.Api<unknown, R>, body: R) => ({ frame: kafka.encodeResponse(api, version, correlationId, body) });
    if (apiKey === apiVersions.key) return respond(apiVersions, { errorCode: 0, apiKeys: this.apiKeys });
    if (apiKey === saslHandshake.key) {
      if (nowMs - session.reauthenticatedMs < 1_000) return null;
      if (session.expiresMs >= 0) session.reauthenticatedMs = nowMs;
      session.isAuthenticating = this.mechanisms.includes(kafka.decodeRequest(saslHandshake, version, frame, bodyAt).mechanism);
      const refusal = this.mechanisms.length === 0 ? errors.ILLEGAL_SASL_STATE : errors.UNSUPPORTED_SASL_MECHANISM;
      return respond(saslHandshake, { errorCode: session.isAuthenticating ? 0 : refusal.code, mechanisms: this.mechanisms });
    }
    if (apiKey === saslAuthenticate.key) {
      const { sessionLifetimeMs } = this;
      const message = Buffer.from(kafka.decodeRequest(saslAuthenticate, version, frame, bodyAt).authBytes).toString();
      this.saslMessages.push(message);
      const errorMessage = this.saslRefusals.shift();
      if (errorMessage !== undefined)
        return respond(saslAuthenticate, { errorCode: errors.SASL_AUTHENTICATION_FAILED.code, errorMessage, authBytes: new Uint8Array() });
      session.isAuthenticating = false;
      session.expiresMs = sessionLifetimeMs === 0 ? Infinity : nowMs + sessionLifetimeMs;
      const authBytes = Buffer.from(this.answerSasl(message));
      return respond(saslAuthenticate, { errorCode: 0, errorMessage: null, authBytes, sessionLifetimeMs });
    }
    const scripted = this.#responses.get(apiKey);
    if (scripted !== undefined) return scripted(frame);
    if (apiKey !== metadata.key || session.isAuthenticating || nowMs > session.expiresMs) return null;
    const partitions = [{ errorCode: 0, partitionIndex: 0, leaderId: 1, leaderEpoch: 0, replicaNodes: [1], isrNodes: [1] }];
    const body = {
      brokers: [{ nodeId: 1, host: this.advertisedHost, port: 9092 }],
      clusterId: this.clusterId,
      controllerId: 1,
      topics: [{ errorCode: 0, name: "orders", topicId: TOPIC_ID, partitions }],
    };
    if (correlationId < 0) return respond(metadata, body);
    this.askedMs.push(nowMs);
    const { throttleTimeMs, garbage } = this;
    this.throttleTimeMs = 0;
    this.garbage = null;
    if (garbage !== null) return { frame: [frame.subarray(4, 8), garbage] };
    return { ...respond(metadata, { ...body, throttleTimeMs }), ...(throttleTimeMs > 0 && { mutedMs: throttleTimeMs }) };
  }
}
