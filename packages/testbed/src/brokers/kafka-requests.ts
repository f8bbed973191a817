import { type Clock, delay, type Frame, type FramedConnection } from "@ottla/host";
import { errors, kafka } from "@ottla/protocol";
import { type AnswerFaults, type FaultyRequests, hasError } from "./answer-faults.ts";
import type { FetchedPartitions } from "./fetched-partitions.ts";
import { type AnyApi, correlationIdOf, intercepted, placeholderRequest, type Request, requestOf } from "./request-frames.ts";

export interface WatchOptions {
  readonly clock: Clock;
  /** The faults that a test has queued for the next requests. */
  readonly faults: AnswerFaults;
  /** Records which partitions the clients fetch, so that a test can wait for the first fetch. */
  readonly fetched: FetchedPartitions;
  /** Gets the name of each request of a client, as Kafka or client.proto has it. */
  onRequest(name: string): void;
  /** Returns the broker that coordinates all groups and transactions; null to leave that to the brokers. */
  coordinator(): { readonly nodeId: number; readonly port: number } | null;
  /** Whether the process of a broker runs. */
  isRunning(nodeId: number): boolean;
}

/** Takes the broker's response to one request, and replaces, delays or drops it. */
type ResponseHandler = (frame: Frame) => Promise<void>;

/** Before this version of Fetch, max_wait_ms comes after a replica id of 4 bytes. */
const FIRST_WITHOUT_REPLICA_ID = 15;
/** The limit to which max_wait_ms is lowered; see {@link shortenWait}. */
const FETCH_WAIT_MS = 100;
/** Since this version of ApiVersions clients send the name of their software. kafkajs uses earlier ones. */
const FIRST_WITH_SOFTWARE_NAME = 3;

/** The reason with which an injected fault closes a connection. */
const injectedClose = { code: "ORDERED", message: "a test has broken the connection" };

/** Watches the requests of a Kafka client on their way to the broker, and injects the pending faults.
 * @returns the connection as the broker sees it */
export function watchedConnection(connection: FramedConnection, watched: WatchOptions): FramedConnection {
  const requests = new WatchedRequests(connection, watched);
  void connection.closed.then(() => watched.fetched.removeConnection(connection));
  return intercepted(connection, { frames: requests.received(), send: (frame) => requests.send(frame) });
}

class WatchedRequests {
  readonly #connection: FramedConnection;
  readonly #watched: WatchOptions;
  /** The handlers of the responses that are intercepted, by correlation id. */
  readonly #responseHandlers = new Map<number, ResponseHandler>();
  /** The end of the queue of responses. Null until a response has to be intercepted: before that, responses are sent directly. */
  #lastSent: Promise<void> | null = null;
  #hasSoftwareName = false;

  constructor(connection: FramedConnection, watched: WatchOptions) {
    this.#connection = connection;
    this.#watched = watched;
  }

  /** The requests that reach the broker. */
  async *received(): AsyncGenerator<Uint8Array, void> {
    for await (const frame of this.#connection.frames) {
      const request = requestOf(frame);
      const passed = request === null ? frame : this.#intercept(request, frame);
      if (passed !== null) yield passed;
    }
  }

  /** Sends a response. Responses are queued, because clients expect them in request order even when one is delayed. */
  send(frame: Frame): Promise<void> {
    if (this.#lastSent === null && this.#responseHandlers.size === 0) return this.#connection.send(frame);
    const sent = (this.#lastSent ?? Promise.resolve()).then(() => {
      const correlationId = correlationIdOf(frame);
      const handler = this.#responseHandlers.get(correlationId);
      this.#responseHandlers.delete(correlationId);
      return handler === undefined ? this.#connection.send(frame) : handler(frame);
    });
    this.#lastSent = sent.catch(() => {});
    return sent;
  }

