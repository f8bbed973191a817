import { errors, kafka } from "@ottla/protocol";
import { SaslSession } from "../../../../authentication/sasl-session.ts";
import { defineApi, type KafkaRequest } from "../../api.ts";

/** Begins the re-authentication of a client (KIP-368). The first authentication is handled in `authenticate.ts`. */
export const saslHandshake = defineApi({
  api: kafka.apis.saslHandshake,
  versions: [0, 1],
  handle(_, { version, body: { mechanism }, pending }) {
    const session = sessionOf(pending);
    // After a handshake of version 0, tokens would come without a request header. Only `authenticate.ts` can read those.
    if (session === null || version === 0) return { errorCode: errors.ILLEGAL_SASL_STATE.code, mechanisms: [] };
    const answer = session.handshake(mechanism);
    // `drain` closes the connection after the requests in flight, this one included, are answered.
    if (session.failed) void pending.connection.drain();
    return answer;
  },
});

export const saslAuthenticate = defineApi({
  api: kafka.apis.saslAuthenticate,
  versions: [0, 2],
  async handle(_, { body: { authBytes }, pending }) {
    const session = sessionOf(pending);
    if (session === null) {
      const errorMessage = "This listener does not authenticate clients";
      return { errorCode: errors.ILLEGAL_SASL_STATE.code, errorMessage, authBytes: new Uint8Array(), sessionLifetimeMs: 0 };
    }
    // The bytes are copied, because the memory of the request may be freed while the token is checked.
    const answer = await session.authenticate(authBytes.slice());
    if (session.failed) void pending.connection.drain();
    return answer;
  },
});

/** The SASL session of the connection on which a pending request arrived; null if the connection has none. */
function sessionOf({ connection: { authSession } }: KafkaRequest<unknown>["pending"]): SaslSession | null {
  return authSession instanceof SaslSession ? authSession : null;
}
