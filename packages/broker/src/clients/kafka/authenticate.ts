import { type Frame, type FramedConnection, LARGE_FRAME_BYTES, onAbort, stallDeadline } from "@ottla/host";
import { kafka } from "@ottla/protocol";
import type { SaslSession } from "../../authentication/sasl-session.ts";
import type { Budget } from "../../budget.ts";
import { CloseConnection, type KafkaComponents, requireSupportedApi } from "./api.ts";
import { supportedVersions, unknownApiVersionsRequest, versionsForUnknownRequest } from "./apis/cluster/api-versions.ts";

const { apiVersions, saslHandshake, saslAuthenticate } = kafka.apis;

/** The largest request that a client may send before it has authenticated. SaslAuthenticate has a limit of its own. */
const REQUEST_BYTES_MAX = 16_384;
/** Time limit for each step of the authentication, so that the number of round trips does not count against a distant client. */
const STEP_MAX_MS = 10_000;
/** Further requests get no more time. SCRAM needs the most: ApiVersions twice, SaslHandshake, and SaslAuthenticate twice. */
const STEPS_MAX = 5;

/** A client that has authenticated, with the stream of its remaining requests. */
export interface AuthenticatedClient {
  readonly clientId: string;
  readonly softwareName: string;
  readonly apiVersionsVersion: number | null;
  readonly frames: AsyncIterable<Uint8Array>;
}

/**
 * Answers the requests of a new Kafka client until it has authenticated. Until then only ApiVersions and the SASL requests are allowed.
 * Closes the connection when the authentication fails, takes too long, or the client sends another request.
 * @param arrivingBytes the memory budget for large requests that are still being received
 * @returns null for a client that has not authenticated
 */
export async function authenticate(
  broker: KafkaComponents,
  connection: FramedConnection,
  session: SaslSession,
  arrivingBytes: Budget,
): Promise<AuthenticatedClient | null> {
  const { components, clientWarnings } = broker;
  const { config, clock } = components;
  const { peer } = connection;
  const refuse = (why: string): void => {
    clientWarnings.warn("unauthenticated", { peer }, `Closed the connection of Kafka client ${peer}: ${why}`);
    connection.close({ code: "UNAUTHENTICATED", message: why });
  };
  const limit = stallDeadline(clock, STEP_MAX_MS, "The authentication");
  onAbort(limit.signal, () => refuse(`its authentication made no progress for ${STEP_MAX_MS} ms`));
  // When many clients log in at once, a password waits for its turn to be hashed. That wait must not count against the client's timeout.
  const silence = { silentMs: Infinity, roundTripMs: 0 };
  limit.watch(silence);
  connection.limitFrames(Math.max(REQUEST_BYTES_MAX, config.saslServerMaxReceiveSize));
  const frames = connection.frames[Symbol.asyncIterator]();
  const exchange = new SaslExchange(broker, session);
  try {
    for (let step = 1; session.identity === null; step++) {
      const { value: frame, done } = await frames.next();
      if (done === true) return null;
      // To receive a large frame, the connection reserved the frame's size from `arrivingBytes`, or the whole budget if that is less. Give
      // it back now.
      if (frame.byteLength > LARGE_FRAME_BYTES) arrivingBytes.give(Math.min(frame.byteLength, arrivingBytes.limit));
      silence.silentMs = 0;
      const answer = await exchange.answer(frame);
      silence.silentMs = Infinity;
      if (step <= STEPS_MAX) limit.onProgress();
      if (answer !== null) await connection.send(answer);
      if (!session.failed) continue;
      connection.close();
      return null;
    }
    connection.limitFrames(config.socketRequestMaxBytes);
    const { clientId, softwareName, apiVersionsVersion } = exchange;
    return { clientId, softwareName, apiVersionsVersion, frames: { [Symbol.asyncIterator]: () => frames } };
  } catch (error) {
    if (error instanceof CloseConnection || error instanceof kafka.MalformedFrame) refuse(error.message);
    else connection.close();
    return null;
  } finally {
    limit.cancel();
  }
}

/** Builds the responses to the requests that a client sends before it has authenticated. */
class SaslExchange {
  clientId = "";
  softwareName = "";
  apiVersionsVersion: number | null = null;
  readonly #broker: KafkaComponents;
  readonly #session: SaslSession;
  /** Whether the next frame is a request or, after a SaslHandshake of version 0, a token without a request header. */
  #next: "request" | "token" = "request";

  constructor(broker: KafkaComponents, session: SaslSession) {
    this.#broker = broker;
    this.#session = session;
  }

  /** @throws CloseConnection, MalformedFrame */
  async answer(frame: Uint8Array): Promise<Frame | null> {
    if (this.#next === "token") return this.#answerToken(frame);
    const { apis } = this.#broker;
    const unknownVersion = unknownApiVersionsRequest(frame, apis);
    if (unknownVersion !== null) return versionsForUnknownRequest(apis, unknownVersion);
    const header = kafka.decodeRequestHeader(frame);
    const { apiKey, apiVersion: version, correlationId, clientId, bodyAt } = header;
    this.clientId = clientId ?? "";
    const api = requireSupportedApi(apis, header);
    if (apiKey !== saslAuthenticate.key && frame.byteLength > REQUEST_BYTES_MAX)
      throw new CloseConnection(
        `its ${api.name} request has ${frame.byteLength} bytes; ${REQUEST_BYTES_MAX} are allowed before it authenticates`,
      );
    switch (apiKey) {
      case apiVersions.key: {
        const request = kafka.decodeRequest(apiVersions, version, frame, bodyAt);
        this.softwareName = request.clientSoftwareName;
        this.apiVersionsVersion = version;
        return kafka.encodeResponse(apiVersions, version, correlationId, supportedVersions(this.#broker, version, request));
      }
      case saslHandshake.key: {
        const { mechanism } = kafka.decodeRequest(saslHandshake, version, frame, bodyAt);
        const answer = this.#session.handshake(mechanism);
        if (version === 0) this.#next = "token";
        return kafka.encodeResponse(saslHandshake, version, correlationId, answer);
      }
      case saslAuthenticate.key: {
        const { authBytes } = kafka.decodeRequest(saslAuthenticate, version, frame, bodyAt);
        return kafka.encodeResponse(saslAuthenticate, version, correlationId, await this.#session.authenticate(authBytes));
      }
      default:
        throw new CloseConnection(
          `it sends ${api.name} before it has authenticated; set the client's security.protocol to that of the listener, with sasl.mechanism, user and password`,
        );
    }
  }

  /** Answers a token without a request header. If the token is refused there is no response, and the connection is closed. */
  async #answerToken(token: Uint8Array): Promise<Frame | null> {
    const { errorCode, authBytes } = await this.#session.authenticate(token);
    return errorCode === 0 ? [authBytes] : null;
  }
}