  /** Returns the frame to pass on to the broker; null to drop the request. */
  #intercept(request: Request, frame: Uint8Array): Uint8Array | null {
    const { clock, faults, fetched } = this.#watched;
    const { api, header, content } = request;
    fetched.recordClient(this.#connection, header.clientId);
    this.#watched.onRequest(api.name);
    if (api.name === "Fetch") {
      fetched.recordFetch(this.#connection, header.clientId, content as kafka.FetchRequest, clock.wallMs());
      shortenWait(frame, header);
    }
    if (api.name === "ApiVersions" && header.apiVersion >= FIRST_WITH_SOFTWARE_NAME) this.#hasSoftwareName = true;
    const injected = faults.isEmpty ? null : faults.take(api, header.clientId, content);
    if (injected !== null) return this.#injectFault(injected, request, frame);
    if (api.name === "FindCoordinator")
      this.#responseHandlers.set(header.correlationId, (answer) => this.#answerCoordinator(request, answer));
    // A client that has not sent the name of its software is assumed to be kafkajs: see withoutDeadBrokers.
    if (api.name === "Metadata" && !this.#hasSoftwareName)
      this.#responseHandlers.set(header.correlationId, (answer) => this.#answerMetadata(request, answer));
    return frame;
  }

  #injectFault(injected: FaultyRequests, { api, header, content }: Request, frame: Uint8Array): Uint8Array | null {
    const connection = this.#connection;
    const { apiVersion, correlationId } = header;
    const { fault } = injected;
    switch (fault.kind) {
      case "lost-request":
        connection.close(injectedClose);
        return null;
      case "lost-answer":
        this.#responseHandlers.set(correlationId, async (answer) => {
          const { body } = kafka.decodeResponse(api, apiVersion, Buffer.concat(answer));
          // Only the response to a successful request is lost. An error response is delivered, and the fault is queued again for the next
          // request.
          if (!hasError(body)) return connection.close(injectedClose);
          this.#watched.faults.requeue(injected);
          return connection.send(answer);
        });
        return frame;
      case "never":
        this.#responseHandlers.set(correlationId, () => new Promise(() => {}));
        return frame;
      case "late":
        this.#responseHandlers.set(correlationId, async (answer) => {
          await delay(this.#watched.clock, fault.ms);
          await connection.send(answer);
        });
        return frame;
      case "error": {
        const errorBody = kafka.errorResponseFor(api, content, {
          code: errors[fault.error].code,
          message: "A test has injected this error",
        });
        const answer = kafka.encodeResponse(api as AnyApi, apiVersion, correlationId, errorBody);
        this.#responseHandlers.set(correlationId, () => connection.send(answer));
        return placeholderRequest(header);
      }
    }
  }

  async #answerCoordinator({ api, header }: Request, answer: Frame): Promise<void> {
    const coordinator = this.#watched.coordinator();
    const { body } = kafka.decodeResponse(api, header.apiVersion, Buffer.concat(answer));
    const chosen = coordinator === null ? body : withCoordinator(body, coordinator);
    await this.#connection.send(kafka.encodeResponse(api as AnyApi, header.apiVersion, header.correlationId, chosen));
  }

  async #answerMetadata({ header }: Request, answer: Frame): Promise<void> {
    const { apiVersion, correlationId } = header;
    const { body } = kafka.decodeResponse(kafka.apis.metadata, apiVersion, Buffer.concat(answer));
    const live = withoutDeadBrokers(body, (nodeId) => this.#watched.isRunning(nodeId));
    await this.#connection.send(kafka.encodeResponse(kafka.apis.metadata, apiVersion, correlationId, live));
  }
}

/**
 * Removes dead brokers from a Metadata response, as if the cluster had noticed at once. This is for kafkajs only. Whenever its list of
 * brokers changes, kafkajs restarts all fetches. That takes up to 5 s, and a disconnect during that time blocks its process for good.
 * kafkajs removes a lost broker from its list by itself. A response that still had the broker would add it again, and so cause a second
 * restart. Other clients need the real list: librdkafka drops the records that wait for a broker that is no longer listed.
 */
function withoutDeadBrokers(metadata: kafka.MetadataResponse, isRunning: (nodeId: number) => boolean): kafka.MetadataResponse {
  const brokers = metadata.brokers.filter(({ nodeId }) => isRunning(nodeId));
  if (brokers.length === metadata.brokers.length) return metadata;
  const topics = metadata.topics.map((topic) => ({
    ...topic,
    partitions: topic.partitions.map((partition) =>
      partition.leaderId < 0 || isRunning(partition.leaderId)
        ? partition
        : { ...partition, errorCode: errors.LEADER_NOT_AVAILABLE.code, leaderId: -1 },
    ),
  }));
  return { ...metadata, brokers, topics };
}

/**
 * Lowers max_wait_ms of a Fetch in place. kafkajs notices a rebalance, a lost leader or a disconnect only between two fetches, and each
 * waits up to 5 s.
 */
function shortenWait(frame: Uint8Array, { apiVersion, bodyAt }: kafka.RequestHeader): void {
  const view = new DataView(frame.buffer, frame.byteOffset);
  const at = apiVersion < FIRST_WITHOUT_REPLICA_ID ? bodyAt + 4 : bodyAt;
  view.setInt32(at, Math.min(view.getInt32(at), FETCH_WAIT_MS));
}

/**
 * Puts this coordinator into a FindCoordinator response, in both the single and the batched form. Entries that name no broker stay as they
 * are.
 */
function withCoordinator(body: unknown, coordinator: { readonly nodeId: number; readonly port: number }): unknown {
  const answer = body as { readonly nodeId: number; readonly coordinators: readonly { readonly nodeId: number }[] };
  const replaced = <T extends { readonly nodeId: number }>(found: T): T => (found.nodeId < 0 ? found : { ...found, ...coordinator });
  return { ...replaced(answer), coordinators: answer.coordinators.map(replaced) };
}
