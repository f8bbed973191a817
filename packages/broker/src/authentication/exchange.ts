import type { Identity } from "./identity.ts";
import type { StoredCredential } from "./known-credentials.ts";

/** The server's answer to a message of the client. */
export interface SaslReply {
  readonly bytes: Uint8Array;
  /** Set once the client has authenticated. */
  readonly identity: Identity | null;
  /** Set once the client has proved that it knows the password of this credential. */
  readonly credential?: StoredCredential;
}

/** One run of a SASL mechanism, from the server's side. */
export interface Exchange {
  /**
   * The user whose password this message claims to prove; null if it involves no password. The caller needs it to limit attempts per user.
   */
  userOf(message: Uint8Array): string | null;
  /** Processes the next message of the client. Must not be called again once it has returned an identity or thrown.
   * @throws AuthenticationFailed */
  next(message: Uint8Array): Promise<SaslReply>;
}

const utf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** Decodes UTF-8; null if the bytes are not valid. */
export function decodeUtf8(bytes: Uint8Array): string | null {
  try {
    return utf8.decode(bytes);
  } catch {
    return null;
  }
}

/** Unescapes the commas and equal signs in a name (RFC 5801); null if the name contains any other escape. */
export function decodeName(name: string): string | null {
  return /=(?!2C|3D)/.test(name) ? null : name.replaceAll("=2C", ",").replaceAll("=3D", "=");
}
