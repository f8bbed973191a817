import type { Frame, FramedConnection } from "@ottla/host";
import { assert, kafka } from "@ottla/protocol";

/** A decoded request of a Kafka client. */
export interface Request {
  readonly api: kafka.Api;
  readonly header: kafka.RequestHeader;
  readonly content: unknown;
}

export type AnyApi = kafka.Api<unknown, unknown, unknown>;

/** Decodes a request. Returns null if it is malformed or unsupported; the broker then refuses it. */
export function requestOf(frame: Uint8Array): Request | null {
  try {
    const header = kafka.decodeRequestHeader(frame);
    const api = kafka.apiByKey(header.apiKey);
    if (api === undefined || header.apiVersion < api.versions[0] || header.apiVersion > api.versions[1]) return null;
    return { api, header, content: kafka.decodeRequest(api, header.apiVersion, frame, header.bodyAt) };
  } catch (error) {
    if (error instanceof kafka.MalformedFrame) return null;
    throw error;
  }
}

/**
 * A harmless ApiVersions request, which the broker gets instead of a request that must fail. The broker's response to it is replaced by the
 * error, so the error reaches the client in request order.
 */
export function placeholderRequest({ correlationId, clientId }: kafka.RequestHeader): Uint8Array {
  // After any other version, the broker would no longer take the connection for one of kafkajs.
  const version = 2;
  return Buffer.concat(kafka.encodeRequest(kafka.apis.apiVersions, version, { correlationId, clientId }, {}));
}

export function correlationIdOf([head]: Frame): number {
  assert(head !== undefined && head.byteLength >= 4, "a response begins with its correlation id");
  return new DataView(head.buffer, head.byteOffset).getInt32(0);
}

/** The same connection, with other requests for the broker and another way for its responses. */
export function intercepted(
  connection: FramedConnection,
  replaced: Partial<Pick<FramedConnection, "closed" | "local">> & Pick<FramedConnection, "frames" | "send">,
): FramedConnection {
  const { frames, send, closed = connection.closed, local = connection.local } = replaced;
  const { peer, remote, certificate, traffic } = connection;
  return {
    peer,
    local,
    remote,
    certificate,
    traffic,
    get arriving() {
      return connection.arriving;
    },
    frames,
    closed,
    send,
    limitFrames: (bytes) => connection.limitFrames(bytes),
    close: (reason) => connection.close(reason),
  };
}
