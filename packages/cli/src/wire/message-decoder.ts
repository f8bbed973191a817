import { BoundedMap, messageOf } from "@ottla/host";
import { kafka } from "@ottla/protocol";

/**
 * An event on a connection through the proxy of `ottla debug wire`: a Kafka request or response ("answer"), or a note such as "closed by
 * the client".
 */
export type WireEvent = Note | Message;

export interface Note {
  readonly kind: "note";
  readonly connection: number;
  readonly text: string;
}

export interface Message {
  readonly kind: "request" | "answer";
  readonly connection: number;
  /** The name of the API. For an unknown key it is "API 4711" in the request, and "unknown API" in the answer. */
  readonly api: string;
  readonly version: number;
  readonly correlationId: number;
  readonly clientId: string | null;
  /** The length of the message without its 4-byte size. */
  readonly bytes: number;
  readonly durationMs?: number;
  readonly fields?: unknown;
  /** Why the fields cannot be decoded. */
  readonly problem?: string;
}

interface PendingRequest {
  readonly api: kafka.Api | undefined;
  readonly version: number;
  readonly clientId: string | null;
  readonly atMs: number;
}

const MAX_UNANSWERED = 10_000;
const API_VERSIONS_KEY = 18;

/** Decodes the requests and answers of one connection, and pairs them by correlation id. */
export class MessageDecoder {
  readonly #connection: number;
  readonly #pending = new BoundedMap<number, PendingRequest>(MAX_UNANSWERED);

  constructor(connection: number) {
    this.#connection = connection;
  }

  decodeRequest(frame: Uint8Array): WireEvent {
    try {
      const { apiKey, apiVersion: version, correlationId, clientId, bodyAt } = kafka.decodeRequestHeader(frame);
      const api = kafka.apiByKey(apiKey);
      const pending = { api, version, clientId, atMs: performance.now() };
      const message = this.#message("request", api?.name ?? `API ${apiKey}`, pending, correlationId, frame);
      const decoded = decodeFields(api, version, (known) => kafka.decodeRequest(known, version, frame, bodyAt));
      // With acks=0 the broker does not answer.
      const getsAnswer = !(api?.name === "Produce" && isObject(decoded.fields) && decoded.fields["acks"] === 0);
      if (getsAnswer) this.#pending.set(correlationId, pending);
      return { ...message, ...decoded };
    } catch (error) {
      return {
        kind: "note",
        connection: this.#connection,
        text: `-> ${frame.length} bytes that are not a valid request: ${messageOf(error)}`,
      };
    }
  }

  /**
   * @returns the event; and the API, version and correlation id, which the proxy needs to re-encode an answer whose broker addresses it
   *   replaces
   */
  decodeResponse(frame: Uint8Array): { event: WireEvent; api?: kafka.Api; version?: number; correlationId?: number } {
    const correlationId = frame.length < 4 ? undefined : new DataView(frame.buffer, frame.byteOffset).getInt32(0);
    const pending = correlationId === undefined ? undefined : this.#pending.get(correlationId);
    if (correlationId === undefined || pending === undefined)
      return {
        event: {
          kind: "note",
          connection: this.#connection,
          text: `<- ${frame.length} bytes that match no pending request of this connection`,
        },
      };
    this.#pending.delete(correlationId);
    const { api, version } = pending;
    const event: Message = {
      ...this.#message("answer", api?.name ?? "unknown API", pending, correlationId, frame),
      durationMs: performance.now() - pending.atMs,
      ...decodeFields(api, version, (known) => readAnswer(known, version, frame)),
    };
    return { event, ...(api ? { api } : {}), version, correlationId };
  }

  #message(
    kind: "request" | "answer",
    api: string,
    { version, clientId }: PendingRequest,
    correlationId: number,
    frame: Uint8Array,
  ): Message {
    return { kind, connection: this.#connection, api, version, correlationId, clientId, bytes: frame.length };
  }
}

/**
 * Decodes a response. For ApiVersions it falls back to version 0, in which a server responds if it does not support the requested version.
 */
function readAnswer(api: kafka.Api, version: number, frame: Uint8Array): unknown {
  try {
    return kafka.decodeResponse(api, version, frame).body;
  } catch (error) {
    if (api.key !== API_VERSIONS_KEY) throw error;
    return kafka.decodeResponse(api, 0, frame).body;
  }
}

/** Returns the decoded fields, or the reason why they cannot be decoded. */
function decodeFields(
  api: kafka.Api | undefined,
  version: number,
  decode: (known: kafka.Api) => unknown,
): Pick<Message, "fields" | "problem"> {
  if (!api) return { problem: "the API is unknown" };
  const [min, max] = api.versions;
  if (version < min || version > max) return { problem: `only versions ${min} to ${max} are known` };
  try {
    return { fields: decode(api) };
  } catch (error) {
    return { problem: messageOf(error) };
  }
}

export function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null;
}
