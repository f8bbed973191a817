import { messageOf } from "./message-of.ts";
import { NetworkError, type Attributes, type Service, type Session } from "./network.ts";

/** The answer to a peer that opens a session (a bidirectional stream): the key-value pairs to send back to it, or why it is refused. */
export type Acceptance = { readonly attributes: Attributes } | { readonly refused: { code: string; message: string } };

/**
 * Asks the service whether it accepts the session. An error other than NetworkError is a bug of the service; the peer gets it as INTERNAL
 * instead of waiting for an answer that never comes.
 */
export function acceptSession(service: Service, session: Session): Acceptance | Promise<Acceptance> {
  try {
    const attributes = service.accept(session);
    if (!(attributes instanceof Promise)) return { attributes };
    return attributes.then(
      (resolved) => ({ attributes: resolved }),
      (error: unknown) => refusalOf(service, error),
    );
  } catch (error) {
    return refusalOf(service, error);
  }
}

function refusalOf(service: Service, error: unknown): Acceptance {
  if (error instanceof NetworkError) return { refused: { code: error.reason.code ?? "UNAVAILABLE", message: error.reason.message } };
  return {
    refused: {
      code: "INTERNAL",
      message: `${service.name} failed to accept the session: ${messageOf(error)}`,
    },
  };
}
