import { type Address, type DialledConnection, type Logger, NetworkError, type Runtime } from "@ottla/runtime";
import { errorName, kafka, ProtocolError, version } from "@ottla/protocol";
import { abortable } from "../../connection/abortable.ts";
import type { Security } from "../../connection/security.ts";
import { ApiVersions } from "./api-versions.ts";

const MAX_FRAME_BYTES = 128 * 1024 * 1024;

/** A connection that is ready for requests. Their correlation ids must be above 0. */
export interface KafkaConnection extends DialledConnection {
  readonly versions: ApiVersions;
}

export interface KafkaConnectionOptions {
  readonly host: Runtime;
  readonly logger: Logger;
  readonly address: Address;
  /** Names the broker in error texts. */
  readonly label: string;
  readonly clientId: string;
  readonly security: Security;
  /** Ends the wait for the connection. It has no effect on a connection that is open. */
  readonly signal: AbortSignal;
}

/** Connects to a broker and negotiates versions.
 * @throws NetworkError, or ProtocolError if a retry cannot help */
export async function openKafkaConnection(options: KafkaConnectionOptions): Promise<KafkaConnection> {
  const { host, address, label, clientId, security, signal } = options;
  if (host.network.dialFramed === undefined)
    throw new ProtocolError("UNSUPPORTED_PROTOCOL", `Cannot connect to ${label} with Kafka's protocol: host.network has no dialFramed`);
  const tls = security.tls === null ? {} : { tls: security.tls };
  const dialled = await host.network.dialFramed(address, { maxFrameBytes: MAX_FRAME_BYTES, signal, ...tls });
  try {
    const frames = dialled.frames[Symbol.asyncIterator]();
    const { apiVersions } = kafka.apis;
    const software = { clientSoftwareName: "ottla", clientSoftwareVersion: version };
    dialled.send(kafka.encodeRequest(apiVersions, 3, { correlationId: -1, clientId }, software)).catch(() => {});
    const next = await abortable(frames.next(), signal);
    if (next.done === true) throw new NetworkError(await dialled.closed);
    const { body } = kafka.decodeResponse(apiVersions, 3, next.value);
    if (body.errorCode !== 0) throw new ProtocolError(errorName(body.errorCode), `${label} rejects ApiVersions`);
    return {
      versions: new ApiVersions(body),
      frames: { [Symbol.asyncIterator]: () => frames },
      closed: dialled.closed,
      send: (frame) => dialled.send(frame),
      close: (reason) => dialled.close(reason),
    };
  } catch (error) {
    dialled.close();
    throw error instanceof Error && error.name === "TimeoutError" ? new NetworkError({ kind: "timeout", message: error.message }) : error;
  }
}
